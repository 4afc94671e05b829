package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// applyPatience is how long a node in maintenance may refuse connections. After that, it is assumed
// to have taken its config.
const applyPatience = 20 * time.Second

// maxApplies limits how often a config is sent to a node that may have taken it already.
const maxApplies = 5

// configuration is the phase in which a node in maintenance mode gets its machine config.
type configuration struct {
	node  *node
	bmc   *bmcSession
	disks *diskPreparation

	configsSent int
}

// configure is the work of Maintenance for a node that gets a config. It first checks everything
// that can be checked without writing to the disk: the next boot, the disk for Talos, the
// cards, and the config itself.
func (cf *configuration) configure(ctx context.Context) (transition, error) {
	n := cf.node

	cf.followLease(ctx)
	if step(n.snapshot().Step) == stepApplying {
		return cf.apply(ctx)
	}
	if !n.goal.Installs() { // only its data disks keep it from its goal
		return cf.disks.wipeData(ctx)
	}
	if err := cf.bmc.leaveNetworkBoot(ctx); err != nil {
		return transition{}, err
	}
	host := n.host()
	disks, err := n.env.opts.Prober.Disks(ctx, host)
	if err != nil {
		return transition{}, failed(api.CauseTalos, "read the disks of the machine at %s: %w", host, err)
	}
	disk, err := n.config.SelectDisk(disks)
	if err != nil {
		return transition{}, n.env.withDiskHint(n.Node, disks, failed(api.CauseInstallDisk, "%s: %w", n.diskNote(), err))
	}
	if refusal := checkVolumeDisks(n.config, disks, disk, n.diskNote()); refusal != nil {
		return transition{}, refusal
	}
	config, warnings, err := cf.checkCards(ctx, host)
	if err != nil {
		return transition{}, err
	}
	answer, err := n.env.opts.Prober.Apply(ctx, host, config.Data(), true, n.checkMachine)
	if err != nil {
		return transition{}, refusedConfig(ctx, "the node rejected its machine config in a dry run; "+n.diskNote(), err)
	}
	replaces, err := cf.disks.prepareDisks(ctx)
	if err != nil {
		return transition{}, err
	}
	if wipesData(n.snapshot()) {
		return cf.disks.wipeData(ctx)
	}
	n.amend(func(r *store.Node) { r.InstallDisk, r.InstallDiskID = disk.DevPath, diskID(disk, disks) })
	message := "machine config passed the dry run; installing Talos to " + strings.TrimSpace(disk.DevPath+" "+disk.Model)
	if disk.Members != nil {
		message += ", a mirror of " + strings.Join(disk.Members, " and ")
	}
	message += replaces
	n.installing = cf.beginInstalling(ctx, disk, disks)
	warnings = slices.Concat(warnings, warnOfBootDisks(disk, disks))
	if len(warnings) > 0 {
		message += "; warning: " + strings.Join(warnings, "; ")
	}
	if len(answer.Warnings) > 0 {
		message += "; Talos warns: " + strings.Join(answer.Warnings, "; ")
	}
	return transition{State: lifecycle.Maintenance, Step: stepApplying, Message: message}, nil
}

// diskID identifies the install disk across boots. An array is identified by its members, because Linux names it anew.
func diskID(disk talos.Disk, all []talos.Disk) string {
	if disk.Members == nil {
		return disk.ID()
	}
	ids := make([]string, 0, len(disk.Members))
	for _, d := range all {
		if slices.Contains(disk.Members, d.DevPath) {
			ids = append(ids, cmp.Or(d.ID(), "a disk"))
		}
	}
	slices.Sort(ids)
	return "a mirror of " + strings.Join(ids, " and ") // records have this form, so it must stay
}

func describeDisk(disk talos.Disk, all []talos.Disk) string {
	if id := diskID(disk, all); id != "" {
		return disk.DevPath + " (" + id + ")"
	}
	return disk.DevPath
}

// apply sends the config. The step was stored before, so every later process knows that the node
// may have the config.
func (cf *configuration) apply(ctx context.Context) (transition, error) {
	n := cf.node

	if err := n.mayAct(ctx); err != nil {
		return transition{}, err
	}
	cf.configsSent++
	if cf.configsSent > maxApplies {
		return transition{}, failed(api.CauseTalos, "its machine config was sent %d times, and it is still in maintenance mode", maxApplies)
	}
	config, err := n.configToSend()
	if err != nil {
		return transition{}, err
	}
	patience := time.NewTimer(applyPatience)
	defer patience.Stop()
	for {
		_, err := n.env.opts.Prober.Apply(ctx, n.host(), config.Data(), false, n.checkMachine)
		var refused *Failure
		switch {
		case err == nil:
			return transition{State: lifecycle.Configured, Message: "accepted its machine config and is installing"}, nil
		case ctx.Err() != nil:
			return transition{}, ctx.Err()
		case lifecycle.IsStoreError(err):
			return transition{}, err
		case errors.As(err, &refused), errors.Is(err, talos.ErrConfigRefused):
			return transition{}, refusedConfig(ctx, "the node rejected its machine config", err)
		case errors.Is(err, talos.ErrOutcomeUnknown):
			return transition{State: lifecycle.Configured, Step: stepUnsure, Message: "machine config sent; the connection closed before a response"}, nil
		case errors.Is(err, talos.ErrApplyInProgress), errors.Is(err, talos.ErrNotInMaintenance):
			return transition{State: lifecycle.Configured, Step: stepUnsure, Message: "already has a machine config and is installing"}, nil
		}
		select {
		case <-ctx.Done():
			return transition{}, ctx.Err()
		case <-patience.C:
			return transition{State: lifecycle.Configured, Step: stepUnsure, Message: fmt.Sprintf("the connection to its maintenance API closed while its config was being sent (%v)", err)}, nil
		case <-time.After(n.env.opts.PollInterval):
		}
	}
}

// checkMachine returns an error if the machine at the other end is not the node. It is called over
// the same connection through which the config is sent (I5).
func (n *node) checkMachine(o talos.Observation) error {
	if err := n.env.opts.Store.MayWork(n.ID()); err != nil { // connecting may have taken long
		return &lifecycle.StoreError{Err: err}
	}
	if miss := n.env.confirm(n.Node, o); miss != "" {
		return failed(api.CauseWrongMachine, "at %s %s", n.host(), miss)
	}
	return nil
}

// refusedConfig returns the failure for a config that was not applied. err contains the words of
// the node, and not the config (I9).
func refusedConfig(ctx context.Context, what string, err error) error {
	var f *Failure
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &f):
		return f
	case errors.Is(err, talos.ErrConfigRefused):
		return failed(api.CauseMachineConfig, "%s: %w", what, err)
	case errors.Is(err, talos.ErrNotInMaintenance):
		return failed(api.CauseConfigured, "%s: someone else configured it in the meantime: %w", what, err)
	}
	return failed(api.CauseTalos, "%s: %w", what, err)
}
