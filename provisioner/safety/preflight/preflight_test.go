package preflight

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

type (
	machine = observation.Machine
	// dimension has every value of one input.
	dimension []func(*machine, *Consent)
)

func unchanged(*machine, *Consent) {}

var (
	errSilent    = errors.New("no answer")
	state        = talos.Volume{Name: "STATE", Kind: talos.SystemVolume, Disk: "/dev/sda"}
	varOnB       = talos.Volume{Name: "EPHEMERAL", Kind: talos.SystemVolume, Disk: "/dev/sdb"}
	dataOnA      = talos.Volume{Name: "data", Kind: talos.UserVolume, Disk: "/dev/sda"}
	dataOnB      = talos.Volume{Name: "data", Kind: talos.UserVolume, Disk: "/dev/sdb"}
	partitionOnC = talos.Volume{Name: "data", Kind: talos.UserVolume, Disk: "/dev/sdc", Device: "/dev/sdc1"}
	usedState    = talos.Volume{Name: "STATE", ID: "STATE", Kind: talos.SystemVolume, Disk: "/dev/sda", Device: "/dev/sda3"}
	usedVar      = talos.Volume{Name: "EPHEMERAL", ID: "EPHEMERAL", Kind: talos.SystemVolume, Disk: "/dev/sda", Device: "/dev/sda4"}
	directory    = talos.Volume{Name: "data", Kind: talos.UserVolume, Disk: "/dev/sda", Device: "/dev/sda4"}
	sealed       = talos.Volume{Name: "data", ID: "u-data", Kind: talos.UserVolume, Disk: "/dev/sdb", Device: "/dev/sdb1", LockedToState: true}
	sick         = []verdict.Finding{{Text: "is behind"}}
)

var (
	holds = dimension{
		unchanged,
		func(m *machine, _ *Consent) { m.Known.Hold = &store.Hold{} },
		func(m *machine, _ *Consent) { m.Known.Hold = &store.Hold{Removed: true} },
		func(m *machine, _ *Consent) { m.Known.Hold = &store.Hold{Removed: true, ToMaintenance: true} },
		func(m *machine, _ *Consent) { m.Known.OutletOwner = &machines.Found{Hold: &store.Hold{}} },
		func(m *machine, _ *Consent) { m.Known.OutletOwner = &machines.Found{Stale: &record.StaleMember{}} },
		func(m *machine, _ *Consent) { m.StateErr = errSilent },
	}
	conflicts = dimension{unchanged, func(m *machine, _ *Consent) { m.Conflict = "it is another machine" }}
	powered   = dimension{
		func(m *machine, _ *Consent) { m.BMC.PowerState = bmc.On },
		func(m *machine, _ *Consent) { m.BMC.PowerState = bmc.Off },
		func(m *machine, _ *Consent) { m.BMC.PowerState = bmc.Unknown },
		func(m *machine, _ *Consent) { m.BMCErr = errSilent },
		func(m *machine, _ *Consent) { m.BMCErr = observation.ErrNoBMC },
		func(m *machine, _ *Consent) { m.BMCErr, m.Anonymous = observation.ErrNoBMC, "its serial is shared" },
	}
	systems = dimension{
		unchanged,
		func(m *machine, _ *Consent) { m.System = observation.Maintenance },
		func(m *machine, _ *Consent) { m.System = observation.Unproven },
		func(m *machine, _ *Consent) { m.System, m.Running.SystemVolume = observation.Configured, "new" },
		func(m *machine, c *Consent) {
			m.System, m.Running.SystemVolume, c.Installation = observation.Configured, "old", "old"
		},
	}
	histories = dimension{
		unchanged,
		func(m *machine, _ *Consent) { m.Known.ConfiguredBy = "run" },
		func(m *machine, _ *Consent) { m.Known.Stale = &record.StaleMember{} },
		func(m *machine, _ *Consent) { m.Listed = observation.Yes },
		func(m *machine, _ *Consent) { m.Listed, m.Record.Reinstall = observation.Yes, true },
		func(m *machine, _ *Consent) { m.Node.Cluster, m.Membership.Cluster = "own", "own" },
		func(m *machine, _ *Consent) {
			m.Membership = observation.Membership{Cluster: "other", Role: observation.Worker}
		},
		func(m *machine, _ *Consent) {
			m.Membership = observation.Membership{Cluster: "other", Role: observation.ControlPlane}
		},
		func(m *machine, _ *Consent) { m.Record.Attempts = 1 },
		func(m *machine, _ *Consent) { m.Record.Attempts, m.Record.MayBeInUse = 1, true },
	}
	etcds = dimension{
		unchanged,
		func(m *machine, _ *Consent) { m.Role = observation.Worker },
		func(m *machine, _ *Consent) { m.Role, m.Refusing = observation.Worker, []string{"b"} },
		controlPlane(observation.Etcd{}),
		controlPlane(observation.Etcd{Empty: observation.Yes}),
		controlPlane(observation.Etcd{Last: true}),
		controlPlane(observation.Etcd{Findings: sick}),
		controlPlane(observation.Etcd{Member: observation.No, Findings: sick}),
		controlPlane(observation.Etcd{Member: observation.Yes, Left: 2, Findings: sick}),
		controlPlane(observation.Etcd{Member: observation.Yes, Left: 1, Absent: []string{"b"}}),
		controlPlane(observation.Etcd{Member: observation.Yes, Left: 1}),
		controlPlane(observation.Etcd{Member: observation.Yes, Left: 2}),
	}
	disks = dimension{
		unchanged, func(m *machine, _ *Consent) { m.VolumesErr = errSilent },
		with(state), with(state, dataOnA), with(state, dataOnB), with(state, varOnB, dataOnB),
		with(usedState, usedVar, directory), with(usedState, sealed),
		onFutureTalos(talos.Running{Err: errSilent}), onFutureTalos(talos.Running{Role: "controlplane"}),
		func(m *machine, c *Consent) {
			with(state, partitionOnC)(m, c)
			m.Mirror = talos.Disk{DevPath: "/dev/md127", Members: []string{"/dev/sda", "/dev/sdc"}}
		},
	}
	consents = []dimension{
		{unchanged, func(_ *machine, c *Consent) { c.DataLoss = true }},
		{unchanged, func(_ *machine, c *Consent) { c.Volumes = []string{"data"} }},
		{unchanged, func(_ *machine, c *Consent) { c.OtherDisks = true }},
		{unchanged, func(_ *machine, c *Consent) { c.InUse = true }},
		{unchanged, func(_ *machine, c *Consent) { c.Held = true }},
		{unchanged, func(_ *machine, c *Consent) { c.Dead = true }},
		{unchanged, func(_ *machine, c *Consent) { c.Begun = true }},
	}
)

