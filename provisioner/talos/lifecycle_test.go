package talos_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	configres "github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/provisioner/talos"
)

func code(c int32) *int32 { return &c }

// home-operations/tuppr#460: "version mismatch" hid the installer's output. siderolabs/talos#10986,
// #10859, #11156: an exit code other than 0 is a failure. The node sends pieces of 512 bytes, which
// are not lines.
func TestIssue460WhatTheInstallerSaysIsKept(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.13.9", noArgs)
	n.lifecycle.say = []string{"running Talos inst", "aller v1.14.1\npreflight checks\n\nError: failed to pro", "be bootloader on upgrade: ", `unknown kind "UnattendedInstallConfig"`}
	n.lifecycle.code = code(1)
	var lines []string
	request := upgradeBy(talos.Lifecycle)
	request.Line = func(line string) { lines = append(lines, line) }
	err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", request)
	wantKind(t, err, talos.ErrInstallerFailed)
	want := []string{"running Talos installer v1.14.1", "preflight checks", `Error: failed to probe bootloader on upgrade: unknown kind "UnattendedInstallConfig"`}
	if diff := cmp.Diff(want, lines); diff != "" {
		t.Errorf("lines (-want +got):\n%s", diff)
	}
	if !contains(err, "exit code 1") || !contains(err, want[2]) {
		t.Errorf("error = %q, want the code and the last words", err)
	}
}

// The service "should not respond with error even if exit code is non-zero". So a missing exit code
// must be a failure too, whatever else was sent.
func TestAMissingExitCodeIsAFailure(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.13.9", noArgs)
	n.lifecycle.say, n.lifecycle.code = []string{"installation of v1.14.1 complete\n"}, nil
	err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle))
	wantKind(t, err, talos.ErrInstallerFailed)
	if !contains(err, "reported no exit code") {
		t.Errorf("error = %v", err)
	}
}

// home-operations/tuppr#575: exit code 0 means that the boot files are written. The call ends then
// and does not reboot the node.
func TestIssue575TheInstallerDoesNotReboot(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.13.9", noArgs)
	if err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle)); err != nil {
		t.Fatal(err)
	}
	// The image is pulled first, because one that was pulled hours ago may be deleted.
	if diff := cmp.Diff([]string{"pull CRI/NS_SYSTEM " + installer, "install " + installer + pinned}, n.machine.seen()); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
}

func TestUnderSELinuxTheInstallerRunsInTheContainerdInMemory(t *testing.T) {
	t.Parallel()

	for state, want := range map[runtime.SELinuxState]common.ContainerDriver{
		runtime.SELinuxStateEnforcing:  common.ContainerDriver_CONTAINERD,
		runtime.SELinuxStatePermissive: common.ContainerDriver_CRI,
	} {
		security := runtime.NewSecurityStateSpec(runtime.NamespaceName)
		security.TypedSpec().SELinuxState = state

		n := newNode(t, "v1.15.0", noArgs)
		n.resources = append(n.resources, security)

		if err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle)); err != nil {
			t.Fatal(err)
		}

		pull := n.machine.seen()[0]
		if pull != "pull "+want.String()+"/NS_SYSTEM "+installer || n.lifecycle.driver != want {
			t.Errorf("if SELinux is %s, the node gets %q and installs in %s, want %s", state, pull, n.lifecycle.driver, want)
		}
	}
}

func TestLifecycleRefusalsAreToldApart(t *testing.T) {
	t.Parallel()
	tests := map[string]struct{ answer, want error }{
		"another one":        {status.Error(codes.FailedPrecondition, "another installation/upgrade is already in progress"), talos.ErrUpgradeInProgress},
		"not installed":      {status.Error(codes.FailedPrecondition, "machine is not installed"), talos.ErrNotInstalled},
		"in a container":     {status.Error(codes.FailedPrecondition, "upgrade is not supported in container mode"), nil},
		"deleted meanwhile":  {status.Error(codes.Internal, "upgrade failed: installer image \"x\" not found in containerd store: x: not found"), talos.ErrImageNotFound},
		"no container":       {status.Error(codes.Internal, "upgrade failed: failed to create container: no space left on device"), talos.ErrInstallerFailed},
		"no disk":            {status.Error(codes.Internal, "system disk not found"), talos.ErrInstallerFailed},
		"not allowed":        {status.Error(codes.PermissionDenied, "not authorized"), talos.ErrNotAuthorized},
		"a cut stream":       {status.Error(codes.Internal, "stream terminated by RST_STREAM with error code: INTERNAL_ERROR"), talos.ErrOutcomeUnknown},
		"the node goes down": {status.Error(codes.Unavailable, "error reading from server: EOF"), talos.ErrOutcomeUnknown},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "v1.13.9", noArgs)
			n.lifecycle.code, n.lifecycle.err = nil, tt.answer
			err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle))
			wantKind(t, err, tt.want)
			if !contains(err, status.Convert(tt.answer).Message()) {
				t.Errorf("error = %q, want the node's words in it", err)
			}
		})
	}
}

