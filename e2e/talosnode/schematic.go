package talosnode

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/extensions"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory/schematic"
)

// customization returns what the Image Factory has built into the images of a schematic.
func (c *Config) customization(id string) schematic.Customization {
	if c.SchematicText == nil {
		return schematic.Customization{}
	}
	parsed, _ := schematic.Parse([]byte(c.SchematicText(id))) // an unknown schematic has nothing
	return parsed.Customization
}

// imageArgs returns the kernel arguments that an installed system has from its image.
func (c *Config) imageArgs(disk DiskState) string {
	if disk.WithoutImageArgs {
		return ""
	}
	return c.SchematicArgs + " " + strings.Join(c.customization(disk.Schematic).ExtraKernelArgs, " ")
}

// dropsImageArgs reports whether the installer writes a command line of its own. It only gives GRUB that of the
// UKI with grubUseUKICmdline (Talos v1.13.9, internal/app/machined/pkg/runtime/v1alpha1/bootloader/grub/install.go).
func (c *Config) dropsImageArgs(machineConfig config.Provider) bool {
	if !c.GRUB || machineConfig == nil || machineConfig.UnattendedInstallConfig() != nil {
		return false
	}
	return !machineConfig.Machine().Install().GrubUseUKICmdline()
}

// extensionResources returns the official extensions of the running image. Their manifests name them without the organization.
func (s *system) extensionResources() []resource.Resource {
	var all []resource.Resource
	for i, official := range s.node.cfg.customization(s.schematic).SystemExtensions.OfficialExtensions {
		if official == s.node.cfg.Faults.MissingExtension {
			continue
		}
		extension := runtime.NewExtensionStatus(runtime.NamespaceName, strconv.Itoa(i+1))
		extension.TypedSpec().Metadata = extensions.Metadata{Name: path.Base(official), Version: s.version}
		all = append(all, extension)
	}
	return all
}

// awaitBuild returns the error of an installer that the Image Factory cannot build. Talos up to 1.13 retries every error but
// a 404 for 20 minutes, and only logs it meanwhile (Talos v1.13.9, Pull in internal/pkg/containers/image/image.go).
func (s *system) awaitBuild(ctx context.Context, image string) error {
	const pullTimeout, lastToRetry = 20 * time.Minute, 13
	version, id := installerImage(image, "", "")
	if s.node.cfg.BuildError == nil || s.node.cfg.BuildError(id, version) == nil {
		return nil
	}
	// The answer to HEAD has no body, so containerd cannot quote the reason.
	failure := fmt.Errorf("failed to pull image %[1]q: failed to resolve reference %[1]q: unexpected status from HEAD request to "+
		"https://factory.talos.dev/v2/metal-installer/%s/manifests/%s: 400 Bad Request", image, id, version)
	if minor, _ := minorOf(s.version); minor > lastToRetry {
		return failure
	}
	s.writeKernelLog("[talos] retrying error: " + failure.Error())
	if err := clock.Sleep(ctx, pullTimeout); err != nil {
		return err
	}
	return failure
}

func (s *system) writeKernelLog(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, line)
}
