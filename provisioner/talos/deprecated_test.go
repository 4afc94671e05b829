package talos_test

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAnAccessHasTheHostsAndRolesOfItsContext(t *testing.T) {
	t.Parallel()
	ca := newCA(t)
	config, err := clientconfig.FromBytes(talosconfig(t, ca, ca, time.Now().Add(time.Hour)))
	if err != nil {
		t.Fatal(err)
	}
	config.Contexts[config.Context].Nodes = []string{"10.0.0.9"}
	data, err := config.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	access, err := talos.ParseAccess(data, "")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([][]string{{"127.0.0.1"}, {"10.0.0.9"}, {"os:admin"}}, [][]string{access.Endpoints, access.Nodes, access.Roles}); diff != "" {
		t.Errorf("endpoints, nodes and roles (-want +got):\n%s", diff)
	}
}

func TestI9TheKernelCommandLineHasNoToken(t *testing.T) {
	t.Parallel()
	line := runtime.NewKernelCmdline()
	line.TypedSpec().Cmdline = "console=tty0 talos.config=http://10.0.0.1:8080/config/TOKEN talos.config.inline=KLUv siderolink.api=https://omni?jointoken=TOKEN agent.authKey=TOKEN vconsole.keymap=de quiet"
	n := newNode(t, "v1.13.9", noArgs)
	n.resources = append(n.resources, line)
	const want = "console=tty0 talos.config=[hidden] talos.config.inline=[hidden] siderolink.api=[hidden] agent.authKey=[hidden] vconsole.keymap=de quiet"
	if got := n.admin(t).Inspect(t.Context(), "127.0.0.1").Cmdline; got != want {
		t.Errorf("the command line is %q, want %q", got, want)
	}
}

func TestTheFingerprintIsThatOfTheServersKey(t *testing.T) {
	t.Parallel()
	node := startNode(t, talosnode.Start, config("v1.13.9"))
	dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}}
	conn, err := dialer.DialContext(t.Context(), "tcp", node.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	sum := sha256.Sum256(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo)
	got := talos.Prober{Port: portOf(node.Addr())}.Probe(t.Context(), "127.0.0.1").Fingerprint
	if want := base64.StdEncoding.EncodeToString(sum[:]); got != want {
		t.Errorf("the fingerprint is %q, want %q", got, want)
	}
}

func TestDetailsHaveTheKindOfKernelAndTheFallback(t *testing.T) {
	t.Parallel()
	booted := runtime.NewSecurityStateSpec(runtime.NamespaceName)
	booted.TypedSpec().BootedWithUKI = true
	fallback := runtime.NewMetaKey(runtime.NamespaceName, runtime.MetaKeyTagToID(meta.Upgrade))
	fallback.TypedSpec().Value = "A"
	n := newNode(t, "v1.13.9", noArgs)
	n.resources = append(n.resources, booted, fallback)
	if got, err := n.admin(t).Details(t.Context(), "127.0.0.1"); err != nil || !got.BootedWithUKI || got.UpgradeFallback != "A" {
		t.Errorf("details = %+v, %v", got, err)
	}
}

func TestServicesAreListedWithTheirHealth(t *testing.T) {
	t.Parallel()
	got, err := newNode(t, "v1.13.9", noArgs).admin(t).Services(t.Context(), "127.0.0.1")
	want := []talos.Service{
		{ID: "kubelet", State: "Running", Healthy: true, HealthKnown: true, Message: "Health check successful"},
		{ID: "etcd", State: "Running", Message: "Running pre state"},
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v; services (-want +got):\n%s", err, diff)
	}
}

func TestARebootCanBeForced(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.13.9", noArgs)
	if err := n.admin(t).Reboot(t.Context(), "127.0.0.1", talos.RebootForce); err != nil || !slices.Equal(n.machine.seen(), []string{"reboot FORCE"}) {
		t.Errorf("calls %q, %v", n.machine.seen(), err)
	}
}

