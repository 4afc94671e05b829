package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// confirm asks the person whether the machines of the plan may be power cycled and written to, and its bootstrap may run.
// showsRisks means that they stand right above the question already.
func confirm(ctx context.Context, s *session.Session, plan api.Plan, showsRisks bool) error {
	cycled, installed := affected(plan)
	cleaned := withDataWipe(plan)
	machines := len(cycled) + len(installed) + len(byHand(plan)) + len(byDriver(plan)) + len(cleaned)
	steps := len(stepLines(plan, api.StepRun))
	bootstraps := plan.Etcd != nil && (plan.Etcd.DataLoss || s.Terminal) // scripts finish new clusters without --yes
	if machines+steps == 0 && !bootstraps || s.Flags.Yes {
		return nil
	}
	if !s.Terminal {
		what := fmt.Sprintf("%s would be power cycled and %d would have Talos installed on disk", english.Plural(len(cycled), "machine", ""), len(installed))
		switch {
		case machines+steps == 0:
			what = "an empty etcd would be bootstrapped"
		case machines == 0:
			what = "bootstrap steps would run"
		case len(cleaned) > 0:
			what = "the data disks of " + session.FoldNames(cleaned) + " would be wiped"
		case len(cycled)+len(installed) == 0:
			what = "machines without a BMC would be booted from the network"
		}
		return session.ExitWith(session.ExitRefused, what+", and there is no terminal to confirm: pass --yes")
	}
	if !showsRisks {
		printRisks(s.ErrOut, plan)
	}
	session.Say(s.ErrOut, "\n")
	if len(cycled) > 0 {
		these := "This machine"
		if len(cycled) > 1 {
			these = fmt.Sprintf("These %d machines", len(cycled))
		}
		session.Say(s.ErrOut, "%s will be POWER CYCLED and booted from the network:\n  %s\n", these, strings.Join(cycled, ", "))
	}
	if doubtful := onByAddressOnly(plan); len(doubtful) > 0 {
		session.Say(s.ErrOut, "%s:\n", checkThatTheyAreYours(len(doubtful)))
		for _, n := range doubtful {
			session.Say(s.ErrOut, "  %s\n", describeMachine(n))
		}
	}
	if len(installed) > 0 {
		session.Say(s.ErrOut, "Talos will be INSTALLED on:\n")
		disk := func(n api.PlanNode) string { return n.InstallDisk }
		for _, g := range session.Grouped(installed, disk, func(n api.PlanNode) string { return n.Node }) {
			session.Say(s.ErrOut, "  %s: %s\n", session.FoldNames(g.Names), cmp.Or(g.Key, "the disk that the machine config selects"))
		}
	}
	if len(cleaned) > 0 {
		session.Say(s.ErrOut, "The DATA DISKS named above will be WIPED on %s.\n", session.FoldNames(cleaned))
	}
	session.Say(s.ErrOut, "Continue? Type yes: ")
	return s.AskYes(ctx)
}

// withDataWipe returns the nodes whose data disks the plan would wipe.
func withDataWipe(plan api.Plan) (names []string) {
	for _, n := range plan.Nodes {
		if n.DataWipe != nil && len(n.DataWipe.Disks) > 0 {
			names = append(names, n.Node)
		}
	}
	return names
}

// affected returns the nodes whose machines the plan would power cycle, and those whose disks it would
// write to.
func affected(plan api.Plan) (cycled []string, installed []api.PlanNode) {
	for _, n := range plan.Nodes {
		dataDisks := len(cmp.Or(n.DataWipe, &store.DataWipe{}).Disks) // their wipe needs no power cycle
		installs := n.Action == api.ActionInstall || n.Action == api.ActionResume && len(n.Destroys) > dataDisks
		if installs && (!n.Manual || n.Outlet != nil && n.Outlet.Cuts) {
			name := n.Node
			if n.Was != "" {
				name += " (was " + n.Was + ")"
			}
			if n.Reinstall {
				name += " (WIPED)"
			}
			cycled = append(cycled, name)
		}
		if n.Until.Installs() && (installs || n.Action == api.ActionConfigure) {
			installed = append(installed, n)
		}
	}
	return cycled, installed
}

// onByAddressOnly returns the nodes whose machines are switched on, and are known only by the address of
// their BMC. Somebody else may be using these machines.
func onByAddressOnly(plan api.Plan) []api.PlanNode {
	return slices.DeleteFunc(slices.Clone(plan.Nodes), func(n api.PlanNode) bool { return !n.OnByAddressOnly() })
}

func checkThatTheyAreYours(machines int) string {
	if machines == 1 {
		return "This machine is powered on, and is identified only by its BMC address. Make sure that it is yours"
	}
	return fmt.Sprintf("These %d machines are powered on, and are identified only by their BMC addresses. Make sure that they are yours", machines)
}

// describeMachine returns the facts by which a person can recognise the machine of a node.
func describeMachine(n api.PlanNode) string {
	facts := []string{"BMC " + n.BMC}
	if model := strings.TrimSpace(n.Vendor + " " + n.Model); model != "" {
		facts = append(facts, model)
	}
	if n.Facts.Serial != "" {
		facts = append(facts, "serial "+n.Facts.Serial)
	}
	return n.Node + ": " + strings.Join(facts, ", ")
}
