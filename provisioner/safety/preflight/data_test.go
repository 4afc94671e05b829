package preflight_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

type nodeState string

const (
	running       nodeState = "running"
	off           nodeState = "off"
	silent        nodeState = "silent"
	inMaintenance nodeState = "in maintenance mode"
)

// destructiveJob is a job on w-1, and maybe on the next workers too.
type destructiveJob struct {
	name   string
	action preflight.Action
	// nodes and disks are what it really wipes.
	nodes int
	disks []string
	// drains means that it takes running nodes one by one, and waits for their storage.
	drains bool
}

func listDestructiveJobs() []destructiveJob {
	system, data, both := []string{systemDisk}, []string{dataDisk}, []string{systemDisk, dataDisk}

	return []destructiveJob{
		{name: "wipe", action: preflight.WipeData, nodes: 1, disks: data},
		{name: "remove", action: preflight.Remove, nodes: 1, disks: system},
		{name: "remove --wipe-data-disks", action: preflight.Remove, nodes: 1, disks: both},
		{name: "remove --to-maintenance", action: preflight.Reset, nodes: 1, disks: system},
		{name: "remove --to-maintenance --wipe-data-disks", action: preflight.Reset, nodes: 1, disks: both},
		{name: "remove --dead", action: preflight.Remove, nodes: 1},
		{name: "--reinstall", action: preflight.Reinstall, nodes: 1, disks: system, drains: true},
		{name: "--reinstall --wipe-data-disks", action: preflight.Reinstall, nodes: 1, disks: both, drains: true},
		{name: "--reinstall of three", action: preflight.Reinstall, nodes: 3, disks: system, drains: true},
		{name: "--reinstall of three --no-drain", action: preflight.Reinstall, nodes: 3, disks: system},
		{name: "--reinstall of three --wipe-data-disks", action: preflight.Reinstall, nodes: 3, disks: both, drains: true},
		{name: "install on the data disk", action: preflight.Configure, nodes: 1, disks: data},
	}
}

// scene is one combination.
type scene struct {
	job   destructiveJob
	data  dataKind
	state nodeState
	// known means that the state has seen the machine while it ran.
	known bool
}

func (s scene) String() string {
	return fmt.Sprintf("%s, with %s, on a node that is %s (known: %t)", s.job.name, s.data.name, s.state, s.known)
}

// loses is the oracle. It only knows where the data lies, and what the job does.
func (s scene) loses() bool {
	isRemoval := s.job.action&(preflight.Remove|preflight.Reset) != 0
	switch {
	case !slices.Contains(s.job.disks, s.data.disk), s.data.copies > s.job.nodes:
		return false
	case isRemoval && s.state != running && s.data.disk == systemDisk: // only a running Talos resets itself
		return false
	}

	isRebuiltInTurn := s.data.rebuilt && s.job.drains && s.state == running

	return !isRebuiltInTurn
}

// isNamed reports whether the command, with these values of --wipe-volumes, says that the data may be lost.
func (s scene) isNamed(volumes []string) bool {
	if s.data.known == "" {
		return s.job.action != preflight.Configure || slices.Contains(volumes, s.data.partition.Name)
	}

	isDirectory := strings.HasPrefix(s.data.known, "/var")

	return slices.Contains(volumes, s.data.known) || isDirectory && slices.Contains(volumes, "EPHEMERAL")
}

type hostData struct {
	observation.Admin
	kind dataKind
}

func (h hostData) Volumes(context.Context, string) ([]talos.Volume, error) {
	return h.kind.listPartitions(), nil
}

func (h hostData) HostData(context.Context, string) ([]string, error) {
	if strings.HasPrefix(h.kind.parent, "/var") {
		return []string{h.kind.parent}, nil
	}

	return nil, nil
}

// observe returns w-1 as a job finds it, without its claims.
func (s scene) observe(t *testing.T) *observation.Machine {
	t.Helper()

	n := inventory.Node{Cluster: "prod", Name: "w-1", IP: "192.0.2.1", Serial: "S1", BMC: inventory.BMC{Address: "192.0.2.101"}}
	disks := []talos.Disk{{DevPath: systemDisk, Size: 1 << 40, Transport: "sata"}, {DevPath: dataDisk, Size: 1 << 40, Transport: "sata", Symlinks: []string{dataLink}}}
	usage := []talos.DiskUsage{{Disk: disks[0]}, {Disk: disks[1]}}
	if s.data.partition.Name != "" {
		usage[1].Signatures = []talos.Signature{{Device: dataDisk + "1", Format: "xfs"}}
	}

	volumes, err := observation.ReadVolumes(t.Context(), hostData{kind: s.data}, n.IP)
	if err != nil {
		t.Fatal(err)
	}

	m := &observation.Machine{Node: n, At: time.Now(), Role: observation.Worker, BMC: bmc.Identity{PowerState: bmc.On}, SystemDisk: systemDisk, Volumes: volumes}
	m.Known = machines.New(nil, nil).Find(n, n.Facts())
	if s.known {
		m.Known = machines.New([]store.Machine{{ID: "m1", Cluster: n.Cluster, Node: n.Name, Facts: n.Facts(), ConfiguredBy: "run"}}, nil).Find(n, n.Facts())
		m.Known.Layout = m.Layout()
	}

	switch s.state {
	case running:
		m.System, m.Disks, m.Usage = observation.Configured, disks, usage
		m.Running = talos.Running{Reached: true, Version: "v1.14.1", SystemVolume: "old"}
		m.Running.Kubernetes.Name, m.Running.Kubernetes.Ready = n.Name, true
	case inMaintenance:
		m.System, m.Volumes, m.Probe.Disks, m.Usage = observation.Maintenance, s.data.listPartitions(), disks, usage
	case off, silent:
		m.SystemDisk, m.Volumes = "", nil
		m.BMC.PowerState = map[nodeState]bmc.PowerState{off: bmc.Off, silent: bmc.On}[s.state]
	}

	if s.job.action == preflight.Configure && s.state == inMaintenance { // its system disk has been taken out
		m.SystemDisk = dataDisk
		m.Volumes = slices.DeleteFunc(m.Volumes, func(v talos.Volume) bool { return v.Disk == systemDisk })
	}
	if s.data.partition.Kind == talos.UserVolume {
		m.Declared = []string{s.data.partition.Name}
	}

	return m
}

