package approval

import (
	"fmt"
	"slices"
	"testing"
)

func TestI18AStepIsAuthorizedOnlyWithinThePlanAndWhileItIsAllowed(t *testing.T) {
	for _, text := range misjudged() {
		t.Error(text)
	}
}

// It replaces the table, so it must not run in parallel.
func TestTheCasesNoticeTheLackOfEachRule(t *testing.T) {
	all := rules
	defer func() { rules = all }()
	for i, r := range all {
		if rules = slices.Delete(slices.Clone(all), i, i+1); misjudged() == nil {
			t.Errorf("no case fails without rule %d (%s)", i+1, r.code)
		}
	}
}

// misjudged returns the cases that Authorize gets wrong.
func misjudged() (wrong []string) {
	disk, unread := Disk{Serial: "S1", Path: "/dev/vda"}, []Loss{{Unread: true}}
	for name, c := range map[string]struct {
		change func(*Plan, *Step, *Now)
		want   Code
	}{
		"as approved":            {func(*Plan, *Step, *Now) {}, ""},
		"renamed node":           {func(_ *Plan, s *Step, _ *Now) { s.Node = "b" }, ""},
		"machine without an ID":  {func(_ *Plan, s *Step, _ *Now) { s.ID = "" }, ""},
		"renamed disk":           {func(_ *Plan, s *Step, _ *Now) { s.Losses[0].Disk.Path = "/dev/vdb" }, ""},
		"accepted closed window": {func(p *Plan, _ *Step, n *Now) { p.Accepted, n.Closed = []Risk{OutsideWindow}, "in June" }, ""},
		"flag outlasts a commit": {func(p *Plan, _ *Step, n *Now) { p.Accepted, n.Granted = []Risk{SingleNode}, nil }, ""},
		"another machine":        {func(p *Plan, s *Step, _ *Now) { *s = Step{Node: "a", ID: "m2", Target: p.Target} }, CodeUnapproved},
		"another change":         {func(_ *Plan, s *Step, _ *Now) { s.Changes = []Change{Reinstall, Reboot} }, CodeUnapproved},
		"another version":        {func(_ *Plan, s *Step, _ *Now) { s.Target = "v2" }, CodeUnapproved},
		"another schematic":      {func(_ *Plan, s *Step, _ *Now) { s.MachineTarget = "y" }, CodeUnapproved},
		"another disk":           {func(_ *Plan, s *Step, _ *Now) { s.Losses[0].Disk.Serial = "S2" }, CodeUnapproved},
		"another volume":         {func(_ *Plan, s *Step, _ *Now) { s.Losses[0].Volumes = []string{"ceph"} }, CodeUnapproved},
		"the whole disk":         {func(_ *Plan, s *Step, _ *Now) { s.Losses[0].Whole = true }, CodeUnapproved},
		"unread disk":            {func(p *Plan, _ *Step, _ *Now) { p.Machines[0].Losses = unread }, ""},
		"survivor of the wipe":   {func(p *Plan, s *Step, _ *Now) { p.Machines[0].Losses, s.Losses[0].Survivor = unread, true }, CodeUnapproved},
		"part of a whole disk":   {func(p *Plan, _ *Step, _ *Now) { p.Machines[0].Losses = []Loss{{Disk: disk, Whole: true}} }, ""},
		"granted since":          {func(p *Plan, _ *Step, _ *Now) { p.Granted = nil }, CodeUnapproved},
		"revoked since":          {func(_ *Plan, _ *Step, n *Now) { n.Granted = nil }, CodeRevoked},
		"withdrawn":              {func(_ *Plan, _ *Step, n *Now) { n.Withdrawn = "reverted" }, CodeWithdrawn},
		"excluded":               {func(_ *Plan, _ *Step, n *Now) { n.Excluded = true }, CodeExcluded},
		"closed window":          {func(_ *Plan, _ *Step, n *Now) { n.Closed = "in June" }, CodeClosed},
		"unhealthy":              {func(_ *Plan, _ *Step, n *Now) { n.Unhealthy = []string{"c is dead"} }, CodeUnhealthy},
		"failed check":           {func(_ *Plan, _ *Step, n *Now) { n.FailedChecks = []string{"ceph"} }, CodeCheck},
	} {
		plan := Plan{Target: "v1", Granted: []Risk{SingleNode}, Machines: []Machine{
			{Node: "a", ID: "m1", Changes: []Change{Reinstall}, Target: "x", Losses: []Loss{{Disk: disk, Volumes: []string{"data"}}}},
		}}
		step := Step{
			Node: "a", ID: "m1", Changes: []Change{Reinstall}, Target: "v1", MachineTarget: "x", Risks: []Risk{SingleNode},
			Losses: []Loss{{Disk: disk, Volumes: []string{"data"}}},
		}
		now := Now{Granted: []Risk{SingleNode}}
		c.change(&plan, &step, &now)
		var got Code
		if refusal := Authorize(plan, step, now); refusal != nil {
			got = refusal.Code
		}
		if got != c.want {
			wrong = append(wrong, fmt.Sprintf("%s: the code is %q, want %q", name, got, c.want))
		}
	}
	return wrong
}

func TestI18ALaterPlanMayDoLessThanTheConfirmedOneAndNeverMore(t *testing.T) {
	live, staged := Machine{Node: "a", Changes: []Change{"config"}, Target: "x"}, Machine{Node: "a", Changes: []Change{"config", Reboot}, Target: "x"}
	other := Machine{Node: "b", Changes: []Change{"config"}, Target: "x"}
	for name, c := range map[string]struct {
		confirmed, later []Machine
		allowed          bool
	}{
		"fewer nodes":      {[]Machine{live, other}, []Machine{other}, true},
		"no reboot":        {[]Machine{staged}, []Machine{live}, true},
		"one more node":    {[]Machine{live}, []Machine{live, other}, false},
		"a reboot as well": {[]Machine{live}, []Machine{staged}, false},
	} {
		if refusal := AuthorizePlan(Plan{Machines: c.confirmed}, Plan{Machines: c.later}); (refusal == nil) != c.allowed {
			t.Errorf("%s: the refusal is %v", name, refusal)
		}
	}
}
