package talos_test

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

// fromDisk returns a node that boots an installation with this config.
func fromDisk(host, version string, data []byte, member uint64, clusters *talosnode.Clusters) talosnode.Config {
	return talosnode.Config{Address: host, FromDisk: true, Clusters: clusters, Disk: talosnode.NewDisk(talosnode.DiskState{
		Device: "/dev/vda", Version: version, MachineConfig: data, EtcdMember: member,
	}, nil)}
}

func TestMembersComeFromDiscoveryAndEtcd(t *testing.T) {
	t.Parallel()
	const first, second = "127.77.4.11", "127.77.4.12"
	controlPlane := talos.ClusterMember{Hostname: "controlplane", Addresses: []string{first}, Role: "controlplane"}
	both := []talos.ClusterMember{controlPlane, {Hostname: "worker", Addresses: []string{second}, Role: "worker"}}
	for discovery, want := range map[bool]map[string][]talos.ClusterMember{
		true:  {first: both, second: both},
		false: {first: {controlPlane}, second: {}},
	} {
		made, clusters := newCluster(t), new(talosnode.Clusters)
		start := func(host string, kind machinetype.Type, member uint64) *talosnode.Node {
			provider, err := made.input.Config(kind)
			if err != nil {
				t.Fatal(err)
			}
			raw := provider.RawV1Alpha1()
			raw.MachineConfig.MachineNetwork = &v1alpha1.NetworkConfig{NetworkHostname: kind.String()} //nolint:staticcheck // the config is for 1.11
			raw.ClusterConfig.ClusterDiscoveryConfig.DiscoveryEnabled = &discovery                     //nolint:staticcheck // as above
			data, err := provider.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
			if err != nil {
				t.Fatal(err)
			}
			return startNode(t, talosnode.Start, fromDisk(host, "v1.13.9", data, member, clusters))
		}
		nodes := []*talosnode.Node{start(first, machinetype.TypeControlPlane, 1), start(second, machinetype.TypeWorker, 0)}
		admin := made.admin(t)
		for host, members := range want {
			inspectUntilReady(t, admin, host, "")
			inspectUntil(t, admin, host, func(talos.Running) bool { // the control plane learns of the worker a moment later
				got, err := admin.Members(t.Context(), host)
				return err == nil && len(got) >= len(members)
			})
			if got, err := admin.Members(t.Context(), host); err != nil || !cmp.Equal(members, got) {
				t.Errorf("discovery %t, asking %s: %v (-want +got):\n%s", discovery, host, err, cmp.Diff(members, got))
			}
		}
		for _, node := range nodes {
			node.Stop()
		}
	}
}

func TestEndpointsAreHostsWithoutPorts(t *testing.T) {
	t.Parallel()
	config, err := newCluster(t).input.Talosconfig()
	if err != nil {
		t.Fatal(err)
	}
	config.Contexts[config.Context].Endpoints = []string{"10.0.0.1:50000", "[fd00::1]:50000", "fd00::2", "https://cp.example.net"}
	config.Contexts[config.Context].Nodes = []string{"10.0.0.1", "10.0.0.9"}
	data, err := config.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	access, err := talos.ParseAccess(data, "")
	if err != nil {
		t.Fatal(err)
	}
	if got := (talos.Admin{Access: access}).Endpoints(); !slices.Equal(got, []string{"10.0.0.1", "fd00::1", "fd00::2", "cp.example.net", "10.0.0.9"}) {
		t.Errorf("endpoints = %v", got)
	}
	if got := (talos.Admin{}).Endpoints(); got != nil {
		t.Errorf("endpoints without a talosconfig = %v", got)
	}
}

func TestAnEtcdThatPullsItsImageIsNotEmpty(t *testing.T) {
	t.Parallel()
	const host = "127.77.4.21"
	for name, tt := range map[string]struct {
		version, image  string
		member          uint64
		bootstrap, want bool
	}{
		"without data":        {version: "v1.14.1", want: true},
		"with the older call": {version: "v1.12.11", image: "image: mirror.example.net/etcd:3@sha256:0123", want: true},
		"with data":           {version: "v1.14.1", member: 7},
		"told to bootstrap":   {version: "v1.14.1", bootstrap: true},
	} {
		t.Run(name, func(t *testing.T) {
			made := newCluster(t)
			data := bytes.Replace(made.config(t, machinetype.TypeControlPlane), []byte("\n    etcd:\n"), []byte("\n    etcd:\n        "+tt.image+"\n"), 1)
			cfg, admin := fromDisk(host, tt.version, data, tt.member, new(talosnode.Clusters)), made.admin(t)
			pull, arrive := context.WithCancel(t.Context())
			defer arrive()
			cfg.PullEtcd = func(context.Context) error { <-pull.Done(); return nil }
			startNode(t, talosnode.Start, cfg)
			isEmpty := func() bool {
				empty, err := admin.EtcdEmpty(t.Context(), host)
				if err != nil {
					t.Fatal(err)
				}
				return empty
			}
			if tt.bootstrap {
				if err := admin.Bootstrap(t.Context(), host); err != nil {
					t.Fatal(err)
				}
			}
			if r := admin.Inspect(t.Context(), host); r.Etcd.State != "Preparing" || isEmpty() {
				t.Fatalf("during the pull, etcd is %s; want Preparing, and not empty", r.Etcd.State)
			}
			arrive()
			r := inspectUntil(t, admin, host, func(r talos.Running) bool { return isEmpty() || r.Etcd.State == "Running" })
			if (r.Etcd.State != "Running") != tt.want || isEmpty() != tt.want {
				t.Errorf("after the pull, etcd is %s; want empty: %t", r.Etcd.State, tt.want)
			}
		})
	}
}
