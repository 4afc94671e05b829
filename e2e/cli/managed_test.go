package cli_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

var printedCommand = regexp.MustCompile("`provision ([^`]+)`")

// confirmRemedy runs the command that a refusal prints, and confirms its plan.
func confirmRemedy(t *testing.T, refused result) result {
	t.Helper()
	found := printedCommand.FindStringSubmatch(refused.err)
	if found == nil {
		t.Fatalf("the refusal has no command:\n%s", refused.err)
	}
	return provisionAt(t, strings.NewReader("yes\n"), true, strings.Fields(found[1])...)
}

// awaitControllerLease waits until the cluster prod has one controller Lease, with a URL or without.
func (s upgradeSite) awaitControllerLease(d *daemonProcess, server string) {
	s.t.Helper()
	d.until("the controller Lease", func() bool {
		list, err := s.Kubernetes("prod").Client.CoordinationV1().Leases(kubernetes.LeaseNamespace).List(s.t.Context(), metav1.ListOptions{LabelSelector: "provision.talos/state"})
		return err == nil && len(list.Items) == 1 && list.Items[0].Annotations["provision.talos/server"] == server
	})
}

func TestACommandWithAnotherStateCannotChangeTheClusterOfADaemon(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Kubernetes: true})
	put(t, s.Fleet, "configs/team.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: team}}\n")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "machineConfig:", "bootstrap: [{name: team, manifests: ../../configs/team.yaml}]\nmachineConfig:")
	remote := newRemoteSite(t, s.Fleet)
	keys := filepath.Dir(remote.admin)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fmt.Sprintf("client: {tokenFile: %s/admin.token, caFile: %[1]s/cert.pem}\ntalos:\n", keys))
	s.awaitControllerLease(remote.daemon, "https://"+remote.address)
	s.provision("hold", "node-04", "--reason", "hands in the chassis").says(t, exitDone)
	s.provision("suspend", "prod").says(t, exitDone)

	empty, boots := t.TempDir(), s.boots()
	colleague := func(line string) result {
		return s.provision(append(strings.Fields(line), "--cluster", "prod", "--state", empty)...)
	}
	rebooted := func(when string, times int) {
		t.Helper()
		want := maps.Clone(boots)
		want["node-04"] += times
		if diff := cmp.Diff(want, s.boots()); diff != "" {
			t.Fatalf("the boots %s (-want +got):\n%s", when, diff)
		}
	}
	const reboot = "reboot --node node-04 --yes"
	for _, line := range []string{
		reboot, reboot + " --no-drain", "upgrade --to " + after + " --yes", "config apply --yes", "remove node-04 --yes",
		"cluster restore --accept-data-loss --yes --identity " + s.key, "cluster bootstrap --yes",
	} {
		colleague(line).says(t, exitRefused, "--server https://"+remote.address)
	}
	if r := colleague("history -o json"); strings.TrimSpace(r.out) != "[]" {
		t.Errorf("the refusals left a history:\n%s%s", r.out, r.err)
	}
	colleague("plan").says(t, exitDone)
	colleague("reboot --node node-04 --dry-run").says(t, exitDone)
	confirmRemedy(t, colleague(reboot)).says(t, exitRefused, "hands in the chassis")
	colleague("bmc power cycle --node node-04 --yes --server https://"+remote.address).says(t, exitRefused, "hands in the chassis")
	rebooted("while the node is held", 0)

	colleague(reboot+" --ignore-controller").says(t, exitDone)
	rebooted("after the emergency", 1)

	remote.daemon.stop()
	colleague("install --reinstall node-04 --yes").says(t, exitRefused, "--reinstall node-04 --server https://"+remote.address)
	s.withoutState(func() {
		if r := s.provision(strings.Fields(reboot)...); r.status != exitRefused || printedCommands(r.err) != nil {
			t.Errorf("after the loss of its state, the daemon's own host is sent to itself: %+v", r)
		}
	})
	backup, moved := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "moved")
	s.provision("state", "backup", backup).says(t, exitDone)
	s.provision("state", "restore", backup, "--state", moved).says(t, exitDone)
	s.provision("cluster", "bootstrap", "prod", "--yes").says(t, exitDone)
	s.provision("cluster", "bootstrap", "prod", "--yes", "--step", "team", "--state", moved).says(t, exitRefused, remote.address)

	edit(t, s.Fleet, "provision.yaml", "listen: '"+remote.address+"'", "listen: none")
	s.awaitControllerLease(startDaemon(t, s.Fleet), "")
	s.provision("release", "node-04").says(t, exitDone)
	confirmRemedy(t, colleague(reboot)).says(t, exitDone)
	rebooted("after the command on the daemon's host", 2)
	s.provision("history", "prod").says(t, exitDone, "reboot")
}

// withoutState moves the state away for a while.
func (s upgradeSite) withoutState(do func()) {
	s.t.Helper()

	state, kept := filepath.Join(filepath.Dir(s.ConfigFile()), "state"), filepath.Join(s.t.TempDir(), "kept")
	if err := os.Rename(state, kept); err != nil {
		s.t.Fatal(err)
	}

	do()

	if err := errors.Join(os.RemoveAll(state), os.Rename(kept, state)); err != nil {
		s.t.Fatal(err)
	}
}