func controlPlane(etcd observation.Etcd) func(*machine, *Consent) {
	return func(m *machine, _ *Consent) { m.Role, m.Etcd = observation.ControlPlane, etcd }
}

func with(volumes ...talos.Volume) func(*machine, *Consent) {
	return func(m *machine, _ *Consent) {
		m.Volumes, m.SystemDisk, m.Running.Version = volumes, "/dev/sda", "v1.14.1"
	}
}

const futureTalos = "v1.99.0"

func onFutureTalos(running talos.Running) func(*machine, *Consent) {
	return func(m *machine, c *Consent) {
		with(usedState, usedVar, directory)(m, c)
		m.Running.Version, m.Running.Role, m.Running.Err = futureTalos, running.Role, running.Err
	}
}

// product calls visit with every combination of the values of some dimensions.
func product(m *machine, c Consent, dimensions []dimension, visit func(*machine, Consent)) {
	if len(dimensions) == 0 {
		visit(m, c)
		return
	}
	before := *m
	for _, set := range dimensions[0] {
		consent := c
		set(m, &consent)
		product(m, consent, dimensions[1:], visit)
		*m = before
	}
}

// breach returns the invariant that an action would break, or "". It is written from the invariants, and
// uses nothing of the rules.
func breach(m *machine, a Action, c Consent) string {
	is := func(actions Action) bool { return a&actions != 0 }
	has := func(v talos.Volume) bool { return slices.Contains(m.Volumes, v) }
	removal := is(Remove | Reset)
	configured := m.System == observation.Configured || m.System == observation.Unproven
	silent, off := m.System == observation.Silent, m.BMC.PowerState == bmc.Off
	manual := errors.Is(m.BMCErr, observation.ErrNoBMC)
	inEtcd := m.Role == observation.ControlPlane && m.Etcd.Member != observation.No && (m.System != observation.Maintenance || removal && m.Etcd.Member == observation.Yes)
	spare := m.Etcd.Member == observation.Yes && m.Etcd.Findings == nil
	isUntested := m.System == observation.Configured && m.Running.Version == futureTalos
	losesData := has(dataOnA) && is(Reinstall|Configure) || (has(directory) && is(Reinstall|Configure) || has(sealed) && a == Reinstall) ||
		a == Remove && m.System == observation.Configured && (has(directory) || has(sealed)) || a == Remove && m.System == observation.Configured && (has(dataOnA) || has(dataOnB) && has(varOnB))
	for _, invariant := range []struct {
		name   string
		broken bool
	}{
		{"I1: its identity is in doubt", m.Conflict != "" || m.BMCErr != nil && (is(Reboot|Manual) || !manual && is(Install|Reinstall))},
		{"I1: nothing identifies it", m.Anonymous != "" && is(Install|Reinstall|Wipe)},
		{"I15: a person would stop it long after the check", manual && configured && a == Reinstall},
		{"I11: it is held", (m.StateErr != nil || m.Known.Hold != nil && (!removal && a != WipeData || !m.Known.Hold.Removed)) && (a != Manual || !c.Held)},
		{"I11: its outlet feeds a protected machine", m.Known.OutletOwner != nil && (is(Install|Reinstall) || a == Manual && m.Known.OutletOwner.Hold != nil)},
		{"I2: it runs a configured Talos", configured && is(Install|Wipe|Sweep|Configure)},
		{"I2: it was installed", a == Install && silent && !c.Begun && m.Known.ConfiguredBy != ""},
		{"I11: it would start with stale etcd data", m.Known.Stale != nil && m.System != observation.Maintenance && is(Install|Configure|Reboot)},
		{"I2: it is a member", a == Install && silent && !off && m.Listed == observation.Yes && (!c.Begun || !m.Record.Reinstall)},
		{"I14: the running members list it", a == Install && silent && m.Membership.Cluster != ""},
		{"I11: it belongs to another cluster", m.Membership.Cluster == "other" && (a == Install || removal)},
		{"I13: another etcd may need it", a == Reinstall && configured && m.Membership.Role == observation.ControlPlane && !c.DataLoss},
		{"I14: it may be in use", a == Install && silent && !off && !c.Begun && !c.InUse && (manual || m.Record.Attempts == 0 || m.Record.MayBeInUse)},
		{"I14: silence is taken for emptiness", silent && is(Sweep|Configure)},
		{"I14: it is taken for dead, or for the node", removal && (m.System == observation.Unproven || !c.Begun && silent != c.Dead)},
		{"I16: a node that was taken for dead has come back", removal && c.Dead && m.RunsConfig()},
		{"I14: the machine with the disks is not proven", a == WipeData && (silent || m.System == observation.Unproven)},
		{"I15: it is another installation", is(Reinstall|Remove|Reset|WipeData|Restore) && m.System == observation.Configured && c.Installation == ""},
		{"I13: etcd needs it", inEtcd && (removal && !spare || a == Reinstall && !c.DataLoss && (!spare || m.Etcd.Absent != nil) || a == Wipe && !c.DataLoss)},
		{"I13: etcd needs it since its first boot", a == Reboot && c.Begun && inEtcd && !c.DataLoss && !spare && !m.Etcd.Last},
		{"I12: it would get the secrets of another cluster", a == Reinstall && m.Refusing != nil && !c.DataLoss},
		{"I13: one copy is left", removal && m.Etcd.Left == 1 && !c.DataLoss},
		{"I6: etcd may exist", a == Bootstrap && (m.Etcd.Empty != observation.Yes || m.System != observation.Configured)},
		{"I16: a volume is lost unnamed", losesData && c.Volumes == nil || m.VolumesErr != nil && is(Reinstall|Remove|Reset|WipeData)},
		{"I16: a reset loses a volume unnamed", a == Reset && m.System == observation.Configured && (has(directory) || has(sealed)) && c.Volumes == nil},
		{"I16: a restore loses a volume unnamed", a == Restore && (m.VolumesErr != nil || has(directory) && c.Volumes == nil)},
		{"I14: it is unknown where etcd has its data", a == Restore && (m.System != observation.Configured || !has(usedVar) && !has(varOnB))},
		{"I16: a reset is continued as a wipe", a == Remove && m.Known.Hold != nil && m.Known.Hold.ToMaintenance && !c.Dead},
		{"I12: the mirror would wait for a disk forever", has(partitionOnC) && is(Reinstall|Configure)},
		{"I12: an untested Talos is not fully read", isUntested && m.Running.Err != nil && is(Reinstall|Remove|Reset|WipeData|Restore)},
		{"I12: an untested Talos could not be proven empty", isUntested && m.Running.Role == "controlplane" && a == Restore},
		{"I16: an old system volume stays", has(varOnB) && is(Reinstall|Sweep|Configure) && !c.OtherDisks},
	} {
		if invariant.broken {
			return invariant.name
		}
	}
	return ""
}

