package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/talos"
)

// planeState is what a control plane is to a restore. The values are those of api.RestorePlane.
type planeState string

const (
	planeHasData     planeState = "has-data"
	planeEmpty       planeState = "empty"
	planeRebooting   planeState = "rebooting" // after this restore has wiped it
	planeMaintenance planeState = "maintenance"
	planeOff         planeState = "powered-off"
	planeLost        planeState = "lost"
	planeUnreachable planeState = "unreachable"
)

// plane is a machine that is a control plane, or may be one.
type plane struct {
	*observation.Machine
	state planeState
	// quorum is true if its etcd has a leader, or may have one.
	quorum bool
}

func (p plane) takesPart() bool {
	return p.state == planeHasData || p.state == planeEmpty || p.state == planeRebooting
}

// id is empty for a machine that the state does not know yet, whose ID would change with each observation.
func (p plane) id() string {
	if p.Known.New {
		return ""
	}
	return p.Known.ID
}

// absent reports whether it keeps whatever data of the old etcd it has.
func (p plane) absent() bool { return p.state == planeOff || p.state == planeLost }

// survey observes the control planes anew. Only a silent one is worth the wait for its BMC.
func (r *Restore) survey(ctx context.Context) ([]plane, error) {
	var targets []observation.Target
	for _, n := range r.cluster.Nodes() {
		if m := r.cluster.Machine(n); m != nil && m.Role != observation.Worker && m.Member() {
			target := observation.Target{Node: n, NoBMC: true, Hosts: []string{m.Host}}
			if !m.RunsConfig() {
				target.BMC = r.cluster.AskBMC
			}
			targets = append(targets, target)
		}
	}
	observer, err := r.cluster.Observer()
	if err != nil {
		return nil, err
	}
	observed, err := observer.Observe(ctx, targets...)
	planes := make([]plane, 0, len(observed))
	for _, m := range observed {
		planes = append(planes, r.classify(ctx, m))
	}
	return planes, cmp.Or(err, ctx.Err())
}

func (r *Restore) classify(ctx context.Context, m *observation.Machine) plane {
	p, name := plane{Machine: m}, m.Node.Name
	_, wiped := r.record.Wiped[name]
	switch {
	case m.System == observation.Maintenance:
		p.state = planeMaintenance
	case m.System == observation.Configured && wiped && goesDown(m.Running):
		p.state = planeRebooting
	case m.System == observation.Configured:
		switch has, err := r.cluster.Talos(m.Node).EtcdHasData(ctx, m.Host); {
		case err == nil && !has:
			p.state = planeEmpty
		case err != nil && wiped:
			p.state = planeRebooting
		default: // also if it cannot tell (I14)
			p.state, p.quorum = planeHasData, r.hasLeader(ctx, m)
			m.Volumes, m.VolumesErr = observation.ReadVolumes(ctx, r.cluster.Talos(m.Node), m.Host)
		}
	case !m.RunsConfig() && slices.Contains(r.record.Lost, name):
		p.state = planeLost
	case !m.RunsConfig() && m.Powered() == observation.No && m.Conflict == "":
		p.state = planeOff
	case wiped:
		p.state = planeRebooting
	default:
		p.state = planeUnreachable
	}
	return p
}

func goesDown(running talos.Running) bool {
	return running.Stage != "booting" && running.Stage != "running"
}

// hasLeader takes a healthy member that does not report its status for one with a leader.
func (r *Restore) hasLeader(ctx context.Context, m *observation.Machine) bool {
	if m.Running.Etcd.State != "Running" {
		return false
	}
	status, err := r.cluster.Talos(m.Node).EtcdStatus(ctx, m.Host)
	return status.Leader != 0 || err != nil && m.Running.Etcd.Healthy
}

const splitHint = "with its old data it could form a second cluster: power it off; or, if it will not come back, run `%s`"