// A wrong tag must be reported before the installer starts.
func TestUpgradeOfAnImageThatIsNotThere(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.13.9", noArgs)
	n.registry.err = status.Error(codes.NotFound, "error pulling image: x: not found")
	wantKind(t, n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle)), talos.ErrImageNotFound)
	if calls := n.machine.seen(); len(calls) != 1 {
		t.Errorf("calls = %q, want the pull only", calls)
	}
}

// The node goes down during the call, which cuts the connection.
func TestAnUpgradeThatIsCutMayHaveHappened(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.13.9", noArgs)
	n.lifecycle.say, n.lifecycle.code = []string{"writing\n"}, nil
	n.lifecycle.hang = func(context.Context) { go n.server.Stop() }
	n.lifecycle.err = status.Error(codes.Canceled, "")
	wantKind(t, n.admin(t).Upgrade(t.Context(), "127.0.0.1", upgradeBy(talos.Lifecycle)), talos.ErrOutcomeUnknown)
}

// siderolabs/talos#14242, siderolabs/terraform-provider-talos#367: after a kexec a connection may
// stay half open, and no answer comes.
func TestIssue14242AHalfOpenConnectionEndsWithTheTimeout(t *testing.T) {
	t.Parallel()
	orders := map[string]func(context.Context, talos.Admin, time.Duration) error{
		"an upgrade": func(ctx context.Context, a talos.Admin, timeout time.Duration) error {
			return a.Upgrade(ctx, "127.0.0.1", talos.UpgradeRequest{Image: installer, API: talos.Lifecycle, Timeout: timeout})
		},
		"a pull within a time": func(ctx context.Context, a talos.Admin, timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return a.Pull(ctx, "127.0.0.1", installer, nil)
		},
	}
	for name, order := range orders {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// On a busy machine the request may not be sent in time. Then the timeout is increased.
			for timeout := time.Second; ; timeout *= 3 {
				if err := frozenAt(t, order, timeout); err != nil {
					if !errors.Is(err, context.DeadlineExceeded) || strings.HasPrefix(name, "an upgrade") != errors.Is(err, talos.ErrOutcomeUnknown) {
						t.Errorf("error = %v, want the end of the time", err)
					}
					return
				}
			}
		})
	}
}

// frozenAt sends the request over a connection that freezes when the node has received it. It
// returns nil if the request never arrived.
func frozenAt(t *testing.T, order func(context.Context, talos.Admin, time.Duration) error, timeout time.Duration) error {
	t.Helper()
	n := newNode(t, "v1.13.9", noArgs)
	freeze, port := newFreezer(t, n.start(t))
	var got sync.Once
	came := false
	stop := func(ctx context.Context) {
		got.Do(func() { came = true; freeze.freeze() })
		<-ctx.Done()
	}
	n.lifecycle.say, n.lifecycle.hang = []string{"writing\n"}, stop
	n.registry.hang = stop
	if strings.Contains(t.Name(), "upgrade") {
		n.registry.hang = nil
	}
	ctx, cancel := context.WithTimeoutCause(t.Context(), timeout+time.Minute, errors.New("it hangs"))
	defer cancel()
	err := order(ctx, adminOf(t, n.ca, port), timeout)
	if err == nil {
		t.Fatal("no error over a frozen connection")
	}
	n.server.Stop() // the handler has finished after this
	got.Do(func() {})
	if !came {
		return nil
	}
	return err
}

// I9: the installer reads the machine config, and its output may quote it. If the talosconfig may
// not read the config, less output is shown.
func TestNothingOfAMachineConfigIsInTheInstallersLines(t *testing.T) {
	t.Parallel()
	const config = noArgs + "  token: hunter2secret\n  ca:\n    key: c2VjcmV0LWtleS1vZi10aGUtY2E=\n---\napiVersion: v1alpha1\nkind: WireguardConfig\nprivateKey: wg-private-key-0123\n"
	say := []string{
		"Error: yaml: line 3: cannot unmarshal !!str `hunter2secret` into int\n",
		"failed: \"c2VjcmV0LWtleS1vZi10aGUtY2E=\" is no key for factory.talos.dev\n",
		"unknown keys found during decoding:\nprivateKey: wg-private-key-0123\n    - more: wg-private-key-0123\n",
	}
	for name, denied := range map[string][]resource.Type{"config known": nil, "config not readable": {configres.MachineConfigType}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "v1.13.9", config)
			n.lifecycle.say, n.lifecycle.code, n.denied = say, nil, denied
			n.lifecycle.err = status.Error(codes.Internal, "upgrade failed: `hunter2secret`")
			var handedOn strings.Builder
			request := upgradeBy(talos.Lifecycle)
			request.Line = func(line string) { handedOn.WriteString(line + "\n") }
			err := n.admin(t).Upgrade(t.Context(), "127.0.0.1", request)
			wantKind(t, err, talos.ErrInstallerFailed)
			shown := handedOn.String() + err.Error()
			for _, secret := range []string{"hunter2", "c2VjcmV0", "wg-private"} {
				if strings.Contains(shown, secret) {
					t.Errorf("%q is shown in\n%s", secret, shown)
				}
			}
			for _, keep := range []string{"yaml: line 3", "is no key for factory.talos.dev", "privateKey:", "more:"} {
				if !strings.Contains(shown, keep) {
					t.Errorf("%q is not kept in\n%s", keep, shown)
				}
			}
		})
	}
}
