// Package taloslab runs real Talos in its container mode, with real etcd, kubelets and API servers.
// The nodes stand on the bridge of a lab.Lab, beside a registry, and have no route out.
//
// Each boot of a node has its own user, PID, mount, network, IPC, UTS and cgroup namespaces. Its root
// is an unprivileged user of the host, so it cannot set the clock, open a disk or write a sysctl of
// the host. All files are on a tmpfs that ends with the lab. deps.sh provides the programs.
//
// RunVM adds a machine in QEMU, for what a container lacks: the installer, disks, a boot loader and bonds.
package taloslab

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/s3server"
)

const (
	// router is the test process on the bridge. It is the nodes' gateway and their registry.
	router = "10.40.0.1"
	// scratch is the tmpfs with the root file system and the disks.
	scratch = "/run/lab/talos"
	// nodeRoot is the host's ID of root in a node. A node has nodeIDs users and groups from there.
	nodeRoot = 1 << 30
	nodeIDs  = 1 << 17
)

// Lab is a lab with the means to run Talos. The user has talosctl and kubectl in the PATH.
type Lab struct {
	*lab.Lab
	// Talos is the version that containers run until they are upgraded.
	Talos string
	// NoCNI makes nodes boot without the lab's CNI config. Their kubelets are not Ready until a pod writes one.
	NoCNI bool
	// PodNetwork lets the nodes reach each other's pods.
	PodNetwork bool

	t testing.TB
	// services is true if clusters get the real kube-proxy and CoreDNS.
	services bool
	// flannel is true if they keep Talos' manifests for it.
	flannel bool
	// programs is the folder of deps.sh, and cgroup the group below which each boot gets its own.
	programs, cgroup string
	// registry is the one of the containers.
	registry *registry

	// factory is the Image Factory of the newest rack.
	factory atomic.Pointer[url.URL]

	// newest is the version that a machine can be upgraded to.
	newest string

	mu    sync.Mutex
	nodes []*Node
	// authorities are the Talos CAs that the nodes' configs have had.
	authorities []authority
}

// Run runs test in a new lab, and removes all that the lab has made, also if the test is killed.
func Run(t testing.TB, limit time.Duration, test func(*Lab)) {
	t.Helper()
	run(t, TalosVersion, TalosVersion, limit, "coredns", "make deps", test)
}

// RunWithServices is Run with a pod network, the real kube-proxy and CoreDNS, and AppImage.
func RunWithServices(t testing.TB, limit time.Duration, test func(*Lab)) {
	t.Helper()
	run(t, TalosVersion, TalosVersion, limit, "coredns", "make deps", withServices(test), "app")
}

// RunWithFlannel is RunWithServices with Talos' default CNI in place of the lab's.
func RunWithFlannel(t testing.TB, limit time.Duration, test func(*Lab)) {
	t.Helper()
	run(t, TalosVersion, TalosVersion, limit, "flannel", "make deps-cluster", withFlannel(test), "app")
}

// RunWithDatabase is RunWithFlannel with TalosVersion or PreviousTalos, and with the images for StartDatabase.
func RunWithDatabase(t testing.TB, talos string, limit time.Duration, test func(*Lab)) {
	t.Helper()
	run(t, talos, TalosVersion, limit, "postgresql", "make deps-cluster", withFlannel(test), "app")
}

func withFlannel(test func(*Lab)) func(*Lab) {
	return func(l *Lab) {
		l.NoCNI = true
		l.services = true
		l.flannel = true

		l.Shell(fmt.Sprintf("install -o %d -g %[1]d %s/flannel/cni/* %s/opt/cni/bin/", nodeRoot, l.programs, rootfs))
		test(l)
	}
}

func withServices(test func(*Lab)) func(*Lab) {
	return func(l *Lab) {
		l.PodNetwork = true
		l.services = true
		test(l)
	}
}

// RunVersion is Run with another version of Talos, and with machines that can be upgraded by one minor version.
func RunVersion(t testing.TB, talos string, limit time.Duration, test func(*Lab)) {
	t.Helper()
	newest := TalosVersion
	if talos == LegacyTalos {
		newest = PreviousTalos
	}
	run(t, talos, newest, limit, "talos/"+talos, "make deps-cluster", test)
}

// run needs the folders of deps.sh up to the last one, which the command provides. own are further programs of this folder.
func run(t testing.TB, talos, newest string, limit time.Duration, last, command string, test func(*Lab), own ...string) {
	t.Helper()
	lab.RunFor(t, limit, func(files string) { prepare(t, files, last, command, own) }, func(inner *lab.Lab) {
		l := &Lab{Lab: inner, Talos: talos, newest: newest, t: t, programs: inner.Files + "/programs", cgroup: inner.Files + "/cgroup"}
		l.Shell(fmt.Sprintf("install %[1]s/talosctl %[1]s/kubectl %s", l.Files, lab.Bin))
		debug.SetGCPercent(20) // the heap is mostly the registry's layers
		l.makeRoot()
		l.registry = l.serveRegistry(registryAddress, l.writeProgram)
		t.Cleanup(l.showConsoles)
		test(l)
	})
}

// prepare links what the lab needs of the real host into files.
func prepare(t testing.TB, files, last, command string, own []string) {
	t.Helper()
	needs.Program(t, "nft")
	cache, _ := os.UserCacheDir() // without one, the programs are missing
	programs := filepath.Join(cache, "talos-provision", "taloslab")
	if _, err := os.Stat(filepath.Join(programs, last+".stamp")); err != nil {
		needs.Lacking(t, "the programs of the Talos lab are missing: run `%s`", command)
	}
	for name, target := range map[string]string{
		"programs": programs, "talosctl": needs.Cached(t, "talosctl"), "kubectl": needs.Cached(t, "kubectl"),
		"cgroup": makeCgroup(t, files),
	} {
		if err := os.Symlink(target, filepath.Join(files, name)); err != nil {
			t.Fatal(err)
		}
	}
	lab.LinkReadersPrograms(t, files)
	buildProgram(t, files, "guest")
	for _, name := range own {
		buildProgram(t, files, name)
	}
}

func buildProgram(t testing.TB, files, name string) {
	t.Helper()
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", files, "github.com/talos-provision/provision/e2e/internal/taloslab/"+name)
	build.Env = append(build.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the program %s: %v\n%s", name, err, out)
	}
}

// StartS3 starts an S3 server that the controller's host can reach.
func (l *Lab) StartS3() *s3server.Server { return s3server.StartAt(l.t, router) }

// Listen opens a TCP port on the router. The caller closes it.
func (l *Lab) Listen(address string) net.Listener {
	l.t.Helper()
	listener, err := new(net.ListenConfig).Listen(l.t.Context(), "tcp", address)
	l.check(err)
	return listener
}

// showConsoles logs the end of each node's console if the test has failed.
func (l *Lab) showConsoles() {
	if !l.t.Failed() {
		return
	}
	const shown = 5000
	for _, n := range l.nodes {
		text, _ := os.ReadFile(n.console()) // a node that never booted has none
		l.t.Logf("console of %s:\n%s", n.Name, text[max(0, len(text)-shown):])
	}
}

func (l *Lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}
