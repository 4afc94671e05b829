package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/components"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Guards returns the options that every kind of rollout has.
func (u *Upgrade) Guards() (rollout.Options, error) {
	timeouts, err := u.timeouts()
	if err != nil {
		return rollout.Options{}, api.Invalid(err, "")
	}
	custom, err := u.custom(timeouts)
	if err != nil {
		return rollout.Options{}, api.Invalid(err, "")
	}
	o := rollout.Options{
		Cluster: u.Request.Cluster, Software: u.Software, Windows: u.windows(u.Tree), Policy: u.policy, Granted: u.granted, OutsideWindow: u.Request.OutsideWindow, Timeouts: timeouts,
		Members: u.ListMembers, Talos: talosNodes{u}, BMC: nodeBMCs{u}, Store: RunStore{u}, Custom: custom, NoProbePod: u.Config.NoProbePod,
		Holder: u.Holder, RunID: cmp.Or(u.PartOf, lifecycle.NewRunID(time.Now())), Publish: u.Publish, Line: u.logLine, Log: u.Log,
	}
	o.NoWorkloadWait = u.Config.NoWorkloadWait || u.PartOf != "" // a pod cannot come back to a disk that is wiped
	if u.Request.EvictBarePods {
		o.Accepted = append(o.Accepted, approval.EvictBarePods)
	}
	if u.Request.AcceptDegradedStorage {
		o.Accepted = append(o.Accepted, approval.DegradedStorage)
	}
	if u.Request.NoSnapshot {
		o.Accepted = append(o.Accepted, approval.NoSnapshot)
	}
	// The daemon gets the digest with a person's confirmation. Its own rollouts are approved by the inventory, anew with each plan.
	o.Unattended, o.Automatic = u.Live.Follows() && u.Request.Digest == "" && u.PartOf == "" && !u.automatic, u.automatic
	repository, err := backup.ForRollouts(u.Backup, u.Config.plainFolder(), u.Live)
	if err != nil {
		return o, api.Invalid(err, "")
	}
	if repository != nil {
		o.Snapshots = snapshots{backup.Etcd{Cluster: u.Live, Repository: repository}}
		o.SnapshotOptional = repository.IsImplicit()
	}
	if u.follows {
		o.Wanted = u.wanted
	}
	return o, nil
}

// options turns the request and the configuration into the options of a run.
func (u *Upgrade) options(ctx context.Context) (rollout.Options, error) {
	u.ApplyPolicy()
	r, c := u.Request, u.Config
	o, err := u.Guards()
	if err != nil {
		return o, err
	}
	if o.MaxUnavailable, err = lifecycle.ParseShare(cmp.Or(r.MaxUnavailable, c.MaxUnavailable)); err != nil {
		return o, api.Invalid(fmt.Errorf("--max-unavailable: %w", err), "")
	}
	if o.API = talos.UpgradeAPI(r.API); !slices.Contains([]talos.UpgradeAPI{"", talos.Lifecycle, talos.Legacy}, o.API) {
		return o, api.Invalid(fmt.Errorf("--api %s: must be %s or %s", r.API, talos.Lifecycle, talos.Legacy), "")
	}
	if u.kind().Configures && u.proposal != nil {
		o.Configs = proposedConfigs{u}
	} else if u.kind().Configures {
		if o.Configs, err = u.newConfigs(ctx); err != nil {
			return o, err
		}
		if u.rotation = u.newRotation(o.Timeouts); u.rotation != nil {
			o.Rotation = u.rotation
		}
	}
	if u.kind().Version == kinds.TalosVersion && (!u.NoBMC || u.anyRunsAnother()) { // a comparison is repeated, and spares the factory
		o.Releases, o.ReleasesKept = u.releases(ctx)
	}
	o.Target, o.Stops, o.Downgrade, o.Registry, o.KubernetesVersion = u.target, r.Stops, r.Downgrade, c.Registry, r.KubernetesVersion
	o.Canary, o.OrderLabel, o.Exclude, o.Continue = u.canary, r.Order, u.Exclude, r.Continue
	o.ExcludedByInventory, o.SkipManifests = u.excludedByInventory, components.Manifests(r.Manifests) == components.ManifestsSkip
	o.NoDrain, o.SingleNode, o.NoHealth, o.PowerCycle, o.BMCRescue = r.NoDrain, r.SingleNode, r.NoHealth, r.PowerCycle, r.BMCRescue
	switch r.Method {
	case "", MethodDisk:
	case MethodPXE:
		o.NetBoot = netBooter{u}
	default:
		return o, api.Invalid(fmt.Errorf("--method %s: must be %s or %s", r.Method, MethodDisk, MethodPXE), "")
	}
	if o.NoDrain {
		return o, nil
	}
	if err := u.ReachKubernetes(ctx, &o); err != nil {
		return o, err
	}
	// The API may need the node that is lost. Such a node has no pods to evict, and `resume` uncordons it afterwards.
	o.NoDrain = u.API == nil && o.NetBoot != nil && u.selectsOnlyLostNodes()
	return o, nil
}

// timeouts returns the configured timeouts, with the changes that the request asks for.
func (u *Upgrade) timeouts() (guard.Timeouts, error) {
	t, r := u.Config.timeouts(), u.Request
	for _, asked := range []struct {
		text string
		time *time.Duration
	}{
		{r.GateTimeout, &t.Gate}, {r.PullTimeout, &t.Pull}, {r.DrainTimeout, &t.Drain},
		{r.InstallTimeout, &t.Install}, {r.RebootTimeout, &t.Reboot}, {r.VerifyTimeout, &t.Verify}, {r.TryTimeout, &t.Try},
	} {
		if asked.text == "" {
			continue
		}
		d, err := time.ParseDuration(asked.text)
		if err != nil || d <= 0 {
			return t, fmt.Errorf("invalid duration %q: use a value such as 15m", asked.text)
		}
		*asked.time = d
	}
	return t, nil
}

// logLine logs a line of output from a pull, a drain or an installer. There are too many lines for events.
func (u *Upgrade) logLine(node, line string) { u.Log.Info(line, "node", node) }
