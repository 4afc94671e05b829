package clustercmd

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Nodes with the same result share one line, however many they are.
func TestTheSummaryTellsEachThingOnce(t *testing.T) {
	t.Parallel()
	failed := func(name, cause, err string) store.Node {
		return store.Node{Name: name, State: "Failed", Cause: cause, Message: cause, Error: err, Hint: "look at the " + cause}
	}
	s := install.Summary{
		Done:       []store.Node{{Name: "node-189", State: "Maintenance"}},
		Failed:     []store.Node{failed("node-191", "no DHCP seen", "silent for 15m0s"), failed("node-190", "BMC", "HTTP 500\x1b[2J"), failed("node-192", "no DHCP seen", "silent for 15m0s")},
		Held:       []store.Node{{Name: "node-193", State: "Held", Cause: "already configured", Error: "a configured Talos answers", Hint: "leave it alone"}},
		Unfinished: []store.Node{{Name: "node-194", State: "Booting"}, {Name: "node-196", State: "Armed"}, {Name: "node-195", State: "Booting"}},
	}
	for i := range 188 {
		s.Skipped = append(s.Skipped, api.PlanNode{Node: fmt.Sprintf("node-%03d", i+1), Reason: "install is not true in the inventory"})
	}
	s.Skipped = append(s.Skipped, api.PlanNode{Node: "spare", Reason: "configured since its run"})
	var out bytes.Buffer
	outcome{s, session.Flags{Cluster: "demo"}, 81 * time.Second, false}.print(&out)
	want := `
188 skipped: install is not true in the inventory: node-[001-188]
1 skipped: configured since its run: spare

2 not finished, Booting: node-[194-195]
1 not finished, Armed: node-196

node-190 failed, BMC: HTTP 500\u001b[2J
  -> look at the BMC

node-[191-192] (2 nodes) failed, no DHCP seen: silent for 15m0s
  -> look at the no DHCP seen

node-193 held, already configured: a configured Talos answers
  -> leave it alone

1 done, 3 failed, 1 held, 189 skipped, 3 not finished
It took 1m21s. To resume: provision install --cluster demo
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("the summary (-want +got):\n%s", diff)
	}
}

// The last line says what the user can do now.
func TestTheSummaryEndsWithTheNextCommand(t *testing.T) {
	t.Parallel()
	in := func(state string) []store.Node { return []store.Node{{Name: "a", State: state}} }
	for want, s := range map[string]install.Summary{
		"See the nodes: provision status --cluster demo":                                              {Done: in("Installed")},
		"The nodes have no machine config yet. To generate it: provision cluster init --cluster demo": {Done: in("Maintenance")},
		"Check cluster health: provision cluster health --cluster demo":                               {Done: in("Ready")},
		"When that is fixed, retry: provision install --cluster demo":                                 {Done: in("Ready"), Failed: in("Failed"), Held: in("Held")},
		"Show the current plan: provision plan --cluster demo":                                        {Held: in("Held")},
		"To resume: provision install --cluster demo":                                                 {Failed: in("Failed"), Unfinished: in("Armed")},
	} {
		var out bytes.Buffer
		outcome{s, session.Flags{Cluster: "demo"}, 3 * time.Minute, false}.print(&out)
		if want = "It took 3m00s. " + want + "\n"; !strings.HasSuffix(out.String(), want) {
			t.Errorf("the summary ends with %q, want %q", out.String(), want)
		}
	}
}

// Some details always differ between two machines, such as the address of the BMC. They do not make
// two causes out of one.
func TestNodesThatFailedAlikeAreOneLineWhateverTheirAddresses(t *testing.T) {
	t.Parallel()
	failed := func(name, err, hint string) store.Node {
		return store.Node{Name: name, State: "Failed", Cause: "BMC unreachable", Error: err, Hint: hint}
	}
	s := install.Summary{Failed: []store.Node{
		failed("n-1", "connect to https://10.0.0.1: dial tcp 10.0.0.1:443: i/o timeout after 30.1s", "look at n-1"),
		failed("n-2", "connect to https://10.0.0.2: dial tcp 10.0.0.2:443: i/o timeout after 30s", "look at n-2"),
		failed("n-3", "connect to https://10.0.0.3: dial tcp 10.0.0.3:443: connection refused", "look at n-3"),
	}}
	var out bytes.Buffer
	outcome{s, session.Flags{Cluster: "demo"}, 0, false}.print(&out)
	want := `
n-[1-2] (2 nodes) failed, BMC unreachable: connect to …: dial tcp …: i/o timeout after …
  -> for n-1, and likewise for the others: look at n-1

n-3 failed, BMC unreachable: connect to https://10.0.0.3: dial tcp 10.0.0.3:443: connection refused
  -> look at n-3

0 done, 3 failed, 0 held, 0 skipped
`
	if got, _, _ := strings.Cut(out.String(), "It took"); got != want {
		t.Errorf("the summary (-want +got):\n%s", cmp.Diff(want, got))
	}
}

func TestAnUnfinishedReinstallationIsNotSentToAPlainInstall(t *testing.T) {
	t.Parallel()
	nodes := []store.Node{{Name: "a"}}
	for _, s := range []install.Summary{{Unfinished: nodes}, {Failed: nodes}} {
		next := outcome{Summary: s, flags: session.Flags{Cluster: "demo", Reinstall: "a"}}.next()
		if strings.Contains(next, "provision install") && !strings.Contains(next, "--reinstall") {
			t.Errorf("%q would leave the node as it is, and report it as done", next)
		}
	}
}
