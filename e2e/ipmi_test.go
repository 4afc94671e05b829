package e2e_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu"
)

// addBehindIPMI creates a machine that is off, with an ipmi_sim as its BMC and an inventory file.
func (s *site) addBehindIPMI(config qemu.Config, nodeYAML string) {
	s.t.Helper()
	machine, ctx := s.newBoard(&config), context.WithoutCancel(s.t.Context())
	device := ipmisim.None // the simulator calls one function at a time
	var sim *ipmisim.BMC
	err := s.network.Do(func() (err error) {
		sim, err = ipmisim.Start(s.t.Context(), ipmisim.Config{
			Address: fmt.Sprintf("10.90.0.1:%d", 6230+len(s.servers)), Username: "provisioner", Password: bmcPassword,
			Serial: config.Serial, BoardSerial: config.BoardSerial, ChassisSerial: config.ChassisSerial, UUID: config.UUID, Maker: config.Manufacturer, Model: config.Product,
			Powered: machine.Powered, Boot: func() string { return device },
			SetBoot: func(next string) error {
				device = next
				return nil
			},
			SetPower: func(on bool) error {
				if !on {
					return machine.PowerOff(ctx)
				}
				var boot redfishtest.Boot
				if device == ipmisim.PXE { // the BIOS uses the flags up
					boot.Target, device = "Pxe", ipmisim.None
				}
				return machine.PowerOn(ctx, boot)
			},
		})
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(sim.Close)
	s.servers[config.Name] = server{Machine: machine}
	s.write("nodes/metal/"+config.Name+".yaml", nodeYAML+fmt.Sprintf("bmc: {address: '%s', username: provisioner, passwordFile: %s/bmc-password}\n", sim.URL(), s.dir))
}

// The inventory has only the serial that both boards share, and IPMI tells no MAC. So the board serial of
// the FRU must lead each machine to its script.
func TestBoardsOfOneChassisBehindIPMIGetTheirOwnScripts(t *testing.T) {
	t.Parallel()
	needs.Program(t, ipmisim.Name, ipmisim.Folder())
	s := newSite(t)
	for i, firmware := range []qemu.Firmware{qemu.UEFI, qemu.BIOS} {
		config := board(fmt.Sprintf("node-0%d", i+1), i+1, firmware)
		s.addBehindIPMI(config, fmt.Sprintf("serial: %s\nip: 10.90.0.1%d\ngateway: 10.90.0.1\ninstall: true\n", config.Serial, i+1))
	}
	last, status := s.start().finish()
	for i, name := range []string{"node-01", "node-02"} {
		machine, want := s.servers[name], fmt.Sprintf("ip=10.90.0.1%d::10.90.0.1:255.255.255.0:%s:", i+1, name)
		if e := last[name]; status != 0 || e.State != "Maintenance" {
			t.Errorf("exit status %d, %s ended %s: %s %s", status, name, e.State, e.Message, e.Error)
		}
		if boots := machine.Boots(); len(boots) != 1 || !strings.Contains(machine.SerialLog(), want) {
			t.Errorf("%s booted %+v, and its kernel was not started with %q", name, boots, want)
		}
	}
}
