package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

// stepLine finds the command of a step in a condition.
var stepLine = regexp.MustCompile(`(?m)^ +(?:(?:next|then|later): )?(provision .*)$`)

// printedCommands returns the arguments of each command of provision that a text quotes, or has as a step.
func printedCommands(text string) (commands [][]string) {
	text = stepLine.ReplaceAllString(text, "`$1`")
	for _, match := range regexp.MustCompile("`provision ([^`]+)`").FindAllStringSubmatch(strings.Join(strings.Fields(text), " "), -1) {
		commands = append(commands, strings.Fields(strings.ReplaceAll(match[1], "'", "")))
	}
	return commands
}

func TestI22InstallBootstrapsNoEmptyEtcdAfterAnAbandonedRestore(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		loseState bool
		remedy    int // among the printed commands
	}{
		"and names the restore":        {remedy: 0},
		"and names the flag":           {remedy: 1},
		"also after the state is lost": {loseState: true, remedy: 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
			p, resume := s.pauseAfterWipe()
			_ = p.cmd.Process.Kill() // end reports a process that goes on
			p.end()
			resume()
			s.awaitEmpty(threePlanes...)
			s.provision("install", "--cluster", "prod", "--yes", "--accept-data-loss").says(t, exitRefused, "provision cluster restore prod")
			s.restore("--abandon").says(t, exitDone)
			if tt.loseState {
				if err := os.Remove(filepath.Join(folderOf(s.Fleet), "state", "state.db")); err != nil {
					t.Fatal(err)
				}
			}

			s.provision("install", "--cluster", "prod", "--yes").says(t, exitRefused)
			plan := s.provision("install", "--cluster", "prod", "--dry-run")
			_, belowCondition, _ := strings.Cut(plan.out, "IDENTIFIED BY")
			remedies := printedCommands(belowCondition)
			if plan.status != exitRefused || len(remedies) != 2 || s.report().Bootstraps != 0 {
				t.Fatalf("after %d bootstraps, the plan is %+v", s.report().Bootstraps, plan)
			}
			if tt.remedy == 0 {
				s.provision(append(remedies[0], "--identity", s.key, "--yes")...).says(t, exitDone)
				s.isRestored("backed up", 1, threePlanes...)
				return
			}
			s.provision(remedies[1]...).says(t, exitRefused, "--yes")
			s.provision(append(remedies[1], "--yes")...).says(t, exitDone, "EMPTY etcd")
			if c := s.report(); c.Bootstraps != 1 || c.Splits != 0 || len(c.Members) != 3 {
				t.Errorf("the cluster is %+v", c)
			}
		})
	}
}