func TestOptionsOfTheLegacyCallAreSentOrRefused(t *testing.T) {
	t.Parallel()
	n := newNode(t, "v1.13.9", noArgs)
	admin := n.admin(t)
	staged, forced := upgradeBy(talos.Lifecycle), upgradeBy(talos.Legacy)
	staged.Stage, staged.Force, staged.Preserve, forced.Mode = true, true, true, talos.RebootForce
	for _, request := range []talos.UpgradeRequest{staged, forced} {
		if err := admin.Upgrade(t.Context(), "127.0.0.1", request); err == nil || len(n.machine.seen()) > 0 {
			t.Errorf("%+v: calls %q, %v", request, n.machine.seen(), err)
		}
	}
	staged.API = talos.Legacy
	err := admin.Upgrade(t.Context(), "127.0.0.1", staged)
	want := &machine.UpgradeRequest{Image: installer, Stage: true, Force: true, Preserve: true}
	if diff := cmp.Diff(want, n.machine.request, protocmp.Transform()); err != nil || diff != "" {
		t.Errorf("%v; request (-want +got):\n%s", err, diff)
	}
}

func TestUpgradeWithResultChoosesTheCallAndReportsTheAnswer(t *testing.T) {
	t.Parallel()
	legacy := talos.UpgradeResult{API: talos.Legacy, Ack: "Upgrade request received", ActorID: "actor-1"}
	for name, tt := range map[string]struct {
		version, config string
		stage           bool
		want            talos.UpgradeResult
	}{
		"a new node":          {"v1.13.9", noArgs, false, talos.UpgradeResult{API: talos.Lifecycle, Exited: true, Lines: []string{"copying"}}},
		"an installer fails":  {"v1.13.9", noArgs, false, talos.UpgradeResult{API: talos.Lifecycle, Exited: true, ExitCode: 3, Lines: []string{"copying"}}},
		"an old node":         {"v1.12.11", noArgs, false, legacy},
		"kernel arguments":    {"v1.13.9", withArgs, false, legacy},
		"an option of legacy": {"v1.13.9", noArgs, true, legacy},
	} {
		n := newNode(t, tt.version, tt.config)
		n.lifecycle.say, n.lifecycle.code = []string{"copying\n"}, &tt.want.ExitCode
		got, err := n.admin(t).UpgradeWithResult(t.Context(), "127.0.0.1", talos.UpgradeRequest{Image: installer, Stage: tt.stage})
		if diff := cmp.Diff(tt.want, got, cmpopts.IgnoreFields(got, "Reason")); diff != "" || got.Reason == "" || (err != nil) != (got.ExitCode != 0) {
			t.Errorf("%s: reason %q, %v; result (-want +got):\n%s", name, got.Reason, err, diff)
		}
	}
}

func TestANodeGoesBackOnlyAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	const host = "127.77.3.93"
	admin, old := installed(t, host, "v1.12.11", talosnode.Faults{})
	wantKind(t, admin.Rollback(t.Context(), host), talos.ErrRollbackRefused)
	if err := admin.Upgrade(t.Context(), host, upgradeTo("v1.13.9", talos.Legacy)); err != nil {
		t.Fatal(err)
	}
	upgraded := inspectUntilReady(t, admin, host, old.BootID)
	if err := admin.Rollback(t.Context(), host); err != nil {
		t.Fatal(err)
	}
	if back := inspectUntilReady(t, admin, host, upgraded.BootID); upgraded.Version != "v1.13.9" || back.Version != "v1.12.11" {
		t.Errorf("it ran %s, and then %s", upgraded.Version, back.Version)
	}
}

func TestCapabilitiesFollowTheMinorVersion(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]talos.Capabilities{
		"v1.9.5":      {Minor: 9, RebootMode: true},
		"v1.10.0":     {Minor: 10, RebootMode: true, VersionResource: true, DiskTransport: true},
		"v1.12.11":    {Minor: 12, RebootMode: true, VersionResource: true, DiskTransport: true, CmdlineResource: true, Tested: true},
		"1.14.0-rc.1": {Minor: 14, VersionCall: true, VersionResource: true, DiskTransport: true, CmdlineResource: true, BusyError: true, Lifecycle: true},
		"v1.8.4":      {}, "v1.15.0": {}, "latest": {},
	} {
		if got, err := talos.CapabilitiesOf(version); got != want || (err != nil) != (want.Minor == 0) {
			t.Errorf("%s: %+v, %v; want %+v", version, got, err, want)
		}
	}
}
