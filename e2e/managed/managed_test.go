// Package managed_test follows docs/managed-from-git.md with real git, sops, Helm and kube-apiserver. It waits
// most of its time for the default trials and polls.
package managed_test

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/internal/clock"
)

const (
	bmcPassword = "e2e-bmc-password" //nolint:gosec // opens only emulated BMCs in the lab
	commandTime = 5 * time.Minute
)

var newUser = lab.NewUser(bmcPassword)

// managedNode is what the machine itself says about a node of the page.
type managedNode struct {
	Name, Talos, Kubelet     string
	Ready, Sysctl, Extension bool
}

func TestTheManualLeadsFromAnEmptyFolderToAClusterManagedFromGit(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/managed-from-git.md")
	if err != nil {
		t.Fatal(err)
	}
	lab.RunFor(t, 40*time.Minute, func(files string) { lab.LinkReadersPrograms(t, files) }, func(l *lab.Lab) {
		f := l.StartEmulatedRack(
			fleet.Config{Cluster: "k8s-prod", Kubernetes: true, RegisterSchematics: true, Rack: &fleet.Rack{Endpoint: netip.MustParseAddr("10.40.0.10")}},
			bmcPassword, fleet.Card{Name: "eno1", NoCable: true}, fleet.Card{Name: "eno2"})
		reader := l.NewReader(string(page))
		reader.Limit, reader.Answer = commandTime, newUser
		want := managedNode{Talos: "v1.15.0", Kubelet: "v1.38.0", Ready: true}

		reader.Follow("Describe the cluster")
		l.CopyChart("charts/cni")
		reader.Follow("Install it with your CNI")
		if diff := differsFrom(f, 3, want); diff != "" {
			t.Fatalf("after the run (-want +got):\n%s", diff)
		}
		reader.Follow("Start the daemon")
		checkTheClone(t, l)

		for _, step := range []struct {
			heading string
			change  func()
		}{
			{"Add a node", func() {}},
			{"Change a patch", func() { want.Sysctl = true }},
			{"Add a system extension", func() { want.Extension = true }},
			{"Upgrade", func() { want.Talos, want.Kubelet = "v1.15.1", "v1.38.1" }},
		} {
			reader.Follow(step.heading)
			step.change()
			awaitNodes(t, f, want)
		}
		l.Type("until provision cluster health k8s-prod; do sleep 2; done", commandTime, newUser)
		// The daemon runs as root, and has checked out this commit since its start.
		l.Type("cd ~ && provision config diff --cluster k8s-prod --config ~/daemon/daemon.yaml", commandTime, newUser)
		for _, m := range f.Oracle().Machines {
			if m.PowerOns != 1 {
				t.Errorf("%s was powered on %d times, want once", m.Name, m.PowerOns)
			}
		}
		if outages := f.Outages("k8s-prod"); outages != 0 {
			t.Errorf("etcd has lost its quorum %d times", outages)
		}
	})
}

// differsFrom compares the cluster with one of so many nodes that are all like want.
func differsFrom(f *fleet.Fleet, nodes int, want managedNode) string {
	got, all := make([]managedNode, 0, nodes), make([]managedNode, 0, nodes)
	for _, m := range f.Machines()[:nodes] {
		want.Name = m.Name
		all = append(all, want)
	}
	for _, cluster := range f.Clusters() {
		for _, n := range cluster.Nodes {
			m := f.Machines()[slices.IndexFunc(f.Machines(), func(m *fleet.Machine) bool { return m.Name == n.Name })]
			_, kubelet, _ := strings.Cut(n.Runs.Kubelet, ":")
			got = append(got, managedNode{
				n.Name, n.Version, kubelet, n.InKubernetes,
				bytes.Contains(m.StoredConfig(), []byte("net.core.somaxconn")), m.Disk.State().Schematic != fleet.VanillaSchematic,
			})
		}
	}
	return cmp.Diff(all, got)
}

// awaitNodes waits until the daemon has made all machines like want.
func awaitNodes(t *testing.T, f *fleet.Fleet, want managedNode) {
	t.Helper()
	start := time.Now()
	for diff := "?"; diff != ""; diff = differsFrom(f, len(f.Machines()), want) {
		if time.Since(start) > 3*commandTime || clock.Sleep(t.Context(), 200*time.Millisecond) != nil {
			t.Fatalf("the daemon has not carried out the commit (-want +got):\n%s", diff)
		}
	}
	t.Logf("the daemon has carried out the commit in %s", time.Since(start).Round(time.Second))
}

// checkTheClone shows that git has no plain secret, and is all that the configs need besides the key.
func checkTheClone(t *testing.T, l *lab.Lab) {
	t.Helper()
	secret := regexp.MustCompile(bmcPassword + "|AGE-SECRET-KEY|PRIVATE KEY|LS0tLS1CRUdJTi") // PEM, also in base64
	for _, file := range strings.Fields(l.Type("git ls-files", commandTime, newUser)) {
		if text, err := os.ReadFile(filepath.Join(lab.Folder, file)); err != nil || secret.Match(text) {
			t.Errorf("git has %s, which has a secret or cannot be read (%v)", file, err)
		}
	}
	const render = "provision config render node-02 --cluster k8s-prod --out ~/%s.yaml"
	l.Type("cd ../daemon && HOME=/nowhere provision inventory validate", commandTime, newUser)
	l.Type(fmt.Sprintf(render+" && cd ../daemon && "+render+" --state ~/no-state && cmp ~/first.yaml ~/clone.yaml", "first", "clone"), commandTime, newUser)
}
