package restore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// The times of the simulated control planes. As in Talos, an order is answered before it takes effect.
const (
	shutdownTime = 10 * time.Second
	rebootTime   = time.Minute
	recoveryTime = 20 * time.Second
)

// controlPlane is a simulated machine. e2e/internal/contract holds the emulator to real Talos; this one only has what the
// logic of a restore depends on.
type controlPlane struct {
	inventory.Node
	off, silent bool
	// data is the content of its etcd, or "". rejoins gives it the old data back after its next wipe.
	data    string
	rejoins bool
	// wipedAt is when it was last told to wipe, and wipes how often.
	wipedAt      time.Time
	wipes        int
	uploaded     []byte
	hostData     []string
	defragmented bool
	// raftIndex is 1 in every backup.
	raftIndex uint64
	// refuses is "copy" or "wipe" if that call fails.
	refuses string
	// kubeletStarted is when its kubelet was last restarted.
	kubeletStarted time.Time
}

func (c *controlPlane) shutsDown() bool { return time.Since(c.wipedAt) < shutdownTime }

func (c *controlPlane) answers() bool {
	return !c.off && !c.silent && (c.shutsDown() || time.Since(c.wipedAt) >= rebootTime)
}

// site is a cluster of three control planes that has stored "newer" since its backup of "backed up".
type site struct {
	t       *testing.T
	folder  string
	state   *store.Store
	tree    *inventory.Tree
	backups *backup.Repository
	key     string
	// clusterID is the owner of backups.
	clusterID string

	mu            sync.Mutex
	controlPlanes []*controlPlane
	// workers are machines of the same type without any data.
	workers []*controlPlane
	// recovered is the snapshot that etcd was last recovered from, at the time recoveredAt. recoveries counts that.
	recovered   string
	recoveredAt time.Time
	recoveries  int
	suspended   bool
	// alarm is that of the running etcd, and alarmOf has those of the snapshots by their data.
	alarm   string
	alarmOf map[string]string
	// relapse is the alarm that every write raises, as if the data exceeded the quota.
	relapse string
	// apiErr fails every request to Kubernetes, and writeErr the writes before writableAt. writes counts the others.
	apiErr, writeErr error
	writableAt       time.Time
	writes           int
	// apiServerWrites means that Kubernetes only gets ready after a write.
	apiServerWrites bool
	// withoutDiscovery means that a member only joins an etcd that serves reads.
	withoutDiscovery bool
	events           []store.Event
	// atStep is called at each event, and after each order. It may be nil.
	atStep func()
	// duringCopy is called while a database is copied. It may be nil.
	duringCopy func()
	// secrets are those that the control planes run. It may be nil. repairs has what was done about them through Kubernetes.
	secrets   *rotation.Bundle
	repairs   []string
	repairErr error
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newSite(t *testing.T) *site {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	must(t, err)
	s := &site{t: t, folder: t.TempDir(), key: key.String(), tree: &inventory.Tree{}, alarmOf: map[string]string{}}
	for i := range 3 {
		n := inventory.Node{
			Cluster: "prod", Name: fmt.Sprint("cp-", i+1), IP: fmt.Sprint("192.0.2.", i+1), Install: true,
			UUID: fmt.Sprint("4c4c4544-0042-3510-8052-b4c04f38330", i), Labels: map[string]string{"role": "controlplane"},
		}
		n.BMC.Address = fmt.Sprint("198.51.100.", i+1)
		s.tree.Nodes, s.controlPlanes = append(s.tree.Nodes, n), append(s.controlPlanes, &controlPlane{Node: n, data: "newer"})
	}
	s.clusterID = "0123456789abcdef"
	s.backups, err = backup.New(backup.Config{Recipients: []string{key.Recipient().String()}, Folder: s.folder, Keep: 5}, backup.Plain{}, "prod",
		func() (backup.Owner, error) { return backup.Owner{ID: s.clusterID}, nil })
	must(t, err)
	s.backUp("backed up")
	s.openState()
	t.Cleanup(func() { must(t, s.state.Close()) })
	return s
}

func (s *site) openState() {
	var err error
	s.state, err = store.Open(filepath.Join(s.folder, "state.db"))
	must(s.t, err)
}

func (s *site) backUp(data string) (name string) { return s.backUpUnder("", data) }

// backUpUnder stores a snapshot that brings an alarm back.
func (s *site) backUpUnder(alarm, data string) (name string) {
	s.alarmOf[data] = alarm
	time.Sleep(time.Second) // the name has the time
	saved, err := s.backups.Save(s.t.Context(), backup.Source{RaftIndex: 1, Alarm: alarm}, func(w io.Writer) error {
		_, err := w.Write(snapshotOf("prod", data))
		return err
	})
	must(s.t, err)
	return saved.Name
}

func caOf(cluster string) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(cluster)})
}

// snapshotOf returns a snapshot that begins with a line of data, and has the record of the cluster's CA.
func snapshotOf(cluster, data string) []byte {
	content := protowire.AppendString(protowire.AppendTag([]byte(data+"\n"), 1, protowire.BytesType), "/registry/configmaps/kube-system/kube-root-ca.crt")
	content = protowire.AppendVarint(protowire.AppendTag(content, 2, protowire.VarintType), 1)
	content = protowire.AppendBytes(protowire.AppendTag(content, 5, protowire.BytesType), caOf(cluster))
	sum := sha256.Sum256(content)
	return append(content, sum[:]...)
}

func dataOf(snapshot []byte) string {
	data, _, _ := bytes.Cut(snapshot, []byte("\n"))
	return string(data)
}

// loseQuorum leaves only cp-1 with data.
func (s *site) loseQuorum() { s.controlPlanes[1].data, s.controlPlanes[2].data = "", "" }

