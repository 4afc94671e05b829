package install

import (
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// latency is the maximum delay of a request to a BMC.
const latency = time.Second

// verdict judges a whole history by the world's log. Each of these mistakes breaks a rule in at
// least one of 1,000 histories:
//
//	machines.Find uses only the name                            I2, I7, I11
//	machines.Found.all leaves out Maybe                         I2, I7, I11
//	machines.Found.owns uses only the name                      I11
//	machines.setHold removes the hold of a neighbour            I11
//	store.Machines invents machines from names                  I11
//	mayPower does not ask for holds                             I11
//	judgeSilent does not ask whether the machine was installed  I2, I11
//	noteInstalled stores nothing                                I2, I11
//	survey ignores a configured Talos without a known owner     I2, I11
//	newNode forgets when the machine was powered on             I7
//	countEarlier finds labels by the machine's former name      I10
//
// verdict_harm_test.go judges each deed at its moment, and check reports that. Each of these mistakes
// breaks a rule in at least one of 1,000 histories:
//
//	the preflight lacks runsConfig, installedBefore or listedByCluster  I2, I14
//	the preflight lacks mayBeInUse                                      I14
//	the preflight lacks stillAnswers                                    I15
//	the preflight lacks onlyControlPlane or etcdNeedsIt                 I13
//	the preflight lacks userVolumes                                     I16
//	preflight.Losses takes a reset for one of the system disk alone     I16
//	the observation lacks wrongTalos or wrongName                       I14, I15
//	the observation ignores the label role                              I13
//	the observation does not ask the cluster for its members            I2, I14
//	an upgrade or a removal notes no installation                       I2, I14
//	a restore does not suspend the work of the backup                   I15
//	the trial lets all machines go, or a second control plane           I14
//	sweep wipes nothing                                                 I16
//	judgeMachine resumes a run before it looks at --reinstall           I16
//
// The lack of anotherInstallation, stillInEtcd or oldSystemVolumes was not found in 500 histories. The test
// of the preflight covers them.
func (m *model) verdict() {
	m.t.Helper()
	m.check()
	for _, of := range m.w.machines {
		m.judgeTouched(of)
		m.judgeBudgets(of)
		m.judgeFinished(of)
		m.judgeHeld(of)
	}
	m.judgeWindow()
}

// judgeTouched checks I1, I2, I4 and I11. It also checks a part of I6: a machine that was on is not
// off in the end.
func (m *model) judgeTouched(of *machine) {
	power := m.deeds(of.name, didOff, didOn)
	touched := slices.ContainsFunc(m.deeds(of.name, didOff, didOn, didArm, didFailArm), func(e entry) bool { return e.at.After(of.since.Add(latency)) })
	switch {
	case of.frozen != "" && touched:
		m.t.Errorf("I1, I2, I11: %s is %s, and was touched; it is called %s\n%s", of.name, of.frozen, m.nameOf(of), m.w.history(of))
	case of.refuses != nil && len(power) > 0:
		m.t.Errorf("I4: the BMC of %s keeps no override, and its power was touched\n%s", of.name, m.w.history(of))
	}
	if wipes := m.deeds(of.name, didWipe); len(wipes) > 0 && !of.named && of.bmc == of.ownBMC && !m.w.muddled {
		m.t.Errorf("I6, I11: %s was wiped, and nobody had named it\n%s", of.name, m.w.history(of))
	}
	changed := false
	for _, e := range power {
		changed = changed || e.what == didOff && e.changed
	}
	// A machine that had to be wiped, and then moved to another cluster, is left to a person, who
	// is told.
	told := slices.ContainsFunc(m.events, func(e store.Event) bool {
		return e.Cluster+"/"+e.Node == m.nameOf(of) && strings.Contains(e.Error, "powered it off")
	})
	if changed && !of.on && !of.spoiled && (!of.named || !told) {
		m.t.Errorf("I6: %s was on, and was left off: %s\n%s", of.name, m.lastError(of), m.w.history(of))
	}
	if of.sessions[m.w.epoch] != 0 {
		m.t.Errorf("%s: %d sessions were left open at its BMC", of.name, of.sessions[m.w.epoch])
	}
}

// judgeBudgets checks I7, over all controllers.
func (m *model) judgeBudgets(of *machine) {
	attempts := map[string]int{}
	cluster, _, _ := cutNode(of.name)
	var last time.Time
	for _, e := range m.deeds(of.name, didOn, didEdit, didForget) {
		if e.what == didForget {
			clear(attempts)
			continue
		}
		if now, _, _ := cutNode(e.run); e.what == didEdit && (now != cluster || e.run == anotherBoard) {
			cluster = now
			clear(attempts) // it now belongs to another run, or somebody has replaced its board
		}
		if e.what == didEdit || !e.changed || !e.armed {
			continue // powering a machine back on is no attempt to boot it
		}
		if attempts[e.run]++; attempts[e.run] > m.budgets.Attempts {
			m.t.Errorf("I7: run %s switched %s on %d times\n%s", e.run, of.name, attempts[e.run], m.w.history(of))
		}
		if gap := e.at.Sub(last); !last.IsZero() && gap < m.budgets.MinRebootInterval-latency {
			m.t.Errorf("I7: %s was switched on twice within %s\n%s", of.name, gap, m.w.history(of))
		}
		last = e.at
	}
}

// judgeFinished checks I8. A machine that came up in time is not power cycled again.
func (m *model) judgeFinished(of *machine) {
	if of.squatted || of.edited || of.frozen != "" {
		return // nobody could see it, or its node has changed since
	}
	inTime, lost := true, false
	for _, e := range m.deeds(of.name, didUp, didOff) {
		switch {
		case e.what == didUp:
			inTime = e.since < m.budgets.BootTimeout-10*time.Second
			lost = of.spoiled || of.dhcp && m.killedWithin(e.at.Add(-e.since), of.lag+latency)
		case lost:
			// It was given up while it booted, or the controller died before it stored the address from DHCP.
		case e.up > 10*time.Second && inTime:
			m.t.Errorf("I8: %s was up in maintenance for %s, and was powered off at %s\n%s", of.name, e.up, e.at.Format("15:04:05"), m.w.history(of))
		}
	}
}

// killedWithin reports whether a controller was killed within some time after a moment.
func (m *model) killedWithin(after time.Time, within time.Duration) bool {
	for _, e := range m.deeds("", didKill) {
		if d := e.at.Sub(after); d >= 0 && d <= within {
			return true
		}
	}
	return false
}

// judgeHeld checks that a held machine is neither powered off nor armed, under any name (I11).
// There is one exception. A machine that a run has already powered off is armed and powered on,
// because otherwise it would stay off.
func (m *model) judgeHeld(of *machine) {
	var held time.Time
	off := false // a run has powered it off and not on again
	for _, e := range m.deeds(of.name, didHold, didRelease, didOff, didOn, didArm) {
		switch {
		case e.what == didHold:
			held = e.at
		case e.what == didRelease:
			held = time.Time{}
		case !held.IsZero() && e.at.Sub(held) > latency && (!off || e.what == didOff):
			m.t.Errorf("I11: %s is held since %s, and was asked to %s; it is called %s\n%s", of.name, held.Format("15:04:05"), e.what, m.nameOf(of), m.w.history(of))
		}
		if e.what == didOff || e.what == didOn {
			off = e.what == didOff
		}
	}
}

// lastError returns the latest error that was reported about a machine under its present name.
func (m *model) lastError(of *machine) string {
	for _, e := range slices.Backward(m.events) {
		if e.Cluster+"/"+e.Node == m.nameOf(of) && e.Error != "" {
			return e.Error
		}
	}
	return "no error"
}

// nameOf returns the present name of a machine in the inventory.
func (m *model) nameOf(of *machine) string {
	for _, n := range m.nodes {
		if placeOf(n) == of.bmc {
			return n.ID()
		}
	}
	return "nothing"
}

// judgeWindow checks I10, over all controllers, and in each chassis and rack.
func (m *model) judgeWindow() {
	racks := map[string]string{}
	for _, n := range m.nodes {
		racks[placeOf(n)] = n.Labels["rack"]
	}
	groups := map[string][]time.Time{}
	limits := map[string]int{"": m.power.Parallel}
	for _, e := range m.deeds("", didOn) {
		if !e.changed || !e.armed && m.killedWithin(e.at, m.power.Window) {
			continue // the next controller may not know about a machine that was powered back on
		}
		groups[""] = append(groups[""], e.at)
		if m.power.PerChassis > 0 {
			name := "chassis " + e.m.reports.Serial
			groups[name], limits[name] = append(groups[name], e.at), m.power.PerChassis
		}
		if m.power.PerRack > 0 {
			name := "rack " + racks[e.m.bmc]
			groups[name], limits[name] = append(groups[name], e.at), m.power.PerRack
		}
	}
	for name, times := range groups {
		for i := limits[name]; i < len(times); i++ {
			if gap := times[i].Sub(times[i-limits[name]]); gap < m.power.Window-latency {
				m.t.Errorf("I10: %d power-ons of %q within %s, at %s\n%s", limits[name]+1, name, gap, times[i].Format("15:04:05.000"), m.w.period(times[i].Add(-2*m.power.Window), times[i]))
			}
		}
	}
}
