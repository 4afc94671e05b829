package probe

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// quickSite is a site whose silent nodes refuse at once, so that a sweep takes only the time of its own work.
type quickSite struct{ *site }

func (s quickSite) Vitals(_ context.Context, host string, _ func(identity.Facts) bool) talos.Running {
	if v, answers := s.answers[host]; answers {
		return v.Running
	}

	return talos.Running{Host: host, State: talos.Unreachable}
}

func BenchmarkSweepOf1000NodesWith50Off(b *testing.B) {
	state, err := store.Open(filepath.Join(b.TempDir(), "state.db"))
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = state.Close() }()

	s := &site{state: state, answers: map[string]vitals{}}
	for i := range 1000 {
		n := inventory.Node{Cluster: "prod", Name: fmt.Sprint("n", i), IP: fmt.Sprintf("10.0.%d.%d", i/250, i%250+1)}
		n.UUID = fmt.Sprintf("7a1e0000-1234-4000-8000-0cc47a%06x", i+1)
		n.BMC.Address = "bmc-" + n.Name
		s.nodes = append(s.nodes, n)
		s.revive(i)
	}

	s.restart()
	s.prober.Follow(s.nodes, func() Sources {
		return Sources{
			Talos: func(inventory.Node, time.Duration) (Talos, error) { return quickSite{s}, nil },
			BMC:   func(context.Context, inventory.Node) (BMC, error) { return login{power: bmc.Off}, nil },
		}
	})

	sweep := func() {
		if err := s.prober.Sweep(b.Context(), interval); err != nil {
			b.Fatal(err)
		}
	}

	sweep()
	for i := range 50 {
		s.kill(20*i + 1)
	}
	sweep() // it stores the events

	for b.Loop() {
		sweep()
	}
}
