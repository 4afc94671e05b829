package talosnode

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"go.etcd.io/bbolt"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// etcdDatabase is where etcd keeps its bbolt file.
const etcdDatabase = constants.EtcdDataPath + "/member/snap/db"

// The buckets of the database. The second one has the etcdContent.
const keyBucket, dataBucket = "key", "data"

// etcdContent is what a snapshot carries into a recovery, which only drops the members (etcd: saveDB in etcdutl/snapshot).
type etcdContent struct {
	// Data stands for all that users have stored.
	Data   string
	Alarms []alarm
	Size   etcdSize
}

// StoreData replaces what the etcd of the named cluster holds for its users. ClusterReport shows it.
func (c *Clusters) StoreData(cluster, data string) {
	for _, one := range c.named(cluster) {
		one.change(func() { one.data = data })
	}
}

// database returns a bbolt file with the cluster's data, and with the ConfigMap in which kube-controller-manager publishes
// the CA. It is an mvccpb.KeyValue, as in etcd-io/etcd, server/storage/mvcc/kvstore_txn.go.
func (s *system) database() ([]byte, error) {
	record := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), "/registry/configmaps/kube-system/kube-root-ca.crt")
	for _, field := range []protowire.Number{2, 3, 4} { // its revisions and its version
		record = protowire.AppendVarint(protowire.AppendTag(record, field, protowire.VarintType), 1)
	}
	record = protowire.AppendBytes(protowire.AppendTag(record, 5, protowire.BytesType), append([]byte("k8s\x00"), s.active().K8sAPIServerCAConfig().IssuingCA().Crt...))
	var content etcdContent
	var index []byte
	s.cluster.read(func() {
		content = etcdContent{s.cluster.data, slices.Clone(s.cluster.alarms), s.self.etcdSize}
		index = binary.BigEndian.AppendUint64(nil, s.cluster.status(s.self).GetRaftAppliedIndex())
	})
	data, err := json.Marshal(content)
	if err != nil {
		return nil, err
	}
	var file bytes.Buffer
	err = withDatabase(nil, func(db *bbolt.DB) error {
		err := db.Update(func(tx *bbolt.Tx) error {
			for name, value := range map[string][]byte{keyBucket: record, dataBucket: data} {
				bucket, err := tx.CreateBucket([]byte(name))
				if err == nil {
					err = bucket.Put([]byte(name), value)
				}
				if err != nil {
					return err
				}
			}
			meta, err := tx.CreateBucket([]byte("meta")) // server/storage/schema/cindex.go
			if err != nil {
				return err
			}
			return meta.Put([]byte("consistent_index"), index)
		})
		return errors.Join(err, db.View(func(tx *bbolt.Tx) error {
			_, err := tx.WriteTo(&file)
			return err
		}))
	})
	return file.Bytes(), err
}

func withDatabase(content []byte, use func(*bbolt.DB) error) error {
	folder, err := os.MkdirTemp("", "etcd")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	file := filepath.Join(folder, "db")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return err
	}
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		return err
	}
	return errors.Join(use(db), db.Close())
}

// EtcdSnapshot streams the database and then its SHA-256, as etcd does. That needs no quorum
// (etcd-io/etcd, server/etcdserver/api/v3rpc/maintenance.go). Talos passes the stream on.
func (s *machineService) EtcdSnapshot(_ *machine.EtcdSnapshotRequest, stream grpc.ServerStreamingServer[common.Data]) error {
	if err := s.system.needMember("etcd snapshot"); err != nil {
		return err
	}
	pages, err := s.system.database()
	if err == nil {
		err = stream.Send(&common.Data{Bytes: pages})
	}
	if err != nil {
		return err
	}
	sum := sha256.Sum256(pages)
	return stream.Send(&common.Data{Bytes: sum[:]})
}

// EtcdRecover stores a snapshot for a bootstrap. It checks nothing, and drops an upload that breaks off
// (Talos: EtcdRecover in internal/app/machined/internal/server/v1alpha1/v1alpha1_server.go).
func (s *machineService) EtcdRecover(stream grpc.ClientStreamingServer[common.Data, machine.EtcdRecoverResponse]) error {
	if err := s.system.needControlPlane("etcd recover"); err != nil {
		return err
	}
	var uploaded []byte
	s.system.advance(func(p *progress) { p.etcdUpload = "" })
	for {
		chunk, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		uploaded = append(uploaded, chunk.GetBytes()...)
	}
	s.system.advance(func(p *progress) { p.etcdUpload = string(uploaded) })
	return stream.SendAndClose(&machine.EtcdRecoverResponse{Messages: []*machine.EtcdRecover{{}}})
}

// recoverEtcd begins a new etcd with the uploaded data. Talos does that after it has answered the bootstrap, so a bad
// snapshot only shows in the service (recoverFromSnapshot in internal/app/machined/pkg/system/services/etcd.go).
func (s *system) recoverEtcd() {
	var uploaded []byte
	s.advance(func(p *progress) { uploaded, p.etcdUpload = []byte(p.etcdUpload), "" })
	pages := uploaded[:max(len(uploaded)-sha256.Size, 0)]
	if sum := sha256.Sum256(pages); !slices.Equal(sum[:], uploaded[len(pages):]) {
		return
	}
	content := etcdContent{Size: newEtcdSize}
	err := withDatabase(pages, func(db *bbolt.DB) error {
		return db.View(func(tx *bbolt.Tx) error {
			if bucket := tx.Bucket([]byte(dataBucket)); bucket != nil {
				return json.Unmarshal(bucket.Get([]byte(dataBucket)), &content)
			}
			return nil
		})
	})
	if err != nil {
		return
	}
	s.cluster.change(func() {
		for _, p := range s.cluster.members() { // they are of another etcd from now on, which refuses them
			if p.up {
				s.cluster.splits++
			}
			s.cluster.removed, p.etcd = append(s.cluster.removed, p.etcd), 0
		}
		s.cluster.data, s.cluster.alarms, s.self.etcdSize = content.Data, content.Alarms, content.Size
		s.cluster.recoveries++
	})
	s.becomeMember(true, true)
}
