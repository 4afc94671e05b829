package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// upgradeLifecycle pulls the image and runs the installer. It always pulls, because an image from
// an earlier pull may have been deleted.
func upgradeLifecycle(ctx context.Context, c *session, host string, request UpgradeRequest) error {
	lines := &installerLines{redact: redactorFor(ctx, c, request.Image), emit: request.Line}
	where := chooseInstallerImages(ctx, c)
	name, err := pullImage(ctx, c, host, request.Image, where, nil)
	if err != nil {
		return err
	}
	if err := request.check(ctx, c, host); err != nil {
		return err
	}
	stream, err := c.LifecycleService().Upgrade(ctx, &machine.LifecycleServiceUpgradeRequest{
		Containerd: where, Source: &machine.InstallArtifactsSource{ImageName: name},
	})
	for err == nil {
		var answer *machine.LifecycleServiceUpgradeResponse
		if answer, err = stream.Recv(); err != nil {
			break
		}
		switch said := answer.GetProgress().GetResponse().(type) {
		case *machine.LifecycleServiceInstallProgress_Message:
			lines.write(said.Message)
		case *machine.LifecycleServiceInstallProgress_ExitCode:
			lines.flush()
			if said.ExitCode == 0 {
				return nil
			}
			return lines.explain(fmt.Errorf("upgrading %s: %w with exit code %d", host, ErrInstallerFailed, said.ExitCode))
		}
	}
	lines.flush()
	return lines.explain(lifecycleError(ctx, host, lines.redact, err))
}

// requireNoInstaller returns an ErrUpgradeInProgress while an installer of the lifecycle API runs, which
// outlives its client. It sends a request without an image. That installs nothing, and Talos tries its
// lock before it rejects it (Upgrade in internal/app/lifecycle/lifecycle.go).
func requireNoInstaller(ctx context.Context, c *session, host string) error {
	stream, err := c.LifecycleService().Upgrade(ctx, &machine.LifecycleServiceUpgradeRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	switch s := status.Convert(err); {
	case isLocked(s):
		return fmt.Errorf("upgrading %s: %w; wait for it to finish", host, ErrUpgradeInProgress)
	case lost[s.Code()]:
		return callError(ctx, "looking for a running installer", host, err)
	}
	return nil // the order itself reports every other refusal
}

func isLocked(s *status.Status) bool {
	return s.Code() == codes.FailedPrecondition && strings.Contains(s.Message(), "already in progress")
}

// redactorFor hides the secrets of the node's machine config. If the config cannot be read, it
// hides everything that looks like a value.
func redactorFor(ctx context.Context, c *session, image string) *redactor {
	config, err := readConfig(ctx, c)
	redact := newRedactor(config)
	redact.strict = err != nil
	redact.harmless[image] = true
	return redact
}

// explain adds the last lines of the installer to an error.
func (l *installerLines) explain(err error) error {
	if len(l.kept) == 0 {
		return err
	}
	return fmt.Errorf("%w; last output: %s", err, l.last())
}

// lifecycleError converts an error of the service. The service only returns errors if no installer
// has ended: it "should not respond with error even if exit code is non-zero" (lifecycle.proto).
func lifecycleError(ctx context.Context, host string, redact *redactor, err error) error {
	s := status.Convert(err)
	raw, text := s.Message(), redact.clean(s.Message())
	switch {
	case errors.Is(err, io.EOF):
		return fmt.Errorf("upgrading %s: %w: it reported no exit code", host, ErrInstallerFailed)
	case ctx.Err() != nil:
	case isLocked(s):
		return fmt.Errorf("upgrading %s: the node returned: %s: %w; wait for it to finish, or reboot to abort it", host, text, ErrUpgradeInProgress)
	case s.Code() == codes.FailedPrecondition && strings.Contains(raw, "not installed"):
		return fmt.Errorf("upgrading %s: the node returned: %s: %w; install it first", host, text, ErrNotInstalled)
	case s.Code() == codes.Internal && strings.Contains(raw, "not found in containerd store"):
		return fmt.Errorf("upgrading %s: the node returned: %s: %w; pull it again", host, text, ErrImageNotFound)
	case s.Code() == codes.Internal && (strings.HasPrefix(raw, "upgrade failed:") || strings.Contains(raw, "system disk")):
		return fmt.Errorf("upgrading %s: the node returned: %s: %w", host, text, ErrInstallerFailed)
	}
	return changeError(ctx, "the upgrade", host, status.Error(s.Code(), text))
}
