package provisioner

import (
	"context"
	"fmt"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Everything that can be checked is checked before a machine is wiped (I12). Render checks its
// config. checkWipe checks the cards and disk that this config selects on the running node, and etcd. The
// image and the boot override are checked before the power is touched.

// wipeCheck is the result of checking a machine that was named with --reinstall.
type wipeCheck struct {
	controlPlane bool
	// refusal says why the machine must not be wiped. It is nil if nothing is wrong.
	refusal *Failure
	// unknown says what could not be checked.
	unknown string
	// etcd says what happens to the cluster's etcd, if the machine is a control plane.
	etcd string
}

// checkWipe checks a machine that is to be wiped, and changes nothing.
func (c *Controller) checkWipe(ctx context.Context, n inventory.Node, s survey, request Request) wipeCheck {
	config, has, _ := c.configOf(n) // goalOf reports the error
	check := wipeCheck{controlPlane: s.running.Role == "controlplane" || has && config.ControlPlane()}
	if has && request.Until != UntilMaintenance {
		check.unknown = "its disks cannot be checked before, because there is no access to its Talos API"
		if s.running.Reached {
			if check.refusal, check.unknown = c.checkCardsBeforeWipe(ctx, n, config, s); check.refusal != nil {
				return check
			}
			disks, err := c.adminOf(n).Disks(ctx, s.host)
			if err != nil {
				check.unknown = fmt.Sprintf("its disks cannot be checked before: %v", err)
			} else if _, err = config.SelectDisk(wiped(disks)); err != nil {
				check.refusal = c.withDiskHint(n, held(CauseInstallDisk, "it was not wiped, because it could not be installed afterwards: %w", err))
				return check
			}
		}
	}
	switch {
	case !check.controlPlane:
	case request.AcceptDataLoss:
		check.etcd = "its copy of the cluster's data is lost, as --accept-data-loss allows"
	default:
		if why := c.checkEtcdRemoval(ctx, n).refusal; why != "" {
			check.refusal = etcdRefusal(why)
			return check
		}
		check.etcd = "it is taken out of etcd first, and the other control planes wait for it"
	}
	return check
}

// wiped returns the disks as they will be after the wipe, without a system.
func wiped(disks []talos.Disk) []talos.Disk {
	for i := range disks {
		disks[i].System = false
	}
	return disks
}

// judgeWipe decides about a machine that was named with --reinstall.
func judgeWipe(p PlanNode, s survey, what string) PlanNode {
	if refusal := cannotWipe(p.node); refusal != nil {
		return p.refuse(refusal)
	}
	if s.wipe.refusal != nil {
		return p.refuse(s.wipe.refusal)
	}
	reason := what + ": named with --reinstall"
	for _, more := range []string{s.wipe.etcd, s.wipe.unknown} {
		if more != "" {
			reason += "; " + more
		}
	}
	return p.decide(ActionInstall, reason)
}

// isFormer reports whether the running installation is the one that the run had to wipe. A new
// installation can have the same version, schematic, name and disk, but it has new partitions.
func (n *node) isFormer(running talos.Running) bool {
	former := n.snapshot().FormerSystem
	return former != "" && running.SystemVolume == former
}

// reinstalledAlready reports whether the unfinished run has already wiped and installed the
// machine. Repeating the command must not wipe it again (I8).
func reinstalledAlready(s survey) bool {
	r := s.record
	return s.unfinished != "" && r.Run == s.unfinished && r.Reinstall && r.ConfiguredBy == r.Run && State(r.State).Rank() >= Configured.Rank()
}
