package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// confirm asks the person whether the machines of the plan may be power cycled and written to, and its bootstrap may run.
// showsRisks means that they stand right above the question already.
func (s *session) confirm(ctx context.Context, plan api.Plan, showsRisks bool) error {
	cycled, installed := s.affected(plan)
	cleaned := withDataWipe(plan)
	machines := len(cycled) + len(installed) + len(byHand(plan)) + len(byDriver(plan)) + len(cleaned)
	steps := len(stepLines(plan, api.StepRun))
	bootstraps := plan.Etcd != nil && (plan.Etcd.DataLoss || s.terminal) // scripts finish new clusters without --yes
	if machines+steps == 0 && !bootstraps || s.flags.yes {
		return nil
	}
	if !s.terminal {
		what := fmt.Sprintf("%s would be power cycled and %d would have Talos installed on disk", english.Plural(len(cycled), "machine", ""), len(installed))
		switch {
		case machines+steps == 0:
			what = "an empty etcd would be bootstrapped"
		case machines == 0:
			what = "bootstrap steps would run"
		case len(cleaned) > 0:
			what = "the data disks of " + foldNames(cleaned) + " would be wiped"
		case len(cycled)+len(installed) == 0:
			what = "machines without a BMC would be booted from the network"
		}
		return &statusError{exitRefused, what + ", and there is no terminal to confirm: pass --yes"}
	}
	if !showsRisks {
		printRisks(s.errOut, plan)
	}
	say(s.errOut, "\n")
	if len(cycled) > 0 {
		these := "This machine"
		if len(cycled) > 1 {
			these = fmt.Sprintf("These %d machines", len(cycled))
		}
		say(s.errOut, "%s will be POWER CYCLED and booted from the network:\n  %s\n", these, strings.Join(cycled, ", "))
	}
	if doubtful := onByAddressOnly(plan); len(doubtful) > 0 {
		say(s.errOut, "%s:\n", checkThatTheyAreYours(len(doubtful)))
		for _, n := range doubtful {
			say(s.errOut, "  %s\n", describeMachine(n))
		}
	}
	if len(installed) > 0 {
		say(s.errOut, "Talos will be INSTALLED on:\n")
		disk := func(n api.PlanNode) string { return n.InstallDisk }
		for _, g := range grouped(installed, disk, func(n api.PlanNode) string { return n.Node }) {
			say(s.errOut, "  %s: %s\n", foldNames(g.names), cmp.Or(g.key, "the disk that the machine config selects"))
		}
	}
	if len(cleaned) > 0 {
		say(s.errOut, "The DATA DISKS named above will be WIPED on %s.\n", foldNames(cleaned))
	}
	say(s.errOut, "Continue? Type yes: ")
	return s.askYes(ctx)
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
func (s *session) affected(plan api.Plan) (cycled []string, installed []api.PlanNode) {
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

// askYes waits for the answer to a question that is already on the screen. It returns an error unless
// the answer is "yes".
func (a *app) askYes(ctx context.Context) error {
	answer := make(chan string, 1)
	go func() { // reading cannot be interrupted, but after Ctrl-C the caller must still clean up
		line, _ := bufio.NewReader(a.in).ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case line := <-answer:
		if line == "yes" {
			return nil
		}
		return &statusError{exitRefused, "not confirmed: nothing was touched"}
	case <-ctx.Done():
		return errInterruptedEarly
	}
}
