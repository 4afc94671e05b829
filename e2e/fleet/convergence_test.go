package fleet

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/talosnode"
)

func startReady(t *testing.T, config Config, controlPlanes, workers int) *Fleet {
	t.Helper()
	config.Clusters = []Cluster{{Name: "a", ControlPlanes: controlPlanes, Workers: workers}}
	config.MachineConfigs, config.Installed, config.Network = true, true, loopback.Reserve(t, 100, 249)
	f := startFleet(t, config)
	if err := f.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return f
}

func patched(t *testing.T, m *Machine, text string) []byte {
	t.Helper()
	patch, err := configpatcher.LoadPatch([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	out, err := configpatcher.Apply(configpatcher.WithBytes(m.StoredConfig()), []configpatcher.Patch{patch})
	if err != nil {
		t.Fatal(err)
	}
	data, err := out.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// rebootWith returns when the machine has begun to boot a patched config.
func (f *Fleet) rebootWith(t *testing.T, m *Machine, patch string) {
	t.Helper()
	boots := len(m.Boots())
	request := &machine.ApplyConfigurationRequest{Data: patched(t, m, patch), Mode: machine.ApplyConfigurationRequest_STAGED}
	c := f.admin(t, m)
	if _, err := c.ApplyConfiguration(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.Reboot(t.Context()), c.Close()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it boots", func() bool { return len(m.Boots()) > boots })
}

// logOf returns the last lines of a log, or "" while the node does not answer.
func (f *Fleet) logOf(t *testing.T, m *Machine, id string, lines int32) string {
	t.Helper()
	c := f.admin(t, m)
	defer func() { _ = c.Close() }()
	stream, err := c.Logs(t.Context(), "system", common.ContainerDriver_CONTAINERD, id, false, lines)
	if err != nil {
		return ""
	}
	data, _ := stream.Recv()
	return string(data.GetBytes())
}

func TestAFailingControllerLeavesNothingAfterABoot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		patch, failure string
		lacks          func(talosnode.NodeReport) bool
	}{
		"kubelet": {`machine: {kubelet: {extraConfig: {maxPod: 1}}}`, "maxPod", func(n talosnode.NodeReport) bool { return !n.Ready }},
		"static pods": {
			`cluster: {apiServer: {extraArgs: {etcd-servers: x}}}`, "etcd-servers",
			func(n talosnode.NodeReport) bool { return n.Ready && n.StaticPods == [3]talosnode.StaticPod{} },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startReady(t, Config{}, 1, 0)
			m := f.Machines()[0]
			good := m.StoredConfig()
			f.rebootWith(t, m, c.patch)
			eventually(t, "the failure is logged", func() bool { return strings.Contains(f.logOf(t, m, "controller-runtime", -1), c.failure) })
			eventually(t, "its output is missing", func() bool { return c.lacks(f.Clusters()[0].Nodes[0]) })
			f.applyNow(t, m, good)
			eventually(t, "it is repaired", func() bool { n := f.Clusters()[0].Nodes[0]; return n.Ready && n.StaticPodsReady() })
		})
	}
}

func TestEachReadOfTheLogShowsAnotherFailure(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{}, 1, 0)
	m := f.Machines()[0]
	f.applyNow(t, m, patched(t, m, `cluster: {inlineManifests: [{name: bad, contents: "a: ["}]}`))
	for _, read := range []struct {
		lines    int32
		failures int
	}{{-1, 3}, {-1, 4}, {6, 2}} {
		log := f.logOf(t, m, "controller-runtime", read.lines)
		if got := strings.Count(log, `"k8s.ExtraManifestController", "error": "1 error occurred:\n\t* error updating manifests`); got != read.failures {
			t.Errorf("%d failures, want %d:\n%s", got, read.failures, log)
		}
	}
}

func TestABootPausesAtAFileThatCannotBeOverwritten(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{}, 1, 0)
	m := f.Machines()[0]
	f.rebootWith(t, m, `machine: {files: [{path: /etc/nfsmount.conf, op: overwrite, content: a}, {path: /etc/absent, op: append, content: a}]}`)
	eventually(t, "the task has failed", func() bool {
		return strings.HasSuffix(f.logOf(t, m, "machined", -1), "error:\n1 error occurred:\n\t* file must exist: \"/etc/absent\"\n\n")
	})
	for name, exists := range map[string]bool{"/etc/nfsmount.conf": true, "/etc/absent": false} {
		stream, err := f.admin(t, m).LS(t.Context(), &machine.ListRequest{Root: name})
		if err == nil {
			_, err = stream.Recv()
		}
		if (err == nil) != exists {
			t.Errorf("list %s: %v", name, err)
		}
	}
}

func TestAPullFailsOnlyWithoutAnyWorkingEndpoint(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{}, 1, 0)
	m := f.Machines()[0]
	good := m.StoredConfig()
	for mirror, works := range map[string]bool{
		`ghcr.io: {endpoints: ["https://a.invalid:5000"], skipFallback: true}`:                 false,
		`"*": {endpoints: ["https://a.invalid"], skipFallback: true}`:                          false,
		`ghcr.io: {endpoints: ["https://a.invalid"]}`:                                          true,
		`ghcr.io: {endpoints: ["https://a.invalid", "https://b.example"], skipFallback: true}`: true,
		`docker.io: {endpoints: ["https://a.invalid"], skipFallback: true}`:                    true,
	} {
		f.applyNow(t, m, patched(t, m, fmt.Sprintf(`machine: {registries: {mirrors: {%s}}}`, mirror)))
		stream, err := f.admin(t, m).ImageService().Pull(t.Context(), &machine.ImageServicePullRequest{ImageRef: "ghcr.io/siderolabs/kubelet:v1.35.0"})
		for err == nil {
			_, err = stream.Recv()
		}
		if errors.Is(err, io.EOF) != works {
			t.Errorf("%s: %v", mirror, err)
		}
		f.applyNow(t, m, good)
	}
}
