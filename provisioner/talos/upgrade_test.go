package talos_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	noArgs     = "version: v1alpha1\nmachine:\n  type: worker\n"
	withArgs   = "version: v1alpha1\nmachine:\n  install:\n    extraKernelArgs: [console=ttyS1, intel_iommu=on]\n"
	withUKIArg = withArgs + "    grubUseUKICmdline: true\n"
	// of14 has a kind of document that this client does not know.
	of14 = "apiVersion: v1alpha1\nkind: UnattendedInstallConfig\ndisk: /dev/sda\n---\n" + noArgs
)

// upgradeBy asks for an upgrade by one of the calls.
func upgradeBy(api talos.UpgradeAPI) talos.UpgradeRequest {
	return talos.UpgradeRequest{Image: installer, API: api, Timeout: time.Minute}
}

// A version may be misleading: an alpha of 1.13 does not have this service.
func TestUpgradeByACallThatIsNotThere(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.12.11", noArgs)
	err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle))
	if !errors.Is(err, talos.ErrNotSupported) || len(n.machine.seen()) != 0 {
		t.Errorf("error = %v after %q, want ErrNotSupported and no other call", err, n.machine.seen())
	}
}

func TestLegacyUpgradeHandsItsOptionsOn(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.12.11", noArgs)
	request := upgradeBy(talos.Legacy)
	request.Mode = talos.RebootPowercycle
	request.Stage = true
	if err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", request); err != nil {
		t.Fatal(err)
	}
	want := &machine.UpgradeRequest{Image: installer, Stage: true, RebootMode: machine.UpgradeRequest_POWERCYCLE}
	if diff := cmp.Diff(want, n.machine.request, protocmp.Transform()); diff != "" {
		t.Errorf("request (-want +got):\n%s", diff)
	}
}

// These are the errors of the older call, in the words of Talos.
func TestLegacyRefusalsAreToldApart(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		answer error
		want   error
	}{
		"two members":        {unknown("error validating etcd for upgrade: etcd member count(2) is insufficient to maintain quorum if upgrade commences"), talos.ErrEtcdRefuses},
		"an unhealthy one":   {status.Error(codes.DeadlineExceeded, "error validating etcd for upgrade: etcd member 0001 is not healthy; all members must be healthy to perform an upgrade: context deadline exceeded"), talos.ErrEtcdRefuses},
		"another one's turn": {unknown("failed to acquire upgrade mutex: mutex: Locked by another session"), talos.ErrEtcdRefuses},
		"the same in 1.9":    {unknown("failed to acquire upgrade lock: context deadline exceeded"), talos.ErrEtcdRefuses},
		"no tag":             {unknown(`error validating installer image "x": failed to resolve reference "x": x: not found`), talos.ErrImageNotFound},
		"no schematic":       {unknown(`error validating installer image "x": unexpected status from HEAD request to https://f/v2/x: 400 Bad Request`), talos.ErrImageNotFound},
		"no registry":        {unknown(`error validating installer image "x": dial tcp: lookup f: no such host`), nil},
		"not installed":      {status.Error(codes.FailedPrecondition, "Talos is not installed"), talos.ErrNotInstalled},
		"in a container":     {status.Error(codes.FailedPrecondition, "method is not supported in container mode"), nil},
		"not allowed":        {status.Error(codes.PermissionDenied, "not authorized"), talos.ErrNotAuthorized},
		"gone in 1.18":       {status.Error(codes.Unimplemented, "gone"), talos.ErrNotSupported},
		"the answer is lost": {status.Error(codes.Unavailable, "error reading from server: EOF"), talos.ErrOutcomeUnknown},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "v1.12.11", noArgs)
			n.machine.refusal = tt.answer
			err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Legacy))
			wantKind(t, err, tt.want)
			if !contains(err, status.Convert(tt.answer).Message()) {
				t.Errorf("error = %q, want the node's words in it", err)
			}
		})
	}
}

func contains(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }

// kinds are the kinds of upgrade failures. An error has at most one of them.
var kinds = []error{
	talos.ErrImageNotFound, talos.ErrUpgradeInProgress, talos.ErrNotInstalled, talos.ErrInstallerFailed, talos.ErrEtcdRefuses,
	talos.ErrNotSupported, talos.ErrNotAuthorized, talos.ErrOutcomeUnknown, talos.ErrNotConfirmed,
}

func wantKind(t *testing.T, err, want error) {
	t.Helper()
	if err == nil {
		t.Fatal("no error")
	}
	for _, kind := range kinds {
		if errors.Is(err, kind) != errors.Is(want, kind) {
			t.Errorf("error = %q is %q: %t", err, kind, errors.Is(err, kind))
		}
	}
}

// I5: before each change, the machine is identified on the same connection.
func TestNothingIsChangedOnAMachineThatIsNotConfirmed(t *testing.T) {
	t.Parallel()
	changes := map[string]func(talos.Admin) error{
		"Pull":    func(a talos.Admin) error { return a.Pull(t.Context(), "127.0.0.1", installer, nil) },
		"Upgrade": func(a talos.Admin) error { return a.Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle)) },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "v1.13.9", noArgs)
			admin := n.admin(t)
			admin.Confirm = func(f identity.Facts) error {
				if f.Serial != "S-1" {
					t.Errorf("serial = %q, want that of the node", f.Serial)
				}
				return errors.New("another machine")
			}
			wantKind(t, change(admin), talos.ErrNotConfirmed)
			if calls := n.machine.seen(); len(calls) != 0 {
				t.Errorf("calls = %q, want none", calls)
			}
			admin.Confirm = func(identity.Facts) error { return nil }
			if err := change(admin); err != nil || len(n.machine.seen()) == 0 {
				t.Errorf("confirmed: %v after %q", err, n.machine.seen())
			}
		})
	}
}