// The preflight permits exactly the actions that break no invariant. Unless the test is exhaustive, it
// tries the products of those inputs that one rule reads together.
func TestI12ThePreflightPermitsWhatBreaksNoInvariantAndNothingElse(t *testing.T) {
	t.Parallel()
	for action := Adopt; action <= Restore; action <<= 1 {
		t.Run(fmt.Sprint(action), func(t *testing.T) {
			t.Parallel()
			permits, failures := 0, 0
			check := func(m *machine, c Consent) {
				permit, refusals := Check(m, action, c)
				why := breach(m, action, c)
				if refusals == nil {
					permits++
				}
				unexplained := slices.ContainsFunc(refusals, func(r Refusal) bool { return r.Code == "" || r.Hint == "" })
				if (why == "") != (refusals == nil) || (permit.Machine() == nil) != (refusals != nil) || unexplained {
					if failures++; failures == 1 {
						t.Errorf("it breaks %q, and is refused for %q\nconsent %+v\nmachine %+v", why, refusals, c, *m)
					}
				}
			}
			if inputs(exhaustive(), check); permits == 0 {
				t.Error("it is never permitted")
			}
		})
	}
}

// inputs calls check with all inputs, or with the products of those that one rule reads together.
func inputs(every bool, check func(*machine, Consent)) {
	all := slices.Concat([]dimension{holds, conflicts, powered, systems, histories, etcds, disks}, consents)
	if !every {
		product(&machine{}, Consent{}, slices.Concat([]dimension{holds, conflicts, powered, systems}, consents[3:]), check)
		product(&machine{}, Consent{}, slices.Concat([]dimension{powered, systems, histories}, consents), check)
		all = slices.Concat([]dimension{powered[:2], systems, etcds, disks}, consents[:3], consents[5:])
	}
	product(&machine{}, Consent{}, all, check)
}

