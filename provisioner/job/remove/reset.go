package remove

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// These codes only appear in a removal to maintenance mode.
const (
	codeNoMaintenance finding.Code = "no-maintenance"
	codeStaticAddress finding.Code = "static-address"
)

// action is what the preflight is asked for.
func (r *Removal) action() preflight.Action {
	if r.ToMaintenance {
		return preflight.Reset
	}
	return preflight.Remove
}

// unconfigured is how a node boots once its machine config is gone.
type unconfigured struct {
	// obstacle says why it would not wait in maintenance mode, or why that is unknown.
	obstacle string
	// staticAddress means that only its machine config has the address at which we reach it.
	staticAddress bool
}

// lookAtNextBoot asks the node itself, because its config may differ from the inventory's.
func (r *Removal) lookAtNextBoot(ctx context.Context, s situation) (next unconfigured) {
	if !r.ToMaintenance || !s.alive() {
		return next
	}
	if s.Running.Container {
		return unconfigured{obstacle: "it runs in a container, where a reset only stops Talos"}
	}
	admin := r.live.Talos(r.node)
	settings, err := admin.BootSettings(ctx, s.Host)
	switch {
	case err != nil:
		return unconfigured{obstacle: "it is unknown how it boots without its machine config: " + err.Error()}
	case settings.ConfigSource != "":
		return unconfigured{obstacle: "its kernel argument " + settings.ConfigSource + " tells it where to get a machine config, so it would not wait for one"}
	}
	address, _ := netip.ParseAddr(s.Host)
	if slices.Contains(settings.Addresses, address) {
		return next
	}
	active, _, err := admin.Configs(ctx, s.Host)
	config, errParse := machineconfig.Parse(active)
	next.staticAddress = err != nil || errParse != nil || slices.Contains(config.Addresses(), address) // an address of unknown origin may be static (I14)
	return next
}

// nextSteps says how a node is installed after its removal to maintenance mode.
func (r *Removal) nextSteps() string {
	install := advice.Install.Of(r.node.Cluster, r.node.Name).Inline()
	switch {
	case !r.ToMaintenance:
		return ""
	case r.node.Install:
		return advice.Release.Of(r.node.Cluster, r.node.Name).Inline() + ", then " + install
	}
	return "set install: true in " + r.node.File + ", then " + install // install: false ends its hold
}

func losesAddress(s situation, applies bool) string {
	if !s.next.staticAddress || !applies {
		return ""
	}
	return "its address " + s.Host + " is static in its machine config: in maintenance mode it has only DHCP, without a bond or VLAN"
}

// keeps names what a removal to maintenance mode leaves on the disks (I16).
func (r *Removal) keeps(s situation) []string {
	if !r.ToMaintenance || !s.alive() || s.Running.Container {
		return nil
	}
	kept := []string{"Talos " + s.Running.Version + " on " + s.SystemDisk}
	for _, disk := range preflight.Survivors(s.Machine, preflight.Reset) {
		if !slices.ContainsFunc(s.disks.all.Disks, func(d store.DataDisk) bool { return d.Path == disk.Disk }) {
			kept = append(kept, disk.String())
		}
	}
	return kept
}

func (s situation) resetStep() string {
	return "let Talos wipe " + strings.Join(preflight.ResetLabels(s.Machine), ", ") + " and reboot"
}

func (r *Removal) resetVolumes(ctx context.Context, s situation) error {
	return r.orderReset(ctx, s, func(permit preflight.Permit) error { return permit.ResetVolumes(ctx, r.live.Talos(r.node)) })
}

// awaitMaintenance returns when the machine itself answers in maintenance mode, at any address (I5, I21). It never
// uses the BMC, because a power cut would not help a machine that lacks an address (I6).
func (r *Removal) awaitMaintenance(ctx context.Context, s situation) error {
	var m *observation.Machine
	err := r.live.Await(ctx, r.u.Config.RebootTimeout, func(ctx context.Context) (_ string, err error) {
		switch m, err = r.live.Observe(ctx, observation.Target{Node: r.node, NoBMC: true, Hosts: []string{s.Host}}); {
		case err != nil, m.System == observation.Maintenance && m.Probe.Up():
			return "", err
		case m.RunsConfig():
			return "it still has a machine config: check its console", nil
		}
		return fmt.Sprintf("it does not respond in maintenance mode at %s or at an address leased by provision: check its console, and set ip in %s if DHCP gave it another address; to give it up, use --dead in place of --to-maintenance", s.Host, r.node.File), nil
	})
	if err != nil {
		return err
	}
	return r.tell("in maintenance mode at " + m.Host + ", confirmed by its identity")
}
