package chaos_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/talosnode"
)

const cluster = "quay"

// site is the fleet of a story, with the program that works on it.
type site struct {
	*fleet.Fleet
	t       *testing.T
	story   story
	program program
	backup  string // the newest file, or ""
	backups int
	// defaults is the cluster's _defaults.yaml as the fleet wrote it.
	defaults string
}

func newSite(t *testing.T, p program, s story) *site {
	t.Helper()
	needs.Fleet(t)
	if s.needsKubernetes() {
		kubeapi.Need(t)
	}
	number := 0
	f, err := fleet.Start(t.Context(), fleet.Config{
		Dir: t.TempDir(), Network: loopback.Reserve(t, 100, 249), PerChassis: s.perChassis, TalosVersion: s.version,
		Clusters:       []fleet.Cluster{{Name: cluster, ControlPlanes: s.controlPlanes, Workers: s.workers + len(s.spares)}},
		MachineConfigs: true, Installed: true, Kubernetes: s.needsKubernetes(),
		BootTimeout: 5 * time.Second, TimeScale: 0.01, ImageSize: 32 << 10, InstallTime: 50 * time.Millisecond,
		Adjust: func(m *fleet.Machine) { s.equip(m, number); number++ },
	})
	if err != nil {
		t.Fatal(err)
	}
	at := &site{Fleet: f, t: t, story: s, program: p}
	t.Cleanup(func() { at.must(f.Close()) })
	for i, one := range s.spares {
		if one.on {
			f.Machines()[s.members()+i].SwitchOnSilently()
		}
	}
	at.defaults = at.read("nodes", cluster, "_defaults.yaml")
	at.configure()
	for _, i := range s.moved {
		at.moveInstallDisk(f.Machines()[i])
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	at.must(f.AwaitReady(ctx))
	return at
}

// equip gives the ith machine its disks.
func (s story) equip(m *fleet.Machine, i int) {
	for _, v := range s.volumes[i] {
		m.AddVolume(v.name, v.disk)
	}
	if slices.Contains(s.moved, i) {
		m.AddDisk(dataDisk)
	}
	if slices.Contains(s.ceph, i) {
		_ = m.Disk.Update(func(d *talosnode.DiskState) { // a disk in memory does not fail
			d.Add(talosnode.Partition{Disk: dataDisk, Label: cephLabel, Filesystem: "bluestore", Size: 16 << 30})
		})
	}
	if m.Spare = i >= s.members(); m.Spare && s.spares[i-s.members()].otherSystem != "" {
		m.AddOtherSystem(s.spares[i-s.members()].otherSystem)
	}
}

// moveInstallDisk makes the config of an installed machine select dataDisk. Its volumes stay where they are.
func (s *site) moveInstallDisk(m *fleet.Machine) {
	file := filepath.Join("configs", cluster, m.Name+".yaml")
	documents := strings.Split(s.read(file), "\n---\n")
	i := slices.IndexFunc(documents, func(d string) bool { return strings.Contains(d, "/dev/vda") && !strings.Contains(d, "VolumeConfig") })
	if i < 0 {
		s.t.Fatalf("%s selects no install disk", file)
	}
	documents[i] = strings.Replace(documents[i], "/dev/vda", dataDisk, 1)
	s.write(strings.Join(documents, "\n---\n"), file)
}

// configure makes the program's waits short. On a busy host, more orders fail, which harms nothing.
func (s *site) configure() {
	text := strings.NewReplacer(
		"window: 2s", "window: 200ms", "jitter: 200ms", "jitter: 20ms",
		"minRebootInterval: 10s", "minRebootInterval: 1s\n  installTimeout: 8s\n  readyTimeout: 25s",
	).Replace(s.read("provision.yaml"))
	text += "upgrade: {gateTimeout: 8s, rebootTimeout: 8s, verifyTimeout: 8s, callTimeout: 5s, poll: 200ms, grace: 300ms, leaseDuration: 5s, leaseRenew: 1s}\n"
	text += "serve:\n  autoInstall: true\n"
	if s.story.installPoweredOn && s.program.asksFirst {
		text += "  installPoweredOn: true\n"
	}
	if s.story.autoUpgrade {
		text += "  autoUpgrade: true\n"
	}
	s.write(text, "provision.yaml")
}

// prepare lets everything happen that comes before the order of a step. It returns the step as it
// really was, because there may be no backup to restore.
func (s *site) prepare(one step) step {
	if one.state == restored && s.backup == "" {
		one.state = kept
	}
	s.writeInventory(one.muddle, true)
	switch one.state {
	case kept:
	case lost:
		s.must(os.RemoveAll(s.path("state")))
	case restored:
		s.restore()
	}
	if one.backup {
		s.makeBackup()
	}
	for i, m := range s.Machines() {
		if m.Cut(s.t.Context(), one.cut[i]) != nil { // another machine was booted with its address
			one.cut[i] = fleet.CutTalos
		}
	}
	for _, i := range one.dies {
		s.must(s.Machines()[i].PowerOff(s.t.Context()))
	}
	s.settle()
	return one
}

func (s *site) restore() {
	s.must(os.RemoveAll(s.path("state")))
	s.succeed("state", "restore", s.backup)
}

// makeBackup does nothing if there is no state yet.
func (s *site) makeBackup() {
	s.backups++
	file := s.path(fmt.Sprintf("%d.backup", s.backups))
	if s.do("state", "backup", file).status() == exitDone {
		s.backup = file
	}
}

func (s *site) writeInventory(m muddle, install bool) {
	var defaults string
	for line := range strings.Lines(s.defaults) {
		key, _, _ := strings.Cut(line, ":")
		if !map[string]bool{"machineConfig": m.noConfigs, "talosconfig": m.noTalosconfig}[key] {
			defaults += line
		}
	}
	s.write(defaults, "nodes", cluster, "_defaults.yaml")
	all := s.Machines()
	for i, machine := range all {
		text := fmt.Sprintf("serial: %s\ninstall: %t\nbmc: {address: %q}\n", machine.Hardware.Serial, install, all[m.bmc[i]].BMC().URL())
		switch m.ip[i] {
		case noIP:
		case staleIP:
			ip := machine.IP.As4()
			ip[2]++
			text += "ip: " + netip.AddrFrom4(ip).String() + "\n"
		default:
			text += "ip: " + all[m.ip[i]].IP.String() + "\n"
		}
		if !m.noRoles {
			text += "labels: {role: " + machine.Role + "}\n"
		}
		s.write(text, "nodes", cluster, machine.Name+".yaml")
	}
}

// settle waits until the machines have finished what they do by themselves.
func (s *site) settle() {
	last := ""
	s.await(400*time.Millisecond, 10*time.Second, func() bool {
		before := last
		last = fmt.Sprint(s.Clusters())
		for _, m := range s.Machines() {
			last += fmt.Sprint(m.Runs(), len(m.Boots()), len(m.Harms()))
		}
		return last == before
	})
}

// await returns when a condition has been true for some time, or at the limit.
func (s *site) await(steady, limit time.Duration, holds func() bool) {
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	begin := time.Now()
	for since := begin; time.Since(begin) < limit; <-poll.C {
		if !holds() {
			since = time.Now()
		} else if time.Since(since) >= steady {
			return
		}
	}
}

func (s *site) path(name ...string) string {
	return filepath.Join(append([]string{filepath.Dir(s.ConfigFile())}, name...)...)
}

func (s *site) read(name ...string) string {
	data, err := os.ReadFile(s.path(name...))
	s.must(err)
	return string(data)
}

// write replaces a file in one step, because a daemon may be reading.
func (s *site) write(text string, name ...string) {
	s.must(errors.Join(os.WriteFile(s.path("draft"), []byte(text), 0o600), os.Rename(s.path("draft"), s.path(name...))))
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
