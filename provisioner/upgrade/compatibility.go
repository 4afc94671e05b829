package upgrade

import (
	"fmt"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
)

// Replaces returns an error if the installer of target refuses to replace the version host. The installer makes
// the same check on the node.
func Replaces(target, host Version) error {
	t, err := talosVersion(target)
	if err != nil {
		return err
	}
	h, err := talosVersion(host)
	if err != nil {
		return err
	}
	return t.UpgradeableFrom(h)
}

// RunsKubernetes returns an error if a version of Talos does not support a version of Kubernetes. The "v" of the
// latter is optional.
func RunsKubernetes(target Version, kubernetes string) error {
	t, err := talosVersion(target)
	if err != nil {
		return err
	}
	k, err := compatibility.ParseKubernetesVersion(kubernetes)
	if err != nil {
		return fmt.Errorf("%q is not a valid Kubernetes version; use a value such as v1.36.3: %w", kubernetes, err)
	}
	return k.SupportedWith(t)
}

func talosVersion(v Version) (*compatibility.TalosVersion, error) {
	parsed, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: v.String()})
	if err != nil {
		return nil, fmt.Errorf("%q is not a valid Talos version; use a value such as v1.14.1: %w", v, err)
	}
	return parsed, nil
}
