package cli_test

import (
	"encoding/json"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/programs"
)

func TestConsoleSaysWhatOpensItAndWhatIsSwitchedOff(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Profile: redfishtest.HPE()})
	at, err := url.Parse(f.Machines()[0].BMC().URL())
	if err != nil {
		t.Fatal(err)
	}
	provision(t, "console", "node-01", "--cluster", "demo", "--config", f.ConfigFile()).says(t, exitDone,
		"node-01: serial console, via SSH\n  ssh -p 22 provisioner@"+at.Hostname()+"\n  log in, then type: vsp\n  to exit: Esc (\n",
		"node-01: serial console, via IPMI (DISABLED on the BMC)\n  ipmitool -I lanplus -H "+at.Hostname()+" -p 623 -U provisioner -a sol activate\n",
		`  to enable it: curl --cacert `, `-d '{"IPMI":{"ProtocolEnabled":true}}' `+at.String()+"/redfish/v1/Managers/1/NetworkProtocol\n",
		"node-01: graphical console, in a browser\n  "+at.String()+"/\n", "add console=ttyS0 to the kernelArgs of node-01")
	noSessions(t, f)
	untouched(t, f.Machines()...)
}

func TestConsolesForPrograms(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2, Profile: redfishtest.OpenBMC()})
	r := provision(t, "console", "node-[01-02]", "--cluster", "demo", "--config", f.ConfigFile(), "-o", "json")
	var got []struct {
		Node     string
		Consoles []struct {
			Via, Command, Link string
			Enabled            bool
		}
	}
	if err := json.Unmarshal([]byte(r.out), &got); err != nil || len(got) != 2 || len(got[1].Consoles) != 3 {
		t.Fatalf("%v in %s", err, r.out)
	}
	ssh, screen := got[1].Consoles[0], got[1].Consoles[2]
	if got[1].Node != "node-02" || ssh.Via != "SSH" || !ssh.Enabled || !strings.HasPrefix(ssh.Command, "ssh -p 2200 provisioner@127.") || ssh.Link != "" {
		t.Errorf("the first console is %+v", ssh)
	}
	if screen.Via != "KVMIP" || screen.Command != "" || !strings.HasPrefix(screen.Link, "https://") {
		t.Errorf("the last console is %+v", screen)
	}
}

// A script takes the place of ssh. It prints its arguments and the line that it reads.
func TestOpenHandsTheTerminalToSSH(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Profile: redfishtest.OpenBMC()})
	dir := t.TempDir()
	if err := programs.WriteScript(filepath.Join(dir, "ssh"), "#!/bin/sh\necho called with \"$@\"\nread line; echo typed \"$line\"\n"); err != nil {
		t.Fatal(err)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), program, "console", "node-01", "--cluster", "demo", "--config", f.ConfigFile(), "--open")
	c.Env = append(os.Environ(), asProvision+"=1", "PATH="+dir+":"+os.Getenv("PATH"))
	c.Stdin = strings.NewReader("reboot\n")
	out, err := c.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "called with -p 2200 provisioner@127.") || !strings.Contains(string(out), "typed reboot") {
		t.Errorf("%v: %s", err, out)
	}
	noSessions(t, f)
}
