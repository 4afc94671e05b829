// Package lab is a freshly installed host beside a rack, for tests that follow the manual to the
// letter. The host has an ordinary user with sudo, the program in its PATH, and one port with
// 10.40.0.2/24. The test itself is the rest of the world: router, DNS server, Image Factory and rack.
//
// All of it lives in network, mount and PID namespaces of its own. Nothing of the real host changes,
// no packet can leave, and no process outlives the test.
package lab

import (
	"context"
	_ "embed"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/programs"
	"github.com/talos-provision/provision/e2e/qemu/image"
)

// These values are also in setup.sh.
const (
	// Bridge is the switch of the provisioning network. The router has 10.40.0.1/24 on it.
	Bridge = "br0"
	// Nameserver is the only DNS server.
	Nameserver = "10.53.0.53"
	// Folder is the user's working folder, which is empty at first.
	Folder = home + "/site"
	// Bin is the first folder of the user's PATH.
	Bin = "/run/lab/bin"

	home     = "/run/lab/home"
	internet = "203.0.113.1"
	userID   = 4040
)

// filesVariable tells the process in the lab where its files are.
const filesVariable = "PROVISION_LAB_FILES"

// timeLimit ends a lab that hangs.
const timeLimit = 15 * time.Minute

//go:embed setup.sh
var setup string

// Lab is the lab, seen from inside.
type Lab struct {
	// Files is the folder that the function prepare of Run has filled.
	Files string

	t testing.TB
}

// Run runs test in a new lab. Namespaces belong to threads, and goroutines change their thread, so
// Run starts the test's binary again for this test alone. Before that it calls prepare, which may be
// nil, for work that needs the real host, such as compiling. E2E_PROVISION names a program to test
// instead of this checkout's, such as a release.
func Run(t *testing.T, prepare func(files string), test func(*Lab)) {
	t.Helper()
	RunFor(t, timeLimit, prepare, test)
}

// RunFor is Run with a timeout of its own. A benchmark runs once, and prints its results in the lab.
func RunFor(t testing.TB, limit time.Duration, prepare func(files string), test func(*Lab)) {
	t.Helper()
	if files := os.Getenv(filesVariable); files != "" && os.Getpid() == 1 {
		l := &Lab{Files: files, t: t}
		l.Shell(setup)
		l.serveDNS()
		test(l)
		return
	}
	needs.Root(t)
	for _, program := range []string{"ip", "sudo", "setpriv", "git"} {
		needs.Program(t, program)
	}
	files := t.TempDir()
	linkPrograms(t, files)
	if prepare != nil {
		prepare(files)
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	args, passed := selectAgain(t)
	again := exec.CommandContext(ctx, "/proc/self/exe", args...)
	again.Env = append(os.Environ(), filesVariable+"="+files, "E2E=required", "NO_PROXY=*")
	// With Unshareflags, Go also keeps mounts from propagating to the real host.
	again.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
	}
	out := &transcript{to: t.Output()}
	again.Stdout, again.Stderr = out, out
	runtime.LockOSThread() // the signal comes when this thread ends
	defer runtime.UnlockOSThread()
	if err := again.Run(); err != nil || !strings.Contains(out.all.String(), passed) {
		t.Fatalf("the test did not pass in its lab: %v", err)
	}
}

// selectAgain returns the flags that select only this test or benchmark, and what it prints if it passes.
func selectAgain(t testing.TB) (args []string, passed string) {
	name := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	if _, is := t.(*testing.B); is {
		return []string{"-test.v", "-test.run=^$", "-test.benchtime=1x", "-test.bench=" + name}, "\nPASS\n"
	}
	// What -run says about the subtests of this test still holds.
	depth := strings.Count(t.Name(), "/") + 1
	if levels := strings.SplitN(flag.Lookup("test.run").Value.String(), "/", depth+1); len(levels) > depth {
		name += "/" + levels[depth]
	}
	return []string{"-test.v", "-test.run=" + name}, "--- PASS: " + t.Name()
}

// transcript passes the lab's output on as it comes. A mark at each line keeps `go test -json` from
// taking it for the output of the outer test binary.
type transcript struct {
	to  io.Writer
	all strings.Builder
}

func (o *transcript) Write(p []byte) (int, error) {
	for line := range strings.Lines(string(p)) {
		mark := ""
		if o.all.Len() == 0 || strings.HasSuffix(o.all.String(), "\n") {
			mark = "| "
		}
		o.all.WriteString(line)
		if _, err := io.WriteString(o.to, mark+line); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func linkPrograms(t testing.TB, files string) {
	t.Helper()
	ipxe := image.FromEnvironment(os.Getenv).IPXEDir()
	if _, err := os.Stat(ipxe); err != nil {
		needs.Lacking(t, "%v: run `make deps`", err)
	}
	provision := os.Getenv("E2E_PROVISION")
	if provision == "" {
		var err error
		if provision, err = programs.Plain("provision"); err != nil {
			t.Fatal(err)
		}
	}
	for name, target := range map[string]string{"provision": provision, "ipxe": ipxe} {
		if err := os.Symlink(target, filepath.Join(files, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// Shell runs a script as root on the router.
func (l *Lab) Shell(script string) {
	l.t.Helper()
	if out, err := exec.CommandContext(l.t.Context(), "sh", "-euxc", script).CombinedOutput(); err != nil {
		l.t.Fatalf("setting up the lab: %v\n%s", err, out)
	}
}

// WriteFile saves a file in the user's working folder, as their editor would.
func (l *Lab) WriteFile(name, content string) {
	l.t.Helper()
	edit := exec.CommandContext(l.t.Context(), "sh", "-c", `mkdir -p "$(dirname "$1")" && cat >"$1"`, "sh", name)
	edit.Dir, edit.Stdin = Folder, strings.NewReader(content)
	edit.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: userID, Gid: userID}}
	if out, err := edit.CombinedOutput(); err != nil {
		l.t.Fatalf("writing %s: %v\n%s", name, err, out)
	}
}

func (l *Lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}
