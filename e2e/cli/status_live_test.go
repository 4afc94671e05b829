package cli_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

func TestI23WithoutADaemonStatusAndDescribeAskTheMachines(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne})

	if rows := s.provision("status", "--no-headers").out; strings.Count(rows, " Healthy ") != 2 || strings.Count(rows, " Synced ") != 2 {
		t.Errorf("both nodes are healthy and in sync:\n%s", rows)
	}
	s.provision("status").says(t, exitDone, "prod is Ready", "controlplane", before)

	var detail api.NodeDetail

	r := s.provision("describe", "node-02", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &detail); err != nil || detail.Health == nil || detail.Condition == nil {
		t.Fatalf("describe says (%v):\n%s%s", err, r.out, r.err)
	}
	if detail.Health.Status != lifecycle.Healthy || detail.Sync.Status != api.Synced {
		t.Errorf("the node is %+v and %+v", detail.Health, detail.Sync)
	}

	s.provision("hold", "node-02", "--reason", "new fans").says(t, exitDone)
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "ip: "+s.machine("node-02").IP.String(), "ip: perhaps")
	s.provision("status").says(t, exitDone, "new fans", "provision inventory validate")
}

// readEarlyLines starts a command, and returns its output up to the line of a node. rest waits for the other lines.
func readEarlyLines(t *testing.T, node string, args ...string) (early string, rest func() string) {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), asProvision+"=1"), failureLog(t)

	pipe, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}

	out := bufio.NewReader(pipe)
	for !strings.Contains(early, "\n"+node+" ") {
		line, err := out.ReadString('\n')
		if early += line; err != nil {
			t.Fatalf("%v after:\n%s", err, early)
		}
	}

	return early, func() string {
		text, err := io.ReadAll(out)
		if err := errors.Join(err, cmd.Wait()); err != nil {
			t.Errorf("%v after:\n%s%s", err, early, text)
		}

		return string(text)
	}
}

func TestStatusNeitherWaitsForASilentNodeNorKeepsTheStateMeanwhile(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until a timeout has passed")

	s := running(t, 1, 1, nil)
	s.rebootWorker().says(t, exitDone) // the state then knows it as a member

	silent := s.machine("node-02")
	if err := silent.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}

	s.eventually("its address to be free", func() bool {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(silent.IP.String(), "50000"))
		if err == nil { // the kernel accepts connections for a listener without a server
			t.Cleanup(func() { _ = listener.Close() })
		}

		return err == nil
	})

	early, rest := readEarlyLines(t, "node-02", "status", "--config", s.ConfigFile())
	if strings.Contains(early, "Down") || strings.Contains(early, "Synced") || !regexp.MustCompile(`(?m)^node-02 .* \? `).MatchString(early) {
		t.Errorf("the early table is:\n%s", early)
	}

	s.provision("hold", "node-01", "--reason", "it writes to the state").says(t, exitDone)

	if later := rest(); !regexp.MustCompile(`(?m)^node-02 .* Down `).MatchString(later) || !strings.Contains(later, "prod is Unhealthy") {
		t.Errorf("then it prints:\n%s", later)
	}
}

func TestBMCPowerStatusPrintsEachRowOnceAlthoughABMCIsSilent(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until a timeout has passed")

	f := startFleet(t, fleet.Config{Nodes: 3, PerChassis: 1})
	edit(t, f, "nodes/demo/node-01.yaml", f.Machines()[0].BMC().URL(), "https://"+silentBMC(t))

	r := provision(t, onFleet(f, "", "power", "status")...)
	if r.says(t, exitFailed); strings.Count(r.out, "\n") != 4 || strings.Count(r.out, "Off") != 2 || strings.Count(r.out, "node-01") != 1 {
		t.Errorf("want a heading, and each node once:\n%s", r.out)
	}
}
