package fleet

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/ipmisim"
)

const ipmiPort = 6230

var ipmiTargets = map[string]string{ipmisim.None: "None", ipmisim.PXE: "Pxe", ipmisim.Disk: "Hdd"}

// startIPMI puts an ipmi_sim in front of the machine. The Redfish service does not listen. It only
// keeps the boot override, which the firmware uses up as on every other machine.
func (m *Machine) startIPMI(ctx context.Context) (err error) {
	h := m.Hardware
	m.ipmi, err = ipmisim.Start(ctx, ipmisim.Config{
		Address: netip.AddrPortFrom(m.bmcIP, ipmiPort).String(), Username: bmcUsername, Password: m.Password, Console: m.Console,
		Serial: h.Serial, BoardSerial: h.BoardSerial, ChassisSerial: h.ChassisSerial, UUID: h.UUID, Maker: "Supermicro", Model: h.Model,
		Powered: m.Powered, SetBoot: m.setBootDevice, Boot: m.bootDevice,
		ShutDown: func() error { return m.PowerOff(ctx) },
		SetPower: func(on bool) error {
			switch {
			case !on:
				return m.PowerOff(ctx)
			case m.Powered():
				return nil
			}
			return m.PowerOn(ctx, m.bmc.WarmReset())
		},
	})
	if err != nil {
		return fmt.Errorf("start the BMC of %s: %w", m.Name, err)
	}
	return nil
}

func (m *Machine) setBootDevice(device string) error {
	if m.Has(LyingOverride) {
		return nil
	}
	o := redfishtest.Override{Target: ipmiTargets[device], Enabled: "Once", Mode: m.bmc.Override().Mode}
	if device == ipmisim.None {
		o.Enabled = "Disabled"
	}
	m.bmc.SetOverride(o)
	m.ledger.override(o)
	return nil
}

func (m *Machine) bootDevice() string {
	o := m.bmc.Override()
	for device, target := range ipmiTargets {
		if o.Target == target && o.Enabled != "Disabled" {
			return device
		}
	}
	return ipmisim.None
}

// IPMILog returns what the machine's ipmi_sim has printed.
func (m *Machine) IPMILog() string { return m.ipmi.Log() }
