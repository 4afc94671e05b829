package adopt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/talos"
)

// fakeAdmin is a cluster whose Kubernetes API does not answer. Its nodes are named by their addresses.
type fakeAdmin struct {
	Admin
	endpoints []string
	members   []talos.ClusterMember
	nodes     map[string]string
	discovery bool
}

func (f fakeAdmin) Endpoints() []string { return f.endpoints }

func (f fakeAdmin) Members(context.Context, string) ([]talos.ClusterMember, error) {
	return slices.Clone(f.members), nil
}

func (f fakeAdmin) Inspect(_ context.Context, host string) talos.Running {
	if f.nodes[host] == "" {
		return talos.Running{Err: os.ErrDeadlineExceeded}
	}
	return talos.Running{Host: host, Hostname: f.nodes[host], BootID: f.nodes[host]}
}

func (fakeAdmin) Details(context.Context, string) (talos.Details, error) { return talos.Details{}, nil }
func (fakeAdmin) Platform(context.Context, string) (talos.Platform, error) {
	return talos.Platform{}, nil
}
func (fakeAdmin) Links(context.Context, string) ([]talos.Link, error) { return nil, nil }
func (fakeAdmin) Kubeconfig(context.Context, string) ([]byte, error)  { return nil, os.ErrNotExist }

func (f fakeAdmin) Configs(_ context.Context, host string) (_, _ []byte, _ error) {
	role := "type: worker"
	if f.nodes[host] == "cp" {
		role = "type: controlplane, network: {interfaces: [{interface: eth0, vip: {ip: 10.0.0.10}}]}"
	}
	return fmt.Appendf(nil, "machine: {%s, kubelet: {image: 'kubelet:v1.35.0'}}\ncluster: {discovery: {enabled: %t}}", role, f.discovery), nil, nil
}

func TestEveryMemberIsReadAtItsOwnAddressOrTheAdoptionIsRefused(t *testing.T) {
	cp := talos.ClusterMember{Hostname: "cp.example.net", Addresses: []string{"10.0.0.10", "10.0.0.1"}, Role: "controlplane"}
	worker := talos.ClusterMember{Hostname: "worker", Addresses: []string{"10.9.9.9", "10.0.0.2"}}
	dead := talos.ClusterMember{Hostname: "dead", Addresses: []string{"10.0.0.3"}}
	moved := talos.ClusterMember{Hostname: "moved", Addresses: []string{"10.0.0.2"}}
	for name, c := range map[string]struct {
		endpoint   string
		members    []talos.ClusterMember
		off        bool
		more, skip []string
		refused    bool
	}{
		"through the virtual IP":        {endpoint: "10.0.0.10", members: []talos.ClusterMember{cp, worker}},
		"through a worker":              {endpoint: "10.0.0.2", members: []talos.ClusterMember{cp, worker}},
		"a dead member":                 {endpoint: "10.0.0.1", members: []talos.ClusterMember{cp, worker, dead}, refused: true},
		"a dead member that is skipped": {endpoint: "10.0.0.1", members: []talos.ClusterMember{cp, worker, dead}, skip: []string{"dead"}},
		"another node at its address":   {endpoint: "10.0.0.1", members: []talos.ClusterMember{cp, worker, moved}, refused: true},
		"nobody lists the workers":      {endpoint: "10.0.0.1", members: []talos.ClusterMember{cp}, off: true, refused: true},
		"a person lists the workers":    {endpoint: "10.0.0.1", members: []talos.ClusterMember{cp}, off: true, more: []string{"10.0.0.2"}},
	} {
		t.Run(name, func(t *testing.T) {
			admin := fakeAdmin{endpoints: []string{c.endpoint}, members: c.members, discovery: !c.off, nodes: map[string]string{"10.0.0.10": "cp", "10.0.0.1": "cp", "10.0.0.2": "worker"}}
			cluster, err := Reader{Admin: admin, More: c.more, Skip: c.skip, Progress: func(string) {}}.Read(t.Context())
			if c.refused || err != nil {
				if errors.Is(err, ErrRefused) != c.refused || !c.refused {
					t.Errorf("the error is %v", err)
				}
				return
			}
			var got []string
			for _, m := range cluster.members {
				got = append(got, m.Hostname, m.Host)
			}
			if want := []string{"cp", "10.0.0.1", "worker", "10.0.0.2"}; !slices.Equal(got, want) {
				t.Errorf("the members are %v, want %v", got, want)
			}
		})
	}
}

func TestAFileInTheWayIsKeptAndAllOthersAreTakenBack(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	dir := t.TempDir()
	for _, name := range []string{"edited.yaml", "late.yaml"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("mine"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	configs := filepath.Join(dir, "configs", "prod")
	p := Plan{
		keys:    &rotation.Bundle{Bundle: secrets.Bundle{Cluster: &secrets.Cluster{ID: "id"}}},
		options: Options{Inventory: dir, Configs: configs, Secrets: "their-secrets.yaml"},
		Files:   []File{{Path: filepath.Join(configs, "all", "secrets.yaml"), Protection: protection.Ignored, data: []byte("secret")}},
		changes: []discovery.Change{{File: "edited.yaml", Before: []byte("mine"), After: []byte("new")}, {File: "prod/new.yaml", After: []byte("new")}, {File: "late.yaml", After: []byte("new")}},
	}
	if err := p.Write(t.Context()); err == nil {
		t.Error("there is no error")
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 2 {
		t.Fatalf("the folder has %v: %v", left, err)
	}
	for _, entry := range left {
		if text, err := os.ReadFile(filepath.Join(dir, entry.Name())); string(text) != "mine" {
			t.Errorf("%s has %q: %v", entry.Name(), text, err)
		}
	}
}