// consent returns what the job's command allows without --wipe-volumes.
func (s scene) consent(m *observation.Machine) preflight.Consent {
	consent := preflight.Consent{Installation: m.Running.SystemVolume, Dead: s.job.disks == nil}
	if slices.Contains(s.job.disks, dataDisk) && s.job.action != preflight.Configure {
		consent.Data.Method = talos.WipeZeroes
		consent.Data.Disks, _ = preflight.SelectDisks(m, []string{dataDisk}) // the preflight refuses disks that it cannot read
	}

	consent.Others = preflight.Others{Unguarded: workers[:s.job.nodes]}
	if s.job.drains && s.state == running {
		consent.Others = preflight.Others{InTurn: workers[:s.job.nodes], AtOnce: 1}
	}

	return consent
}

// listDown returns the Nodes that are not Ready.
func (s scene) listDown() []string {
	if s.state == running {
		return nil
	}

	return workers[:s.job.nodes]
}

// follow does what an operator would: if the job is refused, it is repeated with the names of the refusal.
func follow(m *observation.Machine, action preflight.Action, consent preflight.Consent) (named []string, passes bool) {
	if _, refusals := preflight.Check(m, action, consent); refusals == nil {
		return nil, true
	}

	consent.Volumes = preflight.NameData(m, action, consent)
	_, refusals := preflight.Check(m, action, consent)

	return consent.Volumes, refusals == nil
}

func listScenes() (scenes []scene) {
	for _, job := range listDestructiveJobs() {
		for _, data := range listDataKinds() {
			for _, state := range []nodeState{running, off, silent, inMaintenance} {
				scenes = append(scenes, scene{job, data, state, true}, scene{job, data, state, false})
			}
		}
	}

	return scenes
}

func TestI31NoJobLosesDataThatItsCommandHasNotNamed(t *testing.T) {
	t.Parallel()

	losses := 0
	for _, s := range listScenes() {
		m := s.observe(t)
		observation.ReadClaims(t.Context(), newKubeAPI(s.data, s.listDown()...).connect, nil, m)

		named, passes := follow(m, s.job.action, s.consent(m))
		if !passes || !s.loses() {
			continue
		}

		if losses++; !s.isNamed(named) {
			t.Errorf("%s: it is lost with --wipe-volumes %q", s, named)
		}
	}

	if losses == 0 {
		t.Error("no job gets as far as a loss")
	}
}

func TestAJobOnARunningNodeNeedsNoNameForDataThatSurvives(t *testing.T) {
	t.Parallel()

	for _, s := range listScenes() {
		if s.state != running || s.loses() || s.job.action == preflight.Configure || s.job.disks == nil {
			continue
		}

		m := s.observe(t)
		observation.ReadClaims(t.Context(), newKubeAPI(s.data).connect, nil, m)

		named, passes := follow(m, s.job.action, s.consent(m))
		if slices.Contains(s.job.disks, s.data.disk) { // one copy is wiped
			named = slices.DeleteFunc(named, func(name string) bool { return name == s.data.parent })
		}
		if !passes || len(named) > 0 {
			t.Errorf("%s: passes %t, with --wipe-volumes %q", s, passes, named)
		}
	}
}

func TestTheRemovalOfADeadNodeNeedsNoName(t *testing.T) {
	t.Parallel()

	for _, s := range listScenes() {
		if s.job.disks != nil || s.state != off && s.state != silent {
			continue
		}

		m := s.observe(t)
		observation.ReadClaims(t.Context(), newKubeAPI(s.data, "w-1").connect, nil, m)

		if named, passes := follow(m, s.job.action, s.consent(m)); !passes || named != nil {
			t.Errorf("%s: passes %t, with --wipe-volumes %q", s, passes, named)
		}

		isStranded := s.data.known == claimName && s.data.copies == 1
		if stranded := preflight.ListStranded(m, s.job.action, s.consent(m)); slices.Contains(stranded, claimName) != isStranded {
			t.Errorf("%s: %q stay on it", s, stranded)
		}
	}
}

