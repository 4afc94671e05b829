package cli_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/stopwatch"
)

// mute starts a server that accepts connections and never answers. It returns the address, and a
// channel that reports every connection.
func mute(t *testing.T) (address string, asked <-chan struct{}) {
	t.Helper()
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	told := make(chan struct{}, 100)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = conn.Close() })
			told <- struct{}{}
		}
	}()
	return l.Addr().String(), told
}

// endsAtOnce starts a command and sends it one signal while it is busy. The command must end at
// once.
func endsAtOnce(t *testing.T, signal syscall.Signal, busy func(pid int), args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), asProvision+"=1")
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	busy(cmd.Process.Pid)
	elapsed := stopwatch.Start(t)
	if err := cmd.Process.Signal(signal); err != nil {
		t.Errorf("the command had already ended: %v", err)
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != exitInterrupted {
		t.Errorf("%v ends with %v, want status %d:\n%s", signal, err, exitInterrupted, out.String())
	}
	// On an idle host this takes up to a second.
	if took := elapsed(); took > 8*time.Second {
		t.Errorf("%v: the command ended only after %s", signal, took)
	}
}

// siteBeside writes an inventory of one node, c/n1, and returns the configuration that names it.
// DIR in the texts stands for the folder of all these files.
func siteBeside(t *testing.T, node string) (config string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"provision.yaml": "inventory: DIR/nodes\nstate: DIR/state\n", "password": "secret\n", "nodes/c/n1.yaml": node,
	} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, file, strings.ReplaceAll(text, "DIR", dir))
	}
	return filepath.Join(dir, "provision.yaml")
}

// installable is what a node needs to be installed, apart from its BMC.
const installable = "install: true\nserial: S1\ntalosVersion: v1.13.9\nschematicID: 376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba\n" +
	"kernelArgs: talos.platform=metal console=tty0 init_on_alloc=1 slab_nomerge pti=on\n"

var bothSignals = []syscall.Signal{syscall.SIGINT, syscall.SIGTERM}

// A user can interrupt a command that waits for a silent daemon or BMC.
func TestTheFirstSignalEndsEveryCommandThatWaits(t *testing.T) {
	t.Parallel()
	const daemon, board = "--server http://", "--no-tui"
	for i, line := range []struct{ to, args string }{
		{daemon, "status"}, {daemon, "events"}, {daemon, "stop --cluster c"}, {daemon, "reload"}, {daemon, "hold n1 --cluster c --reason x"},
		{daemon, "release n1 --cluster c"}, {daemon, "dashboard"}, {daemon, "healthz"}, {daemon, "plan --cluster c"}, {daemon, "--cluster c --yes"},
		{daemon, "upgrade --cluster c --to v1.14.0"}, {board, "plan --cluster c"}, {board, "bmc info --cluster c"}, {board, "bmc power status --cluster c"},
		{board, "bmc power off --cluster c --yes"}, {board, "bmc boot pxe --cluster c --yes"}, {board, "bmc media list --cluster c"}, {board, "doctor"}, {board, "inventory discover --cluster c --username a --password-file DIR/password --bmc "},
	} {
		t.Run(line.args, func(t *testing.T) {
			t.Parallel()
			address, asked := mute(t)
			config := siteBeside(t, installable+"bmc: {address: 'https://"+address+"', username: a, insecure: true, passwordFile: DIR/password}\n")
			args := strings.ReplaceAll(line.args, "DIR", filepath.Dir(config))
			if strings.HasSuffix(args, "--bmc ") {
				args += address
			}
			if line.to == daemon {
				args += " " + daemon + address
			}
			endsAtOnce(t, bothSignals[i%len(bothSignals)], func(int) {
				select {
				case <-asked:
				case <-time.After(patience):
					t.Error("the command connects to nothing")
				}
			}, append([]string{"--config", config}, strings.Fields(args)...)...)
		})
	}
}

// A user can also interrupt the check of a large inventory. Templates with long loops stand for
// 10,000 nodes.
func TestTheFirstSignalEndsEveryCommandThatComputes(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "keeps the processors busy")
	for i, args := range []string{"inventory validate", "--cluster c --yes", "plan --cluster c"} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			config := siteBeside(t, installable)
			dir := filepath.Dir(config)
			for i := range 50 {
				// Each node has its own template, because one that exceeds its time is not tried again.
				template := fmt.Sprintf("m%d.yaml.tmpl", i)
				writeFile(t, filepath.Join(dir, template), "{{ range 2000000000 }}{{ end }}")
				writeFile(t, fmt.Sprintf("%s/nodes/c/m%d.yaml", dir, i), strings.Replace(installable, "S1", fmt.Sprintf("M%d", i), 1)+"machineConfig: ../../"+template+"\n")
			}
			endsAtOnce(t, bothSignals[i%len(bothSignals)], func(pid int) {
				for deadline := time.Now().Add(patience); processorTime(t, pid) < time.Second; time.Sleep(20 * time.Millisecond) {
					if time.Now().After(deadline) {
						t.Fatal("the command does not compute")
					}
				}
			}, append([]string{"--config", config}, strings.Fields(args)...)...)
		})
	}
}

// processorTime returns how much processor time a process has used.
func processorTime(t *testing.T, pid int) time.Duration {
	t.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, behindName, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(behindName)
	const utime, ticks = 11, 100 // the position of utime behind the name, see proc(5), and USER_HZ
	n, err := strconv.Atoi(fields[utime])
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(n) * time.Second / ticks
}
