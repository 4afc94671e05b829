package talos

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/inventory/release"
)

// This file reads what holds up a boot.

// readFailedVolumes needs the task. A volume without a disk has the phase failed too (locate.go in controllers/block/internal/volumes).
func (r *Running) readFailedVolumes(ctx context.Context, c *session) error {
	volumes, err := safe.StateListAll[*block.VolumeStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the volumes", err)
	}

	for v := range volumes.All() {
		if v.TypedSpec().Phase != block.VolumePhaseFailed {
			continue
		}

		id := printable(v.Metadata().ID())
		isAwaited := id == constants.EphemeralPartitionLabel || strings.HasPrefix(r.Stall.Task, "mount") || r.holdsUpTPMLock(ctx, c, v.Metadata().ID())

		r.Stall.Volumes = append(r.Stall.Volumes, StalledVolume{
			ID: id, Error: condense(redactorFor(ctx, c, "").clean(v.TypedSpec().ErrorMessage)),
			StopsBoot: isAwaited && r.Stage == runtime.MachineStageBooting.String(),
		})
	}

	return nil
}

// holdsUpTPMLock reports whether a volume has a TPM key. Since Talos 1.14.9, the CRI only starts when all of those are open
// (hack/release.toml of Talos 1.15.0, "CRI Waits for the TPM Lock").
func (r *Running) holdsUpTPMLock(ctx context.Context, c *session, volume string) bool {
	version, _ := release.Parse(r.Version)
	if version.Minor < 14 || version.Minor == 14 && version.Patch < 9 {
		return false
	}

	config, err := safe.StateGetByID[*block.VolumeConfig](ctx, c.State(), volume)
	isTPM := func(key block.EncryptionKey) bool { return key.Type == block.EncryptionKeyTPM }

	return err == nil && slices.ContainsFunc(config.TypedSpec().Encryption.Keys, isTPM)
}

// taskEvent matches the lines of runTask in Talos' v1alpha1_controller.go. In a container, they have a time.
var taskEvent = regexp.MustCompile(`task (\w+) \(\d+/\d+\): (?:[\d/]+ [\d:.]+ )?(starting\n|done, |failed: )`)

// findUnfinishedTask returns "" for the last task, because the unmet conditions say which services that waits for.
func findUnfinishedTask(log string) string {
	var running []string

	for _, event := range taskEvent.FindAllStringSubmatch(log, -1) {
		task := event[1]
		running = slices.DeleteFunc(running, func(other string) bool { return other == task })

		if event[2] == "starting\n" && task != "startAllServices" {
			running = append(running, task)
		}
	}

	if len(running) == 0 {
		return ""
	}

	return running[len(running)-1]
}

// pullFailure matches the error of Pull in Talos' internal/pkg/containers/image. The pattern for the image leaves out credentials.
var pullFailure = regexp.MustCompile(`(?s)failed to pull image "([\w./-]+(?::\d+/[\w./-]+)?(?::[\w.-]+)?(?:@sha256:\w+)?)": (.*)`)

// cleanKeepingImage is clean, but shows which image could not be pulled.
func (r *redactor) cleanKeepingImage(message string) string {
	match := pullFailure.FindStringSubmatch(message)
	if match == nil {
		return r.clean(message)
	}

	image := match[1]
	cause := errorList.ReplaceAllString(trimImage(match[2], image), "")
	cause = strings.TrimLeft(strings.ReplaceAll(cause, "failed to pull image: ", ""), " \n\t")
	cause, _, _ = strings.Cut(cause, "\n") // each further line is another attempt

	return fmt.Sprintf("failed to pull image %q: %s", image, condense(r.clean(cause)))
}

// findFailedPull returns the zero Pull unless etcd or the kubelet lacks its image. Talos retries for 20 minutes, and only logs the
// error meanwhile. Then the service stays Failed (PullWithRetriesAndTimeout).
func findFailedPull(ctx context.Context, c *session, host string, services []Service) StalledPull {
	for _, s := range services {
		if s.ID != "etcd" && s.ID != string(Kubelet) {
			continue
		}

		var message string

		switch s.State {
		case "Failed":
			message = s.Message
		case "Preparing":
			message = readPendingPull(ctx, c, host, s.ID)
		}

		if match := pullFailure.FindStringSubmatch(message); match != nil {
			return StalledPull{Service: s.ID, Image: match[1], Error: match[2], GaveUp: s.State == "Failed"}
		}
	}

	return StalledPull{}
}

// readPendingPull returns the last error about the image of a service, unless that image has arrived since.
func readPendingPull(ctx context.Context, c *session, host, service string) string {
	image, err := readServiceImage(ctx, c, service)
	if err != nil {
		return ""
	}

	if has, err := hasSystemImage(ctx, c, image); has || err != nil {
		return ""
	}

	logged, _ := readRetriedError(ctx, c, host, image) // the wait is reported without it
	if logged == "" {
		return ""
	}

	return redactorFor(ctx, c, "").cleanKeepingImage(logged)
}
