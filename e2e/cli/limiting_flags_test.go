package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
)

func TestI16ListsOfNodesAddUp(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		args []string
		want []int
	}{
		"excluded": {[]string{"--exclude", "node-01", "--exclude", "node-02"}, []int{0, 0, 1}},
		"named":    {[]string{"--node", "node-01", "--node", "node-03"}, []int{1, 0, 1}},
		"labelled": {[]string{"-l", "rack!=a", "-l", "rack!=b"}, []int{0, 0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{Nodes: 3})
			edit(t, f, "nodes/demo/node-01.yaml", "install:", "labels: {rack: a}\ninstall:")
			edit(t, f, "nodes/demo/node-02.yaml", "install:", "labels: {rack: b}\ninstall:")
			provision(t, append(tt.args, "--config", f.ConfigFile(), "--cluster", "demo", "--yes")...).says(t, exitDone)
			if diff := cmp.Diff(tt.want, powerOns(f)); diff != "" {
				t.Errorf("power-ons (-want +got):\n%s", diff)
			}
		})
	}
}

func TestI16AnEmptyOrContradictedLimitIsAnError(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	for line, says := range map[string]string{
		"bmc|power|on|--yes|--node|":   "empty",
		"bmc|power|on|-l| |--yes":      "empty",
		"--yes|--node|node-01|--node|": "empty",
		"--yes|--exclude|,":            "empty",
		"plan|--reinstall|":            "empty",
		"upgrade|--canary|":            "empty",
		"release|":                     "empty",
		"hold||--reason|x":             "empty",
		"inventory|discover|--bmc|127.0.0.1:1|--bmc|127.0.0.1:2": "only once",
		"--yes|--cluster|other":                                  `"other"`,
		"--yes|--until|maintenance|--until|ready":                `"maintenance"`,
	} {
		provision(t, append(strings.Split(line, "|"), "--config", f.ConfigFile(), "--cluster", "demo")...).says(t, exitUsage, says)
	}
	untouched(t, f.Machines()...)
}

func TestI16AFailedRunProposesItselfWithItsLimits(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	writeFile(t, filepath.Join(folderOf(f), "bmc-password"), "wrong")
	limits := "--cluster demo --node node-02 --until maintenance --config " + f.ConfigFile()
	provision(t, strings.Fields("install --yes "+limits)...).says(t, exitFailed, "retry: provision install "+limits+"\n")
}
