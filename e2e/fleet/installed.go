package fleet

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// startInstalled gives each machine of a cluster a disk with an installation of its own machine
// config, including the data of etcd, and switches the machine on.
func (f *Fleet) startInstalled(ctx context.Context) error {
	for i, m := range f.machines {
		if m.Spare {
			continue
		}
		config, err := f.machineConfigOf(m)
		if err != nil {
			return err
		}
		parsed, err := configloader.NewFromBytes(config)
		if err != nil {
			return fmt.Errorf("parse the machine config of %s: %w", m.Name, err)
		}
		err = m.Disk.Update(func(s *talosnode.DiskState) {
			*s = talosnode.DiskState{
				Device: m.systemDisk(parsed.Machine().Install().Disk()), Version: f.config.TalosVersion, Schematic: orDefault(m.Schematic, VanillaSchematic),
				Cmdline: "talos.platform=metal", MachineConfig: config, Others: s.Others, Users: s.Users,
				Volume: fmt.Sprintf("57a7e000-0000-4000-8000-%012x", i+1),
			}
			if f.config.Containers {
				s.Device, s.Schematic, s.Cmdline = "", "", ""
			}
			s.Provision(m.devices(), parsed)
			if m.Role == RoleControlPlane {
				s.EtcdMember = uint64(0xe7cd0000 + i)
			}
		})
		if err != nil {
			return fmt.Errorf("write the disk of %s: %w", m.Name, err)
		}
		if err := m.PowerOn(ctx, redfishtest.Boot{}); err != nil {
			return fmt.Errorf("switch on %s: %w", m.Name, err)
		}
	}
	return nil
}

// systemDisk returns the disk that a config names if the machine has it, and otherwise its default.
func (m *Machine) systemDisk(named string) string {
	if slices.ContainsFunc(m.devices(), func(d talosnode.Device) bool { return d.Path == named }) {
		return named
	}
	return orDefault(m.installDisk, "/dev/vda")
}

// machineConfigOf returns the config from Config.Supply, or reads a file that writeMachineConfigs
// wrote.
func (f *Fleet) machineConfigOf(m *Machine) ([]byte, error) {
	if m.supplied != nil {
		return m.supplied, nil
	}
	config, err := os.ReadFile(filepath.Join(f.config.Dir, "configs", m.Cluster, m.Name+".yaml"))
	if err != nil {
		return nil, fmt.Errorf("read the machine config of %s: %w", m.Name, err)
	}
	return config, nil
}

// AwaitReady returns when every machine of the clusters runs Talos and is ready, with its static pods,
// and in Kubernetes too if there is one. It does not wait for a Spare.
func (f *Fleet) AwaitReady(ctx context.Context) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		ready, wanted := 0, 0
		for _, m := range f.machines {
			if !m.Spare {
				wanted++
			}
		}
		for _, c := range f.clusters.Report() {
			for _, n := range c.Nodes {
				if n.Ready && n.InKubernetes && n.StaticPodsReady() {
					ready++
				}
			}
		}
		if ready >= wanted {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the emulated clusters: %d of %d nodes are ready: %w", ready, wanted, ctx.Err())
		case <-tick.C:
		}
	}
}