// newRestore returns the restore of a new process.
func (s *site) newRestore(request api.RestoreRequest) *Restore {
	s.t.Helper()
	if request.Cluster = "prod"; request.Identities == "" {
		request.Identities = api.Identities(s.key)
	}
	api := talosAPI{site: s}
	simulated := &live.Clients{
		Dial: func(_ context.Context, n inventory.Node) (power.Client, error) {
			return bmcAPI{site: s, host: n.IP}, nil
		},
		Talos: func(inventory.Node, func(identity.Facts) error) live.Talos { return api },
		Observer: func() *observation.Observer {
			return &observation.Observer{
				Probe: api.probe, Admin: func(inventory.Node) observation.Admin { return api },
				Config: func(inventory.Node) (machineconfig.Config, bool) { return machineconfig.Config{}, false },
			}
		},
	}
	cluster := live.New(live.Options{
		Simulated: simulated,
		Name:      "prod", Inventory: s.folder, Tree: s.tree, State: s.state, Poll: 5 * time.Second, Log: slog.New(slog.DiscardHandler),
		Access: func(inventory.Node) (*talos.Access, error) { return &talos.Access{}, nil }, Publish: func(e store.Event) { s.events = append(s.events, e); s.step() },
	})
	r, err := New(cluster, Options{Request: request, By: "ada", Backups: s.backups, RebootTimeout: 20 * time.Minute, VerifyTimeout: 10 * time.Minute, Grace: 90 * time.Second})
	must(s.t, err)
	r.connect = func(context.Context) (kubernetesAPI, error) { return kubeAPI{s}, nil }
	r.SuspendWith(func(context.Context) (func() error, error) {
		s.suspended = true
		return func() error { s.suspended = false; return nil }, nil
	})
	r.Follow(func() source.Generation { return source.Generation{Tree: s.tree} })
	return r
}

func (s *site) restore(ctx context.Context, request api.RestoreRequest) error {
	r := s.newRestore(request)
	plan, err := r.Plan(ctx)
	if err == nil && len(plan.Refusals) > 0 {
		err = fmt.Errorf("refused: %+v", plan.Refusals)
	}
	if err != nil {
		return err
	}
	return r.Execute(ctx)
}

// killAt runs a restore, and kills it at a step. From then on it can neither call a node nor write the state.
func (s *site) killAt(step int, request api.RestoreRequest) (killed bool) {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	var mu sync.Mutex
	s.atStep = func() {
		mu.Lock()
		defer mu.Unlock()
		if step--; step == -1 {
			cancel()
			_ = s.state.Close() // openState fails if it is still open
		}
	}
	err := s.restore(ctx, request)
	if s.atStep = nil; ctx.Err() == nil {
		must(s.t, err)
		return false
	}
	s.openState()
	return true
}

func (s *site) step() {
	if s.atStep != nil {
		s.atStep()
	}
}

// dataOn returns the content of a control plane's etcd. An empty one joins the recovered etcd.
func (s *site) dataOn(c *controlPlane) string {
	if s.withoutDiscovery && s.alarm == talos.AlarmCorrupt && c.uploaded == nil {
		return c.data
	}
	if c.data == "" && s.recovered != "" && c.answers() && !c.shutsDown() && time.Since(s.recoveredAt) >= recoveryTime {
		c.data = s.recovered
	}
	return c.data
}

func (s *site) allData() (all []string) {
	for _, c := range s.controlPlanes {
		all = append(all, s.dataOn(c))
	}
	return all
}

func (s *site) wipes() (all []int) {
	for _, c := range s.controlPlanes {
		all = append(all, c.wipes)
	}
	return all
}

func (s *site) at(host string) (c *controlPlane, memberID uint64) {
	for _, c := range slices.Concat(s.controlPlanes, s.workers) {
		if memberID++; c.IP == host {
			return c, memberID
		}
	}
	return &controlPlane{silent: true}, 0
}

// call runs a request on the control plane at a host.
func call[T any](ctx context.Context, s *site, host string, request func(*controlPlane) (T, error)) (none T, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, _ := s.at(host); ctx.Err() == nil && c.answers() {
		return request(c)
	}
	return none, errors.Join(errors.New("no route to "+host), ctx.Err())
}

// order is call for a request that changes the control plane.
func order(ctx context.Context, s *site, host string, request func(*controlPlane) error) error {
	_, err := call(ctx, s, host, func(c *controlPlane) (bool, error) { return true, request(c) })
	s.step()
	return err
}

// bmcAPI can only be asked. A restore that switches a machine panics.
type bmcAPI struct {
	power.Client
	site *site
	host string
}

func (b bmcAPI) Identify(context.Context) (bmc.Identity, error) {
	c, _ := b.site.at(b.host)
	return bmc.Identity{Facts: c.Facts(), PowerState: map[bool]bmc.PowerState{true: bmc.Off, false: bmc.On}[c.off]}, nil
}

func (bmcAPI) Close(context.Context) error { return nil }

// kubeAPI is the Kubernetes API of a site.
type kubeAPI struct{ site *site }

func (k kubeAPI) ServerVersion(ctx context.Context) (string, error) {
	return "v1.36.3", errors.Join(k.site.apiErr, ctx.Err())
}

func (k kubeAPI) CheckWrite(ctx context.Context) error {
	s := k.site
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.writableAt) {
		return s.writeErr
	}
	err := errors.Join(s.apiErr, ctx.Err(), s.write())
	if err == nil {
		s.writes++
	}
	return err
}

// write is a write to etcd.
func (s *site) write() error {
	if s.alarm = cmp.Or(s.alarm, s.relapse); s.alarm != "" {
		return errors.New("etcd refuses the write")
	}
	return nil
}