// It replaces the table, so it must not run in parallel.
func TestTheInvariantsNoticeTheLackOfEachRule(t *testing.T) {
	all := rules
	defer func() { rules = all }()
	for i, r := range all {
		rules = slices.Delete(slices.Clone(all), i, i+1)
		noticed := false
		for action := Adopt; action <= Restore && !noticed; action <<= 1 {
			if r.actions&action == 0 {
				continue
			}
			inputs(false, func(m *machine, c Consent) {
				if !noticed && breach(m, action, c) != "" {
					_, refusals := Check(m, action, c)
					noticed = refusals == nil
				}
			})
		}
		if !noticed {
			t.Errorf("nothing harmful is permitted without rule %d (%s): add an input that only this rule refuses", i+1, r.code)
		}
	}
}

// exhaustive reports whether all combinations are tried, as `make chaos` does.
func exhaustive() bool { return os.Getenv("PREFLIGHT") == "all" }

func TestI15APermitCoversOnlyItsActionAndOnlyForAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		permit, _ := Check(&machine{At: time.Now(), BMC: bmc.Identity{PowerState: bmc.Off}}, Install, Consent{})
		covered := func(p Permit) (list []Effect) {
			for effect := range effects {
				if err := p.Covers(effect); err == nil {
					list = append(list, effect)
				} else if !errors.Is(err, ErrNoPermit) {
					t.Errorf("%s: %v", effect, err)
				}
			}
			slices.Sort(list)
			return list
		}
		if diff := cmp.Diff([]Effect{Arm, PowerOff}, covered(permit)); diff != "" {
			t.Errorf("effects of an installation (-want +got):\n%s", diff)
		}
		time.Sleep(lifetime + time.Second)
		if late, none := covered(permit), covered(Permit{}); late != nil || none != nil {
			t.Errorf("an old permit covers %v, and none covers %v", late, none)
		}
	})
}
