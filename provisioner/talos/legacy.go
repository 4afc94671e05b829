package talos

import (
	"context"
	"fmt"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var upgradeModes = map[RebootMode]machine.UpgradeRequest_RebootMode{
	RebootDefault:    machine.UpgradeRequest_DEFAULT,
	RebootPowercycle: machine.UpgradeRequest_POWERCYCLE,
}

// upgradeLegacy sends the order. The node pulls the image and checks etcd before it answers, and
// installs afterwards.
func upgradeLegacy(ctx context.Context, c *session, host string, request UpgradeRequest) error {
	if err := request.check(ctx, c, host); err != nil {
		return err
	}
	_, err := c.UpgradeWithOptions(ctx, //nolint:staticcheck // older versions have no other call
		client.WithUpgradeImage(request.Image),
		client.WithUpgradeRebootMode(upgradeModes[request.Mode]),
		client.WithUpgradeStage(request.Stage),
	)
	if err != nil {
		return legacyError(ctx, c, host, request.Image, err)
	}
	return nil
}

// etcdRefusals are how the answers begin if a control plane's check of etcd has failed. The mutex
// is a lock in etcd for this check.
var etcdRefusals = []string{
	"error validating etcd for upgrade", "failed to acquire upgrade mutex", "failed to acquire upgrade lock", "failed to create etcd client",
}

// legacyError recognises refusals by their text, because their codes only belong to the underlying
// error. The prefixes are those of Talos 1.9 to 1.14 (v1alpha1_server.go).
func legacyError(ctx context.Context, c *session, host, image string, err error) error {
	s := status.Convert(err)
	if ctx.Err() != nil {
		return changeError(ctx, "the upgrade", host, err)
	}
	for _, text := range etcdRefusals {
		if strings.Contains(s.Message(), text) {
			return fmt.Errorf("upgrading %s: the node returned: %s: %w; check its members with `talosctl etcd status`", host, s.Message(), ErrEtcdRefuses)
		}
	}
	switch invalid := strings.Contains(s.Message(), "error validating installer image"); {
	case invalid && imageAbsent(s):
		return pullError(ctx, c, host, image, err)
	case invalid:
		return fmt.Errorf("upgrading %s: the node returned: %s; check its connection to the registry", host, redactorFor(ctx, c, image).clean(s.Message()))
	case s.Code() == codes.FailedPrecondition && strings.Contains(s.Message(), "not installed"):
		return fmt.Errorf("upgrading %s: the node returned: %s: %w; install it first", host, s.Message(), ErrNotInstalled)
	}
	return changeError(ctx, "the upgrade", host, err)
}
