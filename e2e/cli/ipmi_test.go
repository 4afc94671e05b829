package cli_test

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/needs"
)

// byIPMI gives every machine of a fleet an ipmi_sim.
func byIPMI(t *testing.T, adjust ...func(*fleet.Machine)) func(*fleet.Machine) {
	t.Helper()
	needs.Program(t, ipmisim.Name, ipmisim.Folder())
	return func(m *fleet.Machine) {
		m.IPMI = true
		for _, f := range adjust {
			f(m)
		}
	}
}

func TestBoardsOfOneChassisAreInstalledByIPMI(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, TimeScale: 0.01, Adjust: byIPMI(t)})
	r, last := installDemo(t, f)
	r.says(t, exitDone)
	for _, m := range f.Machines() {
		if boots := m.Boots(); last[m.Name].State != "Maintenance" || len(boots) != 1 || !strings.Contains(boots[0].Cmdline, m.IP.String()+":") {
			t.Errorf("%s ended %+v after %+v", m.Name, last[m.Name], boots)
		}
	}
}

func TestTheCommandsForBMCsSpeakIPMI(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: byIPMI(t, func(m *fleet.Machine) { m.Mute = true })})
	m := f.Machines()[0]
	provision(t, onFleet(f, "node-01", "info")...).says(t, exitDone, m.Hardware.BoardSerial, m.Hardware.UUID, "FRU 0")
	provision(t, "console", "node-01", "--config", f.ConfigFile(), "--cluster", "demo").says(t, exitDone, "ipmitool -I lanplus", "-p 6230 -U provisioner")
	if found := report(t, provision(t, "doctor", "--config", f.ConfigFile(), "-o", "json"))["bmc"]; len(found) != 1 || !strings.Contains(found[0].Message, "can be reached") {
		t.Errorf("the doctor found %+v", found)
	}
	provision(t, onFleet(f, "node-01", "boot", "pxe", "--yes")...).says(t, exitDone, "Pxe Once UEFI")
	if o := m.BMC().Override(); o.Target != "Pxe" || m.Powered() {
		t.Errorf("the override is %+v; powered: %t", o, m.Powered())
	}
	provision(t, onFleet(f, "node-01", "boot", "clear", "--yes")...).says(t, exitDone)
	provision(t, onFleet(f, "node-01", "power", "on", "--yes")...).says(t, exitDone)
	if o := m.BMC().Override(); o.Enabled != "Disabled" || !m.Powered() {
		t.Errorf("the override is %+v; powered: %t", o, m.Powered())
	}
}

func TestDiscoverAsksByIPMIOnlyWhereItIsTold(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, Adjust: byIPMI(t)})
	file := filepath.Join(folderOf(f), "nodes/demo/node-02.yaml")
	_, address, _ := strings.Cut(textOf(t, file), "ipmi://")
	second := netip.MustParseAddrPort(strings.Fields(address)[0])
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	args := []string{"inventory", "discover", "--config", f.ConfigFile(), "--cluster", "demo", "--port", "6230", "--write", "--bmc"}
	network := netip.PrefixFrom(second.Addr(), 30).String()
	provision(t, slices.Concat(args, []string{network})...).says(t, exitFailed)
	provision(t, slices.Concat(args, []string{"ipmi://" + network})...).says(t, exitDone, "new nodes: 1")
	// The GUID is not written as the uuid, because it may not be the host's.
	if text := textOf(t, file); !strings.Contains(text, "ipmi://"+second.String()) || !strings.Contains(text, f.Machines()[1].Hardware.BoardSerial) || strings.Contains(text, "uuid") {
		t.Errorf("it wrote:\n%s", text)
	}
}

