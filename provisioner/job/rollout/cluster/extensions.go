package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/pxe/assets"
)

// renamedExtensions has the names that the Image Factory accepts without listing them, each with the listed one
// (siderolabs/image-factory, internal/profile/profile.go, and the release notes of siderolabs/extensions v1.15.0).
var renamedExtensions = map[string]string{
	"siderolabs/amdgpu-firmware":                "siderolabs/amdgpu",
	"siderolabs/gasket":                         "siderolabs/gasket-driver",
	"siderolabs/i915-ucode":                     "siderolabs/i915",
	"siderolabs/nonfree-kmod-nvidia":            "siderolabs/nonfree-kmod-nvidia-lts",
	"siderolabs/nonfree-kmod-nvidia-lts":        "siderolabs/nvidia-open-gpu-kernel-modules-lts",
	"siderolabs/nvidia-container-toolkit":       "siderolabs/nvidia-container-toolkit-lts",
	"siderolabs/nvidia-fabricmanager":           "siderolabs/nvidia-fabric-manager-lts",
	"siderolabs/nvidia-open-gpu-kernel-modules": "siderolabs/nvidia-open-gpu-kernel-modules-lts",
	"siderolabs/talos-vmtoolsd":                 "siderolabs/vmtoolsd-guest-agent",
	"siderolabs/usb-modem":                      "siderolabs/usb-modem-drivers",
	"siderolabs/v4l-uvc":                        "siderolabs/v4l-uvc-drivers",
	"siderolabs/xe-guest-utilities":             "siderolabs/xen-guest-agent",
}

// checkExtensions refuses an extension that the Image Factory lacks for a stop. The factory registers such a schematic,
// and a node would retry its installer until the timeout. A factory that has not listed its versions just now is not asked.
func (u *Upgrade) checkExtensions(ctx context.Context, o rollout.Options, plan rollout.Plan) (found []finding.Finding) {
	if len(o.Releases) == 0 || !o.ReleasesKept.IsZero() {
		return nil
	}
	isPublic := strings.TrimSuffix(u.Factory, "/") == assets.DefaultFactory
	offered := map[release.Version][]string{}
	var checked []string
	for _, n := range plan.Nodes {
		content := u.schematicOf(n.Image)
		if n.Action != rollout.ActionUpgrade || content == nil || isPublic && !pullsFromPublicFactory(n) { // another registry may have builds of its own
			continue
		}
		for _, stop := range n.Stops {
			for _, name := range content.Customization.SystemExtensions.OfficialExtensions {
				if _, asked := offered[stop]; !asked {
					offered[stop] = u.listExtensions(ctx, stop)
				}
				if key := name + " " + stop.String(); !slices.Contains(checked, key) {
					checked = append(checked, key)
					found = append(found, checkExtension(name, stop, offered[stop])...)
				}
			}
		}
	}
	return found
}

func checkExtension(name string, version release.Version, offered []string) []finding.Finding {
	if len(offered) == 0 || slices.Contains(offered, name) {
		return nil
	}
	for renamed := renamedExtensions[name]; renamed != ""; renamed = renamedExtensions[renamed] {
		if slices.Contains(offered, renamed) {
			return describeReplacement(name, renamed, version)
		}
	}
	f := finding.Find(finding.CodeExtensionUnknown, "", "the Image Factory has no extension %s for Talos %s", name, version)
	if similar := inventory.Nearest(name, offered); similar != "" {
		f.Hint = "if you mean " + similar + ", correct the schematic"
	}
	return []finding.Finding{f}
}

// describeReplacement warns if the factory changes the driver, and not only its name.
func describeReplacement(name, replacement string, version release.Version) []finding.Finding {
	const proprietary = "nonfree"
	if !strings.Contains(name, proprietary) || strings.Contains(replacement, proprietary) {
		return nil
	}

	f := finding.Find(finding.CodeExtensionUnknown, "", "for Talos %s, the Image Factory replaces %s with %s", version, name, replacement)
	f.Blocks = finding.ScopeNote
	f.Hint = "check that the open kernel modules support your GPUs, which needs Turing or newer"

	return []finding.Finding{f}
}

// listExtensions returns nil if the factory does not tell. The pull before the first node then finds the mistake.
func (u *Upgrade) listExtensions(ctx context.Context, version release.Version) (names []string) {
	var extensions []struct {
		Name string `json:"name"`
	}
	list, err := queryFactory(ctx, u.FactoryClient, u.Factory, "/version/"+version.String()+"/extensions/official")
	if err == nil {
		err = json.Unmarshal(list, &extensions)
	}
	if err != nil {
		u.Log.InfoContext(ctx, "the Image Factory does not list its extensions", "version", version, "error", err)
	}
	for _, e := range extensions {
		names = append(names, e.Name)
	}
	return names
}
