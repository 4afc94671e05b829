package cluster_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/internal/clock"
)

func TestMain(m *testing.M) { os.Exit(clitest.RunWithOwnStateHome(m)) }

func TestTheProxyLeavesAuthorizationToTalosAndAddsOnlyHardware(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.Run(t, 20*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "one", ControlPlanes: 1})
		node, machine := c.Nodes[0], c.Rack.Machines()[0]
		talosctl := func(args string) string { return c.Type("talosctl -n "+node.Address.String()+" "+args, time.Minute) }

		for args, want := range map[string]string{
			"get systeminformation -o yaml": machine.Hardware.UUID,
			"get systemdisk -o yaml":        taloslab.Disk,
			"get link eth0 -o yaml":         machine.Hardware.MACs[0],
			"read /proc/self/uid_map":       "1073741824",
		} {
			if !strings.Contains(talosctl(args), want) {
				t.Errorf("talosctl %s does not show %s", args, want)
			}
		}

		talosctl("config new reader --roles os:reader")
		if shown := talosctl("--talosconfig reader reboot --wait=false; test $? != 0"); !strings.Contains(shown, "PermissionDenied") || node.Boots() != 1 {
			t.Error("Talos must refuse a reader's reboot")
		}

		talosctl("shutdown --wait=false")
		l.Await(3*time.Minute, func(context.Context) error {
			if machine.Powered() {
				return errors.New("the machine is on")
			}
			return nil
		})
		if node.Boots() != 1 || node.Config() == nil {
			t.Error("a shutdown must neither start Talos again nor wipe it")
		}
	})
}

func TestAKilledLabLeavesNothingBehind(t *testing.T) {
	slow(t)
	const victim, started = "LAB_VICTIM", "the lab's files are in "
	if os.Getenv(victim) != "" {
		taloslab.Run(t, 10*time.Minute, func(l *taloslab.Lab) {
			t.Log(started + l.Files)
			l.StartCluster(taloslab.Spec{Name: "killed", ControlPlanes: 1, Containers: true})
		})
		return
	}
	needs.Root(t)
	t.Parallel()
	test := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	test.Env = append(os.Environ(), victim+"=1", "TMPDIR="+t.TempDir())
	output, err := test.StdoutPipe()
	if err := errors.Join(err, test.Start()); err != nil {
		t.Fatal(err)
	}
	var files string
	for lines := bufio.NewScanner(output); files == "" && lines.Scan(); {
		_, files, _ = strings.Cut(lines.Text(), started)
	}
	cgroup, err := os.Readlink(filepath.Join(files, "cgroup"))
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "Talos starts its services", func() bool {
		_, err := os.Stat(cgroup + "/node-1-boot-1/system/apid")
		return err == nil
	})

	if err := test.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = test.Wait() // it reports the kill
	// A cgroup can only go when its processes have ended, and their namespaces and mounts with them.
	for _, path := range []string{cgroup, files} {
		eventually(t, fmt.Sprint(path, " goes"), func() bool {
			_, err := os.Stat(path)
			return os.IsNotExist(err)
		})
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for !done() {
		if clock.Sleep(ctx, 100*time.Millisecond) != nil {
			t.Fatalf("timeout while waiting until %s", what)
		}
	}
}
