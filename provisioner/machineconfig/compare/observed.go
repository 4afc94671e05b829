package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// observed is what the effect of a change may depend on, although no config states it.
type observed struct {
	hostname, version string
	hardware          *canonical.Hardware
}

// of returns the running config with what was observed.
func (o observed) of(active machineconfig.Config) machineconfig.Config {
	if o.hardware != nil {
		active = active.RunningWith(*o.hardware)
	}
	return active.RunningAs(o.hostname).RunningOn(o.version)
}

// observe only asks the node if a difference depends on it: the wanted config pins a hostname where the active one has
// none, or it has a change that newer versions of Talos make without a reboot, or a selector that may select the same.
func (d Node) observe(ctx context.Context, r Reader, host string) (seen observed, err error) {
	if d.NeedsHardware() {
		switch hw, err := r.Hardware(ctx, host); {
		case errors.Is(err, errors.ErrUnsupported): // the selectors are compared as written
		case err != nil: // otherwise a plan and its rollout could disagree about what breaks (I14)
			return seen, fmt.Errorf("evaluate the selectors of its machine config: %w", err)
		default:
			seen.hardware = &hw
		}
	}
	pins := d.Active.Hostname() == "" && d.Whole.Hostname() != "" && slices.Contains(d.Breaks(), BreaksHostname)
	versioned := d.NeedsVersion()
	if !pins && !versioned {
		return seen, nil
	}
	running := r.Inspect(ctx, host)
	if versioned && running.Version == "" { // otherwise a plan and its rollout could disagree about the reboot (I14)
		return seen, fmt.Errorf("read its Talos version: %w", cmp.Or(running.Err, errors.New("it reports none")))
	}
	if seen.version = running.Version; pins {
		seen.hostname = strings.TrimSuffix(running.Hostname+"."+running.Domain, ".")
	}
	return seen, nil
}
