package talos_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAControlPlaneReportsTheTaskThatHasStoppedItsBoot(t *testing.T) {
	t.Parallel()
	const host = "127.77.3.64"
	made := newCluster(t)
	const section, files = "\nmachine:\n", "    files: [{path: /etc/absent, op: overwrite, content: text}]\n"
	data := bytes.Replace(made.config(t, machinetype.TypeControlPlane), []byte(section), []byte(section+files), 1)
	startNode(t, talosnode.Start, fromDisk(host, "v1.13.9", data, 0, new(talosnode.Clusters)))

	r := inspectUntil(t, made.admin(t), host, func(r talos.Running) bool { return len(r.Failures) > 0 })
	if f := r.Failures[0]; !f.BootTask || f.Source != "writeUserFiles" || r.Etcd.State != "" {
		t.Errorf("the failure is %+v, and etcd is in the state %q", f, r.Etcd.State)
	}
}

// logRecorder is a member that records which logs are read.
type logRecorder struct{ member }

func (m *logRecorder) Logs(r *machine.LogsRequest, _ machine.MachineService_LogsServer) error {
	return m.called(r.GetId())
}

func TestTheBootLogIsReadUntilTheLastTaskHasBegunEvenIfEtcdRuns(t *testing.T) {
	t.Parallel()
	for trustd, want := range map[bool]bool{false: true, true: false} {
		node := &logRecorder{member{etcd: "Running", trustd: trustd}}
		f := &fake{ca: newCA(t), machine: node, resources: machineIn(runtime.MachineStageBooting, "S-1")}
		if r := adminOf(t, f.ca, f.start(t)).Inspect(t.Context(), "127.0.0.1"); r.Err != nil {
			t.Fatal(r.Err)
		}
		if read := slices.Contains(node.seen(), "machined"); read != want {
			t.Errorf("with trustd %t, the log of machined was read: %t, want %t", trustd, read, want)
		}
	}
}

func TestAFailedVolumeWithATPMKeyStopsTheBootSinceTalosWaitsForIt(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		version string
		key     block.EncryptionKeyType
		want    bool
	}{
		{"v1.14.8", block.EncryptionKeyTPM, false},
		{"v1.14.9", block.EncryptionKeyTPM, true},
		{"v1.15.0", block.EncryptionKeyTPM, true},
		{"v1.15.0", block.EncryptionKeyNodeID, false},
	} {
		volume := block.NewVolumeConfig(block.NamespaceName, "u-data")
		volume.TypedSpec().Encryption.Keys = []block.EncryptionKey{{Type: c.key}}

		status := block.NewVolumeStatus(block.NamespaceName, "u-data")
		status.TypedSpec().Phase = block.VolumePhaseFailed

		resources := append(machineIn(runtime.MachineStageBooting, "S-1"), volume, status)
		f := &fake{ca: newCA(t), machine: &member{version: c.version}, resources: resources}

		r := adminOf(t, f.ca, f.start(t)).Inspect(t.Context(), "127.0.0.1")
		if volumes := r.Stall.Volumes; r.Err != nil || len(volumes) != 1 || volumes[0].StopsBoot != c.want {
			t.Errorf("with a %s key on %s, the volumes are %+v, %v; want one with StopsBoot %t", c.key, c.version, volumes, r.Err, c.want)
		}
	}
}
