package host_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/probe"
)

const (
	sweptNodes = 1000
	// fleetFolder is set in the process that emulates the fleet, which keeps its CPU out of the prober's figure.
	fleetFolder = "SWEEP_FLEET"
)

// BenchmarkSweep probes 1,000 healthy nodes of one cluster. The targets are 10 s and 5 CPU-seconds. With SWEEP_KUBERNETES=1, the nodes
// are also listed by a real kube-apiserver.
func BenchmarkSweep(b *testing.B) {
	if dir := os.Getenv(fleetFolder); dir != "" {
		emulate(b, dir)
		return
	}
	dir := b.TempDir()
	startEmulator(b, dir)
	tree, _, errTree := inventory.Load(filepath.Join(dir, "nodes"))
	state, errState := store.Open(filepath.Join(dir, "state.db"))
	if err := errors.Join(errTree, errState); err != nil {
		b.Fatal(err)
	}
	defer func() { _ = state.Close() }()
	h := host.New(host.Options{Store: state, Log: slog.New(slog.DiscardHandler)})
	p := &probe.Prober{
		Store: state, Tell: state.Tell,
		Working: func([]store.Node) (map[string]probe.Work, error) { return map[string]probe.Work{}, nil },
		Publish: func(health map[string]api.NodeHealth, _ []api.ClusterHealth) {
			for _, n := range tree.Nodes {
				if got := health[n.ID()]; got.Status != lifecycle.Healthy {
					b.Fatalf("%s is not healthy: %+v", n.Name, got)
				}
			}
		},
	}
	p.Follow(tree.Nodes, func() probe.Sources {
		return h.ProbeSources(source.Generation{Tree: tree, Folder: filepath.Join(dir, "nodes")})
	})
	before := cpuTime(b)
	for b.Loop() {
		if err := p.Sweep(b.Context(), daemon.DefaultProbeInterval); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric((cpuTime(b)-before).Seconds()/float64(b.N), "cpu-s/op")
}

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// startEmulator returns when the fleet of another process is ready. That process ends with its input.
func startEmulator(b *testing.B, dir string) {
	b.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkSweep$", "-test.benchtime=1x") //nolint:gosec,noctx // this program
	cmd.Env, cmd.Stderr = append(os.Environ(), fleetFolder+"="+dir), os.Stderr
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			b.Error(err)
		}
	})
	var said string
	for lines := bufio.NewScanner(out); lines.Scan(); said += lines.Text() + "\n" {
		if lines.Text() == "ready" {
			return
		}
	}
	b.Fatalf("the emulator has ended:\n%s", said)
}

func emulate(b *testing.B, dir string) {
	b.Helper()
	f, err := fleet.Start(b.Context(), fleet.Config{
		Dir: dir, Installed: true, MachineConfigs: true, SharedBMCs: true, Kubernetes: os.Getenv("SWEEP_KUBERNETES") != "",
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: sweptNodes - 3}},
	})
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if err := f.AwaitReady(b.Context()); err != nil {
		b.Fatal(err)
	}
	fmt.Println("\nready")
	_, _ = io.Copy(io.Discard, os.Stdin) // only its end matters
}
