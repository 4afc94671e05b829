package install

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

var errNothingToWipe = errors.New("there is nothing to wipe")

// site has the scripted Talos, cluster and BMCs of a test's nodes.
type site struct {
	// logged, if set, is the newest error in the log of every node.
	logged string

	noAccess // for calls that these tests do not make

	mu sync.Mutex
	// answers is what the Talos API shows without a certificate, by host.
	answers map[string]talos.Observation
	// running is what the Talos API shows to an administrator, by host. members has the hosts whose
	// etcd is a member.
	running map[string]talos.Running
	members map[string]bool
	// applied has the result of each Apply, in order. The last one is repeated.
	applied []error
	// warnings are those of a dry run.
	warnings []string
	// present is the machine that answers during an Apply. If it is nil, the one of answers does.
	present *talos.Observation
	// override is the boot override of the BMCs. If kept is true, they never clear it.
	override bmc.BootOverride
	kept     bool

	dryRuns, applies, disarms int
	bootstraps                []string
}

func (s *site) Probe(_ context.Context, host string) talos.Observation {
	s.mu.Lock()
	defer s.mu.Unlock()
	if answer, scripted := s.answers[host]; scripted || !s.running[host].Reached {
		return answer
	}
	return talos.Observation{State: talos.Configured}
}

func (s *site) Disks(context.Context, string) ([]talos.Disk, error) {
	return []talos.Disk{{DevPath: "/dev/vda", Type: "ssd", Size: 20 << 30}}, nil
}

func (s *site) Apply(_ context.Context, host string, _ []byte, dryRun bool, confirm func(talos.Observation) error) (talos.Applied, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	there := s.answers[host]
	if s.present != nil {
		there = *s.present
	}
	if err := confirm(there); err != nil {
		return talos.Applied{}, err
	}
	if dryRun {
		s.dryRuns++
		return talos.Applied{Warnings: s.warnings}, nil
	}
	s.applies++
	if len(s.applied) == 0 {
		return talos.Applied{}, nil
	}
	return talos.Applied{}, s.applied[min(s.applies, len(s.applied))-1]
}

// Links returns none, which fits a machine config that names no NIC.
func (*site) Links(context.Context, string) ([]talos.Link, error) { return nil, nil }

func (*site) WipeDisks(context.Context, string, talos.DiskWipe, func(talos.Observation) error) error {
	return errNothingToWipe
}

func (*site) WipeVolumes(context.Context, string, []talos.Volume, func(talos.Observation) error) error {
	return errNothingToWipe
}

func (s *site) KernelLog(context.Context, string) ([]string, error) { return nil, errors.New("no log") }

func (s *site) MaintenanceLog(context.Context, string, func(talos.Observation) error) ([]string, error) {
	return nil, errors.New("no log")
}

// LastWords returns the log of an installer without a registry, if the node answers.
func (s *site) LastWords(_ context.Context, host string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running[host].Reached {
		return "", errors.New("it does not answer")
	}
	return cmp.Or(s.logged, "failed to pull the installer"), nil
}

func (s *site) Inspect(_ context.Context, host string) talos.Running {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running[host]
}

func (s *site) EtcdMembers(_ context.Context, host string) ([]talos.Member, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.members[host] {
		return nil, errors.New("etcd does not run")
	}
	return []talos.Member{{ID: 1}}, nil
}

func (s *site) Bootstrap(_ context.Context, host string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bootstraps = append(s.bootstraps, host)
	return nil
}

// bmcOf is the BMC of one board of the site.
type bmcOf struct {
	*site
	facts identity.Facts
}

func (b bmcOf) Identify(context.Context) (bmc.Identity, error) {
	return bmc.Identity{Facts: b.facts, PowerState: bmc.On}, nil
}

func (b bmcOf) Arm(context.Context, bmc.BootRequest) (bmc.BootOverride, error) {
	return bmc.BootOverride{}, nil
}

func (b bmcOf) Disarm(context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.disarms++
	if !b.kept {
		b.override = bmc.BootOverride{Target: "None", Enabled: "Disabled"}
	}
	return nil
}

