package cli_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	sysctlPatch   = "machine: {sysctls: {vm.swappiness: \"17\"}}\n"
	filePatch     = "machine: {files: [{path: /var/note, op: create, permissions: 0o644, content: text}]}\n"
	strangeNodeID = "5trangerQx7Lw0hYbV3nKc9RfT2mZp8GdJs4EaU6oHi"
)

// containerSite is an adopted cluster of containers: node-01 is its control plane, node-02 and node-03 are workers.
type containerSite struct{ adoptSite }

func newContainerSite(t *testing.T, config fleet.Config) containerSite {
	t.Helper()
	config.Containers = true
	s := containerSite{newAdoptSite(t, config)}
	s.adopt().says(t, exitDone)
	return s
}

func (s containerSite) patch(text string) { s.put("configs/prod/all/99-test.yaml", text) }

func (s containerSite) applyConfig() result {
	s.t.Helper()
	return s.provision("config", "apply", "--cluster", "prod", "--no-drain", "--yes")
}

// restart starts a container again, with other settings.
func (s containerSite) restart(m *fleet.Machine, c talosnode.Container) {
	s.t.Helper()
	if err := m.PowerOff(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	m.Container = c
	if err := m.PowerOn(s.t.Context(), redfishtest.Boot{}); err != nil {
		s.t.Fatal(err)
	}
	if err := s.AwaitReady(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// blocks returns the nodes that the plan of a command refuses with a code.
func (s containerSite) blocks(code finding.Code, command ...string) (nodes []string) {
	s.t.Helper()
	r := s.provision(slices.Concat(command, []string{"--cluster", "prod", "--no-drain", "--dry-run", "-o", "json"})...)
	var plan rollout.Plan
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil {
		s.t.Fatalf("%q: %v\n%s%s", command, err, r.out, r.err)
	}
	for _, f := range plan.Blocked() {
		if f.Code == code {
			nodes = append(nodes, f.Node)
		}
	}
	return nodes
}

func (s containerSite) untouched() {
	s.t.Helper()
	for _, m := range s.Machines() {
		if sent := len(m.SentConfigs()); sent > 0 || !m.Powered() || m.BMC().Logins() > 0 {
			s.t.Errorf("%s: %d configs, powered: %t, %d logins at the BMC", m.Name, sent, m.Powered(), m.BMC().Logins())
		}
	}
}

func (s containerSite) allHaveTheSysctl() {
	s.t.Helper()
	for _, m := range s.Machines() {
		if !bytes.Contains(m.StoredConfig(), []byte("vm.swappiness")) {
			s.t.Errorf("%s has not stored the change", m.Name)
		}
	}
}

func TestAClusterOfContainersIsAdoptedByNodeIDAndGetsAConfigChange(t *testing.T) {
	s := newContainerSite(t, fleet.Config{})
	tree, findings, err := inventory.Load(filepath.Join(s.dir, "nodes"))
	if err != nil || len(findings) > 0 || len(tree.Nodes) != 3 {
		t.Fatal(tree, findings, err)
	}
	for _, n := range tree.Nodes {
		if n.NodeID == "" || n.NamesHardware() {
			t.Errorf("%s has the identity %+v, want only a node ID", n.Name, n.Facts())
		}
	}
	s.provision("inventory", "validate").says(t, exitDone)
	s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)
	s.provision("cluster", "health", "prod").says(t, exitDone)
	s.provision("plan", "--cluster", "prod").says(t, exitDone)

	s.patch(sysctlPatch)
	s.applyConfig().says(t, exitDone, "3 changed")
	s.allHaveTheSysctl()
	s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)
}

func TestI14AContainerWithAnotherOrNoNodeIDIsNotTheNode(t *testing.T) {
	for name, c := range map[string]talosnode.Container{"another ID": {NodeID: strangeNodeID}, "no ID": {NoIdentity: true}} {
		t.Run(name, func(t *testing.T) {
			s := newContainerSite(t, fleet.Config{})
			s.restart(s.Machines()[1], c)
			// Its config is the wanted one, so only the ID can tell.
			s.provision("cluster", "health", "prod").says(t, exitFailed, "node ID")
			s.provision("config", "diff", "--cluster", "prod").says(t, exitFailed, "node ID")
			s.provision("plan", "--cluster", "prod").says(t, exitDone, "could not be compared", "node ID")
			s.patch(sysctlPatch)
			if got := s.blocks(finding.CodeWrongMachine, "config", "apply"); !slices.Equal(got, []string{"node-02"}) {
				t.Errorf("wrong machines: %q, want node-02", got)
			}
			s.applyConfig().says(t, exitRefused, string(finding.CodeWrongMachine))
			s.provision("remove", "node-02", "--cluster", "prod", "--yes").says(t, exitRefused, string(finding.CodeWrongMachine))
			s.untouched()
		})
	}
}

func TestAPlanThatNeedsARebootOfAContainerIsBlocked(t *testing.T) {
	s := newContainerSite(t, fleet.Config{})
	s.patch(filePatch)
	for _, command := range [][]string{{"reboot"}, {"upgrade", "--to", after}, {"upgrade", "--to", after, "--method", "pxe"}, {"config", "apply"}} {
		if got, want := s.blocks(finding.CodeContainer, command...), []string{"node-01", "node-02", "node-03"}; !slices.Equal(got, want) {
			t.Errorf("%q is blocked for %q, want %q", command, got, want)
		}
		s.provision(slices.Concat(command, []string{"--cluster", "prod", "--no-drain", "--single-node", "--yes"})...).says(t, exitRefused)
	}
	s.untouched()
}

func TestFilesWithoutNodeIDsAreToldWhichLineToAdd(t *testing.T) {
	s := newContainerSite(t, fleet.Config{})
	line := regexp.MustCompile(`(?m)^nodeID: .*\n`)
	for _, m := range s.Machines() {
		file := "nodes/prod/" + m.Name + ".yaml"
		s.put(file, line.ReplaceAllString(s.files()[file], ""))
	}
	// A release without nodeID only adopted configs that name a disk.
	s.patch(sysctlPatch)
	s.put("configs/prod/all/98-disk.yaml", "machine: {install: {disk: /dev/sda}}\n")
	refused := s.applyConfig()
	refused.says(t, exitRefused)
	for _, remedy := range regexp.MustCompile("`(nodeID: \\w+)` to (\\S+\\.yaml)").FindAllStringSubmatch(refused.out+refused.err, -1) {
		if file := "nodes/" + remedy[2]; !line.MatchString(s.files()[file]) {
			s.put(file, s.files()[file]+remedy[1]+"\n")
		}
	}
	s.applyConfig().says(t, exitDone)
	s.allHaveTheSysctl()
}

func TestI11AHoldFollowsANodeIDAcrossARename(t *testing.T) {
	s := newContainerSite(t, fleet.Config{})
	s.provision("hold", "node-02", "--cluster", "prod", "--reason", "debugging").says(t, exitDone)
	folder := filepath.Join(s.dir, "nodes", "prod")
	if err := os.Rename(filepath.Join(folder, "node-02.yaml"), filepath.Join(folder, "renamed.yaml")); err != nil {
		t.Fatal(err)
	}
	s.patch(sysctlPatch)
	s.applyConfig().says(t, exitRefused)
	if held, other := len(s.Machines()[1].SentConfigs()), len(s.Machines()[2].SentConfigs()); held > 0 || other == 0 {
		t.Errorf("the held container got %d configs, and the other worker %d", held, other)
	}
}

func TestI16ANodeThatInheritsAHoldByItsNameStaysHeldDuringTheRun(t *testing.T) {
	s := newContainerSite(t, fleet.Config{})
	// With the records of the adoption, the hold would only follow its own machine.
	if err := os.Remove(filepath.Join(s.dir, "state", "state.db")); err != nil {
		t.Fatal(err)
	}
	s.provision("hold", "node-02", "--cluster", "prod", "--reason", "debugging").says(t, exitDone)
	folder := filepath.Join(s.dir, "nodes", "prod")
	for _, move := range [][2]string{{"node-02.yaml", "renamed.yaml"}, {"node-03.yaml", "node-02.yaml"}} {
		if err := os.Rename(filepath.Join(folder, move[0]), filepath.Join(folder, move[1])); err != nil {
			t.Fatal(err)
		}
	}
	s.patch(sysctlPatch)
	s.applyConfig().says(t, exitRefused)
	for i, want := range []bool{true, false, false} {
		if m := s.Machines()[i]; len(m.SentConfigs()) > 0 != want {
			t.Errorf("%s got %d configs, want any: %t", m.Name, len(m.SentConfigs()), want)
		}
	}
}

func TestI5OnlyAnAuthenticatedConnectionReadsANodeID(t *testing.T) {
	s := newContainerSite(t, fleet.Config{})
	m := s.Machines()[1]
	access, err := talos.LoadAccess(filepath.Join(s.old, "configs", "talosconfig"), "")
	if err != nil {
		t.Fatal(err)
	}
	var confirmed identity.Facts
	admin := talos.Admin{Access: access, Confirm: func(f identity.Facts) error { confirmed = f; return os.ErrPermission }}
	seen := admin.Inspect(t.Context(), m.IP.String())
	err = admin.Reconfigure(t.Context(), m.IP.String(), m.StoredConfig(), talos.ApplyNow, 0)
	if seen.Facts.NodeID == "" || confirmed.NodeID != seen.Facts.NodeID || !errors.Is(err, talos.ErrNotConfirmed) {
		t.Errorf("with the certificate: %+v, and before a change %+v, %v", seen.Facts, confirmed, err)
	}
	if probed := (talos.Prober{}).Probe(t.Context(), m.IP.String()); !probed.Facts.Empty() {
		t.Errorf("without it: %+v", probed.Facts)
	}
	s.untouched()
}

func TestContainersGetANewKubernetesAndAreRemovedWithoutAWipe(t *testing.T) {
	s := newContainerSite(t, fleet.Config{Kubernetes: true})
	s.command("--kubernetes", "v1.35.2", "--yes").says(t, exitDone)
	for _, m := range s.Machines() {
		if !bytes.Contains(m.StoredConfig(), []byte("kubelet:v1.35.2")) {
			t.Errorf("%s has not stored the new kubelet", m.Name)
		}
	}
	var plan remove.RemovalPlan
	if err := json.Unmarshal([]byte(s.remove("node-03", "--dry-run", "-o", "json").out), &plan); err != nil {
		t.Fatal(err)
	}
	if len(plan.Findings) > 0 || len(plan.Destroys) > 0 || strings.Contains(strings.Join(plan.Steps, " "), "--reinstall") {
		t.Errorf("a container has no BMC, disk or reinstallation, but the plan is %+v", plan)
	}
	s.remove("node-03", "--yes").says(t, exitDone, "wipes nothing")
	if nodes, removed := s.nodeObjects(), s.machine("node-03"); !slices.Equal(nodes, []string{"node-01", "node-02"}) || removed.BMC().Logins() > 0 {
		t.Errorf("Node objects: %q; logins at the BMC: %d", nodes, removed.BMC().Logins())
	}
}

// Each of these versions leaves the installation out of a container's config in another way.
func TestContainersOfOtherTalosVersionsAreAdoptedWithoutDrift(t *testing.T) {
	for _, version := range []string{"v1.11.5", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			s := newContainerSite(t, fleet.Config{TalosVersion: version})
			s.provision("inventory", "validate").says(t, exitDone)
			s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)
		})
	}
}
