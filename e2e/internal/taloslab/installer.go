package taloslab

import (
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/talos-provision/provision/e2e/fleet"
)

// upgrade stands in for the installer, which a container cannot run. Its answers are those of Upgrade in Talos'
// internal/app/lifecycle/lifecycle.go, and like that it leaves the reboot to the client.
func (r *relay) upgrade(e *exchange) error {
	if !e.refusedInContainer() {
		return nil
	}

	var request machine.LifecycleServiceUpgradeRequest
	if err := proto.Unmarshal(e.request, &request); err != nil {
		return err
	}

	image := request.GetSource().GetImageName()
	if image == "" {
		e.err = status.Error(codes.InvalidArgument, "installer image name is required")
		return nil
	}

	version, found := r.lab.findRelease(image)
	if !found {
		e.err = status.Errorf(codes.Internal, "upgrade failed: installer image %q not found in containerd store", image)
		return nil
	}

	if err := r.hardware.setNextBoot(version); err != nil {
		return err
	}

	success := &machine.LifecycleServiceInstallProgress_ExitCode{ExitCode: 0}
	return e.answer(&machine.LifecycleServiceUpgradeResponse{Progress: &machine.LifecycleServiceInstallProgress{Response: success}})
}

// findRelease returns the version of an installer that was pulled. Talos names such an image by its digest.
func (l *Lab) findRelease(image string) (version string, found bool) {
	_, digest, _ := strings.Cut(image, "@")
	for _, version := range l.releases() {
		if l.registry.hasServed(fleet.VanillaSchematic+":"+version, digest) {
			return version, true
		}
	}

	return "", false
}
