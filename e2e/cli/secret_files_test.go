package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
)

// A person with any account on the host must not get control of the fleet with it.
func TestFilesOfSecretsThatEverybodyMayUseAreToldWithWhatMendsThem(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	dir := filepath.Dir(f.ConfigFile())
	token, password := filepath.Join(dir, "admin's token"), filepath.Join(dir, "bmc-password")
	writeFile(t, token, "0123456789abcdef0123456789abcdef\n")
	edit(t, f, "provision.yaml", "talos:\n", fmt.Sprintf("admin: {tokenFile: %q}\ntalos:\n", token))
	plan := func() result { return provision(t, "plan", "--config", f.ConfigFile(), "--cluster", "demo") }
	findings := func() []doctor.Finding {
		return report(t, provision(t, "doctor", "--config", f.ConfigFile(), "-o", "json"))["secrets"]
	}
	for mode, may := range map[os.FileMode]string{0o600: "", 0o640: "", 0o644: "read", 0o602: "change", 0o666: "read and change"} {
		for _, file := range []string{token, password} {
			if err := os.Chmod(file, mode); err != nil {
				t.Fatal(err)
			}
		}
		r, found := plan(), findings()
		if may == "" {
			if !strings.Contains(r.err, "checking the BMCs") || len(r.warnings()) > 0 || len(found) > 0 {
				t.Errorf("mode %o: %s%+v, want nothing", mode, r.err, found)
			}
			continue
		}
		if len(found) != 2 || strings.Count(r.err, "level=WARN") != 2 {
			t.Fatalf("mode %o: %s%+v, want two warnings of each", mode, r.err, found)
		}
		for i, file := range []string{token, password} {
			says := fmt.Sprintf("every user on this host can %s this secret file: its mode is %04o", may, mode)
			if found[i].Subject != file || found[i].Result != doctor.Warn || found[i].Message != says {
				t.Errorf("the doctor says %+v, want %q of %s", found[i], says, file)
			}
			if !strings.Contains(r.err, says+": run `chmod o-rwx ") || !strings.Contains(r.err, file) {
				t.Errorf("the plan warns by %q, want %q of %s", r.err, says, file)
			}
			if out, err := exec.CommandContext(t.Context(), "sh", "-c", found[i].Hint).CombinedOutput(); err != nil {
				t.Errorf("%s: %v: %s", found[i].Hint, err, out)
			}
		}
		if r, found := plan(), findings(); strings.Contains(r.err, "WARN") || len(found) > 0 {
			t.Errorf("after the suggested command: %s%+v", r.err, found)
		}
	}
}
