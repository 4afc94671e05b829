package taloslab

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
)

// Node is a host of the lab. Its disk outlasts its boots.
type Node struct {
	Name string
	// Address is where a cluster of the lab has the node.
	Address netip.Addr

	lab    *Lab
	number int // from 1
	mac    net.HardwareAddr
	boots  atomic.Int32
	runs   atomic.Bool
}

// boot is what a node is started with.
type boot struct {
	hostname, cmdline, schematic string
	// upgraded boots the lab's newest version in place of the one that it began with.
	upgraded bool
	// address, if valid, is set from outside. Talos runs DHCP only on a physical NIC.
	address netip.Addr
	// config is the machine config of a container.
	config []byte
	// hardware is nil for a node without the proxy.
	hardware *hardware
}

func (l *Lab) newNode(name string, mac net.HardwareAddr) *Node {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	n := &Node{Name: name, lab: l, number: len(l.nodes) + 1, mac: mac}
	n.Address = netip.AddrFrom4([4]byte{10, 40, 0, byte(10 + n.number)})
	l.nodes = append(l.nodes, n)
	l.check(n.wipe())
	return n
}

// Boots returns how often Talos was started on the node.
func (n *Node) Boots() int { return int(n.boots.Load()) }

// Runs reports whether Talos has been started on the node, and has not ended yet.
func (n *Node) Runs() bool { return n.runs.Load() }

// Config returns the machine config on the node's disk, or nil.
func (n *Node) Config() []byte {
	data, _ := os.ReadFile(n.disk() + "/state/config.yaml") // a node in maintenance mode has none
	return data
}

func (n *Node) folder() string  { return fmt.Sprintf("%s/node-%d", scratch, n.number) }
func (n *Node) disk() string    { return n.folder() + "/disk" }
func (n *Node) console() string { return n.folder() + "/console" }

func (n *Node) wipe() error {
	return errors.Join(os.RemoveAll(n.disk()), writeTree(n.disk(), map[string]string{"var/": "", "state/": ""}))
}

// WipeEphemeral empties /var of a node that is off.
func (n *Node) WipeEphemeral() error {
	return errors.Join(os.RemoveAll(n.disk()+"/var"), writeTree(n.disk(), map[string]string{"var/": ""}))
}

// run is one boot. It ends when Talos ends, or with ctx, which is a power cut. It reports whether Talos
// asked the kernel for a reboot.
func (n *Node) run(ctx context.Context, b boot) (reboot bool, err error) {
	this := n.folder() + "/boot"
	if err := errors.Join(os.RemoveAll(this), writeTree(this, n.bootFiles(b))); err != nil {
		return false, err
	}
	console, err := os.OpenFile(n.console(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return false, err
	}
	defer func() { _ = console.Close() }()
	cgroup, err := n.newCgroup()
	if err != nil {
		return false, err
	}
	defer func() { _ = cgroup.Close() }()

	first := exec.Command(rootfs+"/usr/bin/guest", b.rootLayers(), this, n.disk()) //nolint:noctx // a power cut pulls the cable first
	first.Dir, first.Stdout, first.Stderr, first.SysProcAttr = "/", console, console, isolated(cgroup)
	first.Env = []string{"PLATFORM=container", "USERDATA=" + base64.StdEncoding.EncodeToString(b.config)}
	hold, err := first.StdinPipe()
	if err == nil {
		err = first.Start()
	}
	if err != nil {
		return false, err
	}
	n.runs.Store(true)
	defer n.runs.Store(false)
	unplug, err := n.plugIn(first.Process, b)
	cut := func() {
		unplug()
		_ = first.Process.Kill() // the end of PID 1 ends all processes of the node
	}
	if err != nil {
		cut()
	}
	stop := context.AfterFunc(ctx, cut)
	_ = hold.Close()
	_ = first.Wait() // Talos never exits with 0
	stop()
	unplug()
	// In a PID namespace, reboot(2) ends PID 1 with SIGHUP for a restart, and with SIGINT otherwise.
	status, _ := first.ProcessState.Sys().(syscall.WaitStatus)
	if err == nil && status.Exited() {
		err = fmt.Errorf("its first process ended with %w", &exec.ExitError{ProcessState: first.ProcessState})
	}
	return status.Signal() == syscall.SIGHUP, err
}

// newCgroup makes the group of a boot, and delegates it to the node's root.
func (n *Node) newCgroup() (*os.File, error) {
	group := fmt.Sprintf("%s/node-%d-boot-%d", n.lab.cgroup, n.number, n.boots.Add(1))
	if err := errors.Join(os.Mkdir(group, 0o755), chownTree(group)); err != nil {
		return nil, err
	}
	return os.Open(group)
}

func isolated(cgroup *os.File) *syscall.SysProcAttr {
	ids := []syscall.SysProcIDMap{{HostID: nodeRoot, Size: nodeIDs}}
	return &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET |
			syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS | syscall.CLONE_NEWCGROUP,
		UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true, Credential: &syscall.Credential{},
		UseCgroupFD: true, CgroupFD: int(cgroup.Fd()), Setsid: true,
	}
}