func TestThePrivilegeLevelReachesTheBMC(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, TimeScale: 0.01, Adjust: byIPMI(t)})
	file := filepath.Join(folderOf(f), "nodes/demo/node-01.yaml")
	address := regexp.MustCompile(`ipmi://[\d.:]+`).FindString(textOf(t, file))
	edit(t, f, "nodes/_defaults.yaml", "bmc:\n", "bmc:\n  ipmiPrivilege: administrator\n")
	r, _ := installDemo(t, f)
	r.says(t, exitDone)
	provision(t, onFleet(f, "node-01", "info")...).says(t, exitDone)
	console := []string{"console", "node-01", "--config", f.ConfigFile(), "--cluster", "demo"}
	provision(t, console...).says(t, exitDone, "-L ADMINISTRATOR")
	discover := []string{"inventory", "discover", "--config", f.ConfigFile(), "--cluster", "demo", "--bmc", address}
	provision(t, discover...).says(t, exitDone)
	adHoc := []string{"bmc", "info", "--address", address, "--username", "provisioner", "--password-file", filepath.Join(folderOf(f), "bmc-password"), "--ipmi-privilege"}
	provision(t, append(adHoc, "administrator")...).says(t, exitDone)
	provision(t, append(adHoc, "root")...).says(t, exitUsage, "--ipmi-privilege")
	if log := f.Machines()[0].IPMILog(); !strings.Contains(log, "max priv 4") || strings.Contains(log, "max priv 3") {
		t.Errorf("not every session had level 4: %q", regexp.MustCompile(`max priv .`).FindAllString(log, -1))
	}

	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	provision(t, slices.Concat(discover, []string{"--ipmi-privilege", "operator", "--write"})...).says(t, exitDone)
	provision(t, console...).says(t, exitDone, "-L OPERATOR") // the new file overrides the defaults
}

func TestAFailedBootShowsTheLastLinesOfTheConsole(t *testing.T) {
	t.Parallel()
	port, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = port.Close() }()
	f := startFleet(t, fleet.Config{Nodes: 1, Attempts: 1, Adjust: byIPMI(t, func(m *fleet.Machine) { m.Mute, m.Console = true, port.Addr().String() })})
	go func() {
		if line, err := port.Accept(); err == nil {
			for !f.Machines()[0].Powered() && t.Context().Err() == nil { // the simulator connects before anybody listens
				time.Sleep(5 * time.Millisecond)
			}
			_, _ = fmt.Fprint(line, "Command line: talos.config=http://192.0.2.1/config/hunter2 quiet\r\n\x1b[1mPXE-E61: Media test failure\x1b[0m\r\n")
			<-t.Context().Done()
			_ = line.Close()
		}
	}()
	edit(t, f, "provision.yaml", "bootTimeout: 2m", "bootTimeout: 2s")
	r, _ := installDemo(t, f)
	r.says(t, exitFailed)
	described := provision(t, "describe", "node-01", "--config", f.ConfigFile())
	if want := "\n  Command line: talos.config=[redacted] quiet\n  PXE-E61: Media test failure\n"; !strings.Contains(described.out, want) {
		t.Errorf("no %q in:\n%s%s", want, described.out, described.err)
	}
}

func TestAHangingNodeIsRescuedByIPMI(t *testing.T) {
	t.Parallel()
	s := faulty(t, byIPMI(t, func(m *fleet.Machine) { m.Faults.UpgradeHangs = true }))
	r, _ := s.run("--single-node", "--exclude", "node-01", "--reboot-timeout", "5s", "--bmc-rescue")
	r.says(t, exitDone)
	if got := s.running()["node-02"]; got != after || !slices.Equal(s.harmed(), []string{"node-02"}) {
		t.Errorf("it runs %s, and the power of %v was cut", got, s.harmed())
	}
}

func TestARemovedNodeIsSwitchedOffByIPMI(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: oneAndOne, Adjust: byIPMI(t)})
	s.remove("node-02", "--yes").says(t, exitDone, "node-02 has left prod")
	if s.machine("node-02").Powered() || !s.machine("node-01").Powered() {
		t.Error("node-02 alone must be off")
	}
}
