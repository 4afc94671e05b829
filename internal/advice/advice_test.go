package advice_test

import (
	"testing"

	"github.com/talos-provision/provision/internal/advice"
)

func TestACommandPutsItsNamesWhereItsVerbTakesThem(t *testing.T) {
	t.Parallel()
	for want, command := range map[string]advice.Command{
		"provision resume --cluster prod":                            advice.Resume.Of("prod").WithValue("--exclude", ""),
		"provision cluster rotate prod --revert":                     advice.Rotate.Of("prod").With("--revert"),
		"provision release 'node-[01-03]' --cluster prod":            advice.Release.Of("prod", "node-01", "node-02", "node-03"),
		"provision install --cluster prod --node 'node-[01-06]'":     advice.Install.Of("prod", "node-[01-06]"),
		"provision hold n1 --cluster prod --reason 'it'\\''s noisy'": advice.Hold.Of("prod", "n1").WithValue("--reason", "it's noisy"),
	} {
		if got := command.String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAHintNamesItsSubjectOrShowsPlaceholders(t *testing.T) {
	t.Parallel()
	hint := advice.Format("%s, %s", advice.Release.OnNode(), advice.TalosctlDirect("reboot"))
	for subject, want := range map[advice.Subject]string{
		{Cluster: "prod", Node: "n1", Host: "10.0.0.1"}: "`provision release n1 --cluster prod`, `talosctl reboot --endpoints 10.0.0.1 --nodes 10.0.0.1`",
		{}: "`provision release NODE --cluster NAME`, `talosctl reboot --endpoints HOST --nodes HOST`",
		{Cluster: "prod", Node: "n1", Host: "a;b"}: "`provision release n1 --cluster prod`, `talosctl reboot --endpoints 'a;b' --nodes 'a;b'`",
	} {
		if got := hint.For(subject); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAddingAFlagLeavesTheOriginalCommandAlone(t *testing.T) {
	t.Parallel()
	base := advice.Command{Verb: advice.Resume, Cluster: "prod", Flags: make([]string, 0, 4)}
	first := base.With("--no-snapshot")
	_ = base.With("--dry-run")
	if first.Flags[0] != "--no-snapshot" {
		t.Errorf("got %v", first.Flags)
	}
}