func TestI14AnOutageOfKubernetesLiftsNoRefusal(t *testing.T) {
	t.Parallel()

	unreachable := func(context.Context) (workloads.ClaimReader, error) { return nil, errors.New("connection refused") }
	for _, s := range listScenes() {
		if !s.known || !s.loses() || s.data.known == "" {
			continue
		}

		m := s.observe(t)
		observation.ReadClaims(t.Context(), unreachable, nil, m)

		// A drain needs Kubernetes, so only these jobs get as far as the preflight.
		needsNoDrain := s.job.action == preflight.WipeData || s.state != running
		if _, refusals := preflight.Check(m, s.job.action, s.consent(m)); needsNoDrain && refusals == nil {
			t.Errorf("%s: it is lost", s)
		}
	}
}

func TestI14AReplicaOnAWipedNodeIsNoCopy(t *testing.T) {
	t.Parallel()

	reinstall := destructiveJob{action: preflight.Reinstall, nodes: 1, disks: []string{systemDisk}, drains: true}
	for name, tt := range map[string]struct {
		wiped     time.Time
		diskReady string
		down      []string
		isLost    bool
	}{
		"the other replica is intact":         {diskReady: "True"},
		"it was built after the last wipe":    {wiped: time.Date(2019, 1, 1, 0, 0, 0, 0, time.UTC), diskReady: "True"},
		"a job has wiped its node since":      {wiped: time.Now(), diskReady: "True", isLost: true},
		"Longhorn no longer finds its disk":   {diskReady: "False", isLost: true},
		"its node is down, and may stay down": {diskReady: "True", down: []string{"w-2"}, isLost: true},
	} {
		s := scene{job: reinstall, data: longhorn(name, 1, "detached", "/var/lib/longhorn"), state: running}
		s.data.objects = append(s.data.objects, longhornReplica("w-2", "/var/lib/longhorn"), longhornNode("w-2", tt.diskReady))

		state, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
		if err != nil {
			t.Fatal(err)
		}
		if err := state.SaveMachines(store.Machine{ID: "m2", Cluster: "prod", Node: "w-2", Wiped: tt.wiped}); err != nil {
			t.Fatal(err)
		}

		m := s.observe(t)
		observation.ReadClaims(t.Context(), newKubeAPI(s.data, tt.down...).connect, state, m)
		if err := state.Close(); err != nil {
			t.Fatal(err)
		}

		if named, _ := follow(m, s.job.action, s.consent(m)); slices.Contains(named, claimName) != tt.isLost {
			t.Errorf("%s: the wipe needs %q", name, named)
		}
	}
}

func TestI16AFirstInstallationReplacesOnlyASystemOrWhatItsPlanHasShown(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct{ boots, shown, passes bool }{
		"data that no plan has shown":  {},
		"data that the plan has shown": {shown: true, passes: true},
		"another operating system":     {boots: true, passes: true},
	} {
		s := scene{job: destructiveJob{action: preflight.Configure}, data: dataKind{partition: foreign("xfs")}, state: inMaintenance}
		s.data.partition.Boots = tt.boots

		if _, refusals := preflight.Check(s.observe(t), preflight.Configure, preflight.Consent{Shown: tt.shown}); (refusals == nil) != tt.passes {
			t.Errorf("%s: refused for %q", name, refusals)
		}
	}
}

func TestI14TheRemovalOfADeadNodeLiftsNoRefusal(t *testing.T) {
	t.Parallel()

	s := scene{job: destructiveJob{action: preflight.Reinstall, nodes: 1, disks: []string{systemDisk}}, state: off, known: true}
	m := s.observe(t)
	m.Known.Layout, m.Known.Removed = record.Layout{}, time.Now()
	m.Claims = &observation.Claims{Node: m.Node.Name}

	if named, _ := follow(m, s.job.action, s.consent(m)); !slices.Equal(named, []string{"EPHEMERAL"}) {
		t.Errorf("the wipe needs %q", named)
	}
}

func TestI14ADatabaseInstanceOnANodeThatIsDownIsNoCopy(t *testing.T) {
	t.Parallel()

	s := scene{job: destructiveJob{action: preflight.Remove, nodes: 1, disks: []string{systemDisk}}, data: postgres("two", 2), state: running}
	own, peer := s.observe(t), s.observe(t)
	peer.Node.Name, peer.Running.Kubernetes.Name = "w-2", "w-2"
	observation.ReadClaims(t.Context(), newKubeAPI(s.data, "w-2").connect, nil, own, peer)

	if named, _ := follow(own, s.job.action, s.consent(own)); !slices.Contains(named, claimName) {
		t.Errorf("the removal needs %q", named)
	}
	if len(peer.Claims.All) > 0 {
		t.Errorf("the node of the other instance has %+v", peer.Claims.All)
	}
}
