package cli_test

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/setup/doctor"
	"github.com/talos-provision/provision/pxe/dhcp"
)

// The range contains the DNS server, a node, a second address of this host, and a BMC.
func TestARangeThatHoldsAddressesOfSomebodyIsWarnedOfOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "provision.yaml")
	if err := os.MkdirAll(filepath.Join(dir, "nodes", "harbour"), 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "nodes", "harbour", "silo-1.yaml"), "serial: S1\nip: 127.2.0.51\nnetmask: 255.255.255.0\nbmc:\n  address: 127.2.0.53\n  username: admin\n  passwordEnv: BMC_PASSWORD\n")
	config := "inventory: " + dir + "/nodes\nstate: " + dir + "\nipxeDir: " + dir + "\nassets: {factory: 'http://127.0.0.1:9'}\nnetwork: {interface: lo, address: 127.2.0.52}\n" +
		"dhcp:\n  subnets:\n  - {cidr: 127.2.0.0/24, range: 127.2.0.50-127.2.0.60, gateway: 127.2.0.1, dns: [127.2.0.50]}\n"
	writeFile(t, file, config)

	const whose = "127.2.0.50 (a DNS server), 127.2.0.51 (harbour/silo-1), 127.2.0.52 (this host), 127.2.0.53 (the BMC of harbour/silo-1)"
	validated := provision(t, "inventory", "validate", "--config", file)
	if validated.status != exitDone || strings.Count(validated.out, "DHCP range") != 1 || !strings.Contains(validated.out, file+": warning: ") ||
		!strings.Contains(validated.out, whose) || !strings.Contains(validated.out, "use a free part as the range: 127.2.0.54-127.2.0.60") {
		t.Errorf("validate: status %d:\n%s", validated.status, validated.out)
	}
	var told []doctor.Finding
	for _, f := range report(t, provision(t, "doctor", "--config", file, "-o", "json"))["range"] {
		if f.Result == doctor.Warn {
			told = append(told, f)
		}
	}
	if len(told) != 1 || !strings.Contains(told[0].Message, whose) || !strings.Contains(told[0].Hint, "127.2.0.54-127.2.0.60") {
		t.Errorf("doctor: %+v", told)
	}

	writeFile(t, file, strings.Replace(config, "127.2.0.50-", "127.2.0.54-", 1))
	if r := provision(t, "inventory", "validate", "--strict", "--config", file); strings.Contains(r.out, "DHCP range") {
		t.Errorf("the program warns of the range that it proposed:\n%s", r.out)
	}
}

func TestTheDoctorSaysWhetherARangeHasRoomForTheNodes(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		leased int // of four addresses
		mac    string
		want   doctor.Result
		says   string
	}{
		"full":                             {4, "", doctor.Warn, "0 of 4 addresses are free, and 2 nodes"},
		"too small":                        {3, "", doctor.Warn, "1 of 4 addresses are free, and 2 nodes"},
		"room for both":                    {2, "", doctor.OK, "2 of 4 addresses are free"},
		"both have addresses of their own": {3, "52:54:00:00:01:0", doctor.OK, "1 of 4 addresses are free"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := os.MkdirAll(filepath.Join(dir, "nodes", "harbour"), 0o700); err != nil {
				t.Fatal(err)
			}
			for _, n := range []string{"1", "2"} {
				text := "serial: S" + n + "\nip: 10.40.0.1" + n + "\nnetmask: 255.255.255.0\ninstall: true\nbmc:\n  address: 127.0.0.1:9\n  username: admin\n  passwordEnv: BMC_PASSWORD\n"
				if tc.mac != "" {
					text += "mac: " + tc.mac + n + "\n"
				}
				writeFile(t, filepath.Join(dir, "nodes", "harbour", "silo-"+n+".yaml"), text)
			}
			file := filepath.Join(dir, "provision.yaml")
			writeFile(t, file, "inventory: "+dir+"/nodes\nstate: "+dir+"\nipxeDir: "+dir+"\nassets: {factory: 'http://127.0.0.1:9'}\nnetwork: {interface: lo}\n"+
				"dhcp:\n  subnets:\n  - {cidr: 10.40.0.0/24, range: 10.40.0.50-10.40.0.53}\n")
			var leases []dhcp.LeaseRecord
			for i := range tc.leased {
				leases = append(leases, dhcp.LeaseRecord{
					MAC: "52:54:00:00:00:0" + string(rune('0'+i)), IP: netip.AddrFrom4([4]byte{10, 40, 0, byte(50 + i)}), Expires: time.Now().Add(time.Hour),
				})
			}
			if err := dhcp.SeedLeaseFile(filepath.Join(dir, "leases"), leases); err != nil {
				t.Fatal(err)
			}
			before := textOf(t, filepath.Join(dir, "leases"))
			found := report(t, provision(t, "doctor", "--config", file, "-o", "json"))["range"]
			if len(found) != 1 || found[0].Result != tc.want || !strings.HasPrefix(found[0].Message, tc.says) || found[0].Subject != "10.40.0.50-10.40.0.53" {
				text, _ := json.Marshal(found)
				t.Errorf("found %s, want %s: %s", text, tc.want, tc.says)
			}
			if diff := cmp.Diff(before, textOf(t, filepath.Join(dir, "leases"))); diff != "" {
				t.Errorf("the lease file was changed:\n%s", diff)
			}
		})
	}
}
