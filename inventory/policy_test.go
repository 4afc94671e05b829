package inventory_test

import (
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
)

func TestWindowsOfAClusterAreReadFromItsDefaults(t *testing.T) {
	known := clean(t, map[string]string{
		"k8s-prod/_defaults.yaml": "upgrade:\n  windows:\n    - {cron: \"0 22 * * *\", duration: 4h, timeZone: Europe/Berlin}\n",
		"k8s-prod/node-01.yaml":   "serial: A1\n",
		"other/node-01.yaml":      "serial: B1\n",
	})
	noon := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	if open, opens := known.Policy("k8s-prod").Windows.At(noon); open || !opens.Equal(noon.Add(9*time.Hour)) {
		t.Errorf("the windows of k8s-prod are open: %t, and open at %s", open, opens)
	}
	if open, _ := known.Policy("other").Windows.At(noon); !open {
		t.Error("a cluster without windows is closed")
	}
}

func TestMistakesInAnUpgradePolicyAreToldAtTheirPlace(t *testing.T) {
	for _, test := range []struct{ text, place, words string }{
		{"upgrade:\n  windows:\n    - cron: 22:00\n      duration: 4h\n", "_defaults.yaml:3:13", "upgrade.windows[0].cron: \"22:00\""},
		{"upgrade: {windows: [{cron: 0 22 * * *, duration: 4h, zone: UTC}]}\n", "_defaults.yaml:1:54", "unknown key upgrade.windows[0].zone"},
		{"upgrade: {windows: [{cron: 0 22 * * *}]}\n", "_defaults.yaml:1:10", "upgrade.windows[0] has no duration"},
		{"upgrade: {windows: 0 22 * * *}\n", "_defaults.yaml:1:20", "upgrade.windows must be a list"},
	} {
		_, findings := load(t, tree(t, map[string]string{"k/_defaults.yaml": test.text, "k/node-01.yaml": "serial: A1\n"}))
		told := make([]string, 0, len(findings))
		for _, f := range findings {
			told = append(told, f.String())
		}
		if all := strings.Join(told, "\n"); !strings.Contains(all, test.place) || !strings.Contains(all, test.words) {
			t.Errorf("%q: want %s and %q in\n%s", test.text, test.place, test.words, all)
		}
	}
}

func TestTheNodesOfAClusterHaveOneUpgradePolicy(t *testing.T) {
	_, findings := load(t, tree(t, map[string]string{
		"k/_defaults.yaml": "upgrade: {windows: [{cron: 0 22 * * *, duration: 4h}]}\n",
		"k/node-01.yaml":   "serial: A1\n",
		"k/node-02.yaml":   "serial: A2\nupgrade: {windows: [{cron: 0 3 * * *, duration: 4h}]}\n",
	}))
	if len(findings) != 1 || findings[0].Rule != inventory.RulePolicyDiffers || findings[0].File != "k/node-02.yaml" || findings[0].Line != 2 {
		t.Errorf("found %v", findings)
	}
}