// refusals returns all reasons against the next steps.
func (r *Restore) refusals(ctx context.Context, planes []plane) (all []api.Obstacle, err error) {
	for _, p := range planes {
		all = append(all, r.refusalsOf(p)...)
	}
	strange, err := r.strangeControlPlane(ctx)
	if err != nil {
		return nil, err
	}
	if strange != "" && !slices.Contains(r.record.Lost, strange) {
		all = append(all, obstacle(preflight.CodeUnreachable, strange, "the cluster lists this control plane, and the inventory does not",
			"add it to the inventory; or power it off, and run `"+r.commandWithLost(strange)+"`"))
	}
	for _, name := range r.Request.Lost {
		if name != strange && !slices.ContainsFunc(planes, func(p plane) bool { return p.Node.Name == name }) {
			return nil, api.Invalid(fmt.Errorf("--lost %s: the control planes of %s are %s", name, r.Request.Cluster, planeNames(planes)), "")
		}
	}
	if !slices.ContainsFunc(planes, plane.takesPart) {
		all = append(all, obstacle(preflight.CodeUnreachable, "", "no configured control plane responds",
			fmt.Sprintf("bring one back; or, on new or wiped hardware, run %s, and then %s", advice.Install.Of(r.Request.Cluster).With("--until", "installed").Inline(), advice.Restore.Of(r.Request.Cluster).Inline())))
	}
	leaders := planesThat(planes, r.losesQuorum)
	if len(leaders) > 0 && !slices.Contains(r.record.Approved.Accepted, approval.DataLoss) {
		all = append(all, obstacle(codeQuorum, "", "etcd has a quorum, as reported by "+planeNames(leaders),
			"replace a broken control plane with `provision remove`; to discard everything written since the snapshot, use --accept-data-loss"))
	}
	if filled := planesThat(planes, func(p plane) bool { return p.state == planeHasData }); len(filled) > 0 && r.record.First != "" && !r.recovered() {
		all = append(all, obstacle(codeUnfinished, "", fmt.Sprintf("%s was to recover etcd and has no data, but %s has", r.record.First, planeNames(filled)), r.startOver()))
	}
	return all, nil
}

// commandWithLost returns the requested restore with one more lost control plane. Flags that accept a loss of data are left to
// the operator.
func (r *Restore) commandWithLost(name string) string {
	request := r.Request
	request.Lost = append(slices.Clone(request.Lost), name)
	request.AcceptDataLoss = false
	request.NoSave = false
	request.WipeVolumes = ""
	return api.RestoreCommand(request)
}

func (r *Restore) startOver() string {
	return fmt.Sprintf("start over after %s", advice.Restore.Of(r.Request.Cluster).With("--abandon").Inline())
}

func (r *Restore) refusalsOf(p plane) (all []api.Obstacle) {
	name, action := p.Node.Name, preflight.Adopt
	switch {
	case p.state == planeUnreachable && p.RunsConfig():
		return []api.Obstacle{obstacle(preflight.CodeWrongCluster, name, fmt.Sprintf("Talos at %s cannot be verified as this node: %v", p.Host, cmp.Or(p.Running.Err, errors.New(cmp.Or(p.Conflict, "it reports no known identity")))),
			"fix its address or identity in the inventory, or the talosconfig of its cluster")}
	case p.state == planeUnreachable:
		return []api.Obstacle{obstacle(preflight.CodeUnreachable, name, "it does not respond, and is not known to be powered off", fmt.Sprintf(splitHint, r.commandWithLost(name)))}
	case p.System != observation.Configured:
		return nil
	case slices.Contains(r.Request.Lost, name):
		return []api.Obstacle{obstacle(preflight.CodeAlive, name, "it is not lost: its Talos API responds at "+p.Host, "remove it from --lost")}
	case r.wipes(p):
		action = preflight.Restore
	case p.state == planeHasData: // it keeps that data
		action |= preflight.Start
	}
	_, refusals := preflight.Check(p.Machine, action, r.consent(p))
	for _, refusal := range refusals {
		all = append(all, obstacle(refusal.Code, name, refusal.Text, refusal.Hint))
	}
	return all
}

func (r *Restore) consent(planned plane) preflight.Consent {
	return preflight.Consent{Installation: planned.Running.SystemVolume, Volumes: r.record.Volumes}
}

func (r *Restore) strangeControlPlane(ctx context.Context) (string, error) {
	observer, err := r.cluster.Observer()
	if err != nil {
		return "", err
	}
	stranger, _ := observer.StrangeControlPlane(ctx, r.cluster.Nodes()[0])
	return stranger.Name(), ctx.Err()
}

// resurvey observes the control planes right before a step that cannot be undone (I15). It fails unless the plan still holds.
func (r *Restore) resurvey(ctx context.Context) ([]plane, error) {
	planes, err := r.survey(ctx)
	if err != nil {
		return nil, err
	}
	refusals, err := r.refusals(ctx, planes)
	if err != nil {
		return nil, err
	}
	if len(refusals) > 0 {
		return nil, fmt.Errorf("%s; %s", refusals[0].Text, refusals[0].Hint)
	}
	for i, p := range planes { // both surveys have the machines that identify found
		if before := r.planes[i]; p.takesPart() != before.takesPart() || p.absent() != before.absent() {
			return nil, fmt.Errorf("%s is %s now, and was %s in the plan", p.Node.Name, p.state, before.state)
		}
	}
	return planes, nil
}