func (b bmcOf) BootOverride(context.Context) (bmc.BootOverride, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.override, nil
}
func (bmcOf) PowerOff(context.Context) error { return nil }
func (bmcOf) PowerOn(context.Context) error  { return nil }
func (bmcOf) Close(context.Context) error    { return nil }

const controlPlaneConfig = "version: v1alpha1\nmachine:\n  type: controlplane\n  install: {disk: /dev/vda}\ncluster: {clusterName: a}\n"

// configs has the same machine config for every node.
type configs struct{ machineconfig.Config }

func (configs) DiskOrigin(inventory.Node) string { return "" }

func (c configs) Render(inventory.Node) (machineconfig.Config, bool, error) {
	return c.Config, true, nil
}

// inLife returns a controller in the middle of a run over the boards node-1 and node-2. Both are
// control planes of cluster a in the given state, and belong to s.
func inLife(t *testing.T, s *site, state lifecycle.State, at step) (c *Controller, first, second *pipeline) {
	t.Helper()
	config, err := machineconfig.Parse([]byte(controlPlaneConfig))
	if err != nil {
		t.Fatal(err)
	}
	state0, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state0.Close() })
	boards := map[string]identity.Facts{"node-1": board1, "node-2": board2}
	c = atWork(t, state, at)
	c.env.inventory.Nodes = c.env.inventory.Nodes[:2]
	c.env.opts.Store, c.env.saveRecord = state0, state0.Record
	c.env.opts.Prober, c.env.inventory.Configs, c.env.opts.PollInterval = s, configs{config}, time.Millisecond
	c.env.opts.Budgets.InstallTimeout, c.env.opts.Budgets.ReadyTimeout = time.Hour, time.Hour
	c.env.inventory.Access = func(inventory.Node, func(identity.Facts) error) (Admin, error) { return s, nil }
	c.env.opts.Dial = func(_ context.Context, n inventory.Node) (BMC, error) { return bmcOf{s, boards[n.Name]}, nil }
	for i := range c.env.inventory.Nodes {
		c.env.inventory.Nodes[i].Install = true
	}
	for _, n := range c.env.active.nodes {
		entry := PlanNode{Reinstall: true}.approved(approval.Machine{}, false)
		entry.Node = n.Name
		n.run.Approved = &approval.Plan{Machines: []approval.Machine{entry}, Etcd: &approval.EtcdBootstrap{}}
		n.run.observer = c.env.observer(machines.New(nil, nil))
		n.config, n.admin, n.goal = config, s, api.UntilReady
		n.volumes = []talos.Volume{}
		n.BMC.Address = "10.9.9.9"
		n.record.Since, n.record.SeenInMaintenance = time.Now(), true
	}
	return c, pipelineOf(c, "a/node-1"), pipelineOf(c, "a/node-2")
}

// maintenanceOf returns what a board in maintenance shows.
func maintenanceOf(facts identity.Facts) talos.Observation {
	return talos.Observation{
		State: talos.Maintenance, Version: "v1.13.9", Stage: "maintenance", Ready: true, Volumes: []talos.Volume{},
		Facts: identity.Facts{Serial: facts.Serial, UUID: facts.UUID, MACs: facts.MACs},
	}
}

// etcdOf returns what an installed control plane shows to an administrator.
func etcdOf(facts identity.Facts, waiting bool) talos.Running {
	return talos.Running{Reached: true, Facts: facts, Version: "v1.13.9", Stage: "booting", SystemDisk: "/dev/vda", Etcd: talos.Etcd{Waiting: waiting}}
}

// withoutTime returns a control plane that does not reach its time server.
func withoutTime(facts identity.Facts) talos.Running {
	r := etcdOf(facts, false)
	r.Unmet = []string{"time: time is not synced with 10.40.0.8", "services: etcd not running"}
	r.Etcd.State, r.Etcd.Message = "Waiting", "Waiting for time sync"
	return r
}

func causeOf(err error) api.Cause {
	if err == nil {
		return ""
	}
	return classify(err).Cause
}
