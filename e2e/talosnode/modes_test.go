package talosnode_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	configres "github.com/siderolabs/talos/pkg/machinery/resources/config"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/talos-provision/provision/e2e/talosnode"
)

const (
	modeAuto     = machine.ApplyConfigurationRequest_AUTO
	modeReboot   = machine.ApplyConfigurationRequest_REBOOT
	modeNoReboot = machine.ApplyConfigurationRequest_NO_REBOOT
	modeStaged   = machine.ApplyConfigurationRequest_STAGED
	modeTry      = machine.ApplyConfigurationRequest_TRY
)

// withKey adds a key to the section machine.
func withKey(config []byte, key string) []byte {
	return bytes.Replace(config, []byte("\nmachine:\n"), []byte("\nmachine:\n    "+key+" # a comment\n"), 1)
}

// configResource returns the bytes of a resource MachineConfig, or nil if it does not exist.
func configResource(t *testing.T, c *client.Client, id string) []byte {
	t.Helper()
	r, err := safe.StateGetByID[*configres.MachineConfig](t.Context(), c.COSI, id)
	if state.IsNotFoundError(err) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	data, err := r.Provider().Bytes()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func tryConfig(t *testing.T, c *client.Client, data []byte, timeout time.Duration) {
	t.Helper()
	if _, err := c.ApplyConfiguration(t.Context(), &machine.ApplyConfigurationRequest{Data: data, Mode: modeTry, TryModeTimeout: durationpb.New(timeout)}); err != nil {
		t.Fatal(err)
	}
}

func runsConfig(node *talosnode.Node, data []byte) func(context.Context) bool {
	return func(context.Context) bool { return bytes.Equal(node.ActiveConfig(), data) }
}

func TestModeAndVersionDecideWhatIsActiveAndStored(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	old := bytes.ReplaceAll(pki.config(t, controlPlane), []byte(":v1.33.1"), []byte(":v1.32.1")) // 1.9 runs it too
	const sysctl, env = `sysctls: {vm.swappiness: "1"}`, "env: {TOKEN: hunter2}"
	tests := []struct {
		version, key              string
		mode, effective           machine.ApplyConfigurationRequest_Mode
		want                      codes.Code
		active, stored, published bool
	}{
		{"v1.13.9", sysctl, modeAuto, modeNoReboot, codes.OK, true, true, true},
		{"v1.9.6", sysctl, modeAuto, modeNoReboot, codes.OK, true, true, false},
		{"v1.13.9", sysctl, modeTry, modeTry, codes.OK, true, false, false},
		{"v1.13.9", env, modeAuto, modeReboot, codes.OK, true, true, false},
		{"v1.13.9", env, modeNoReboot, 0, codes.InvalidArgument, false, false, false},
		{"v1.13.9", env, modeTry, 0, codes.InvalidArgument, false, false, false},
		{"v1.13.9", env, modeStaged, modeStaged, codes.OK, false, true, true},
		{"v1.14.1", env, modeAuto, modeNoReboot, codes.OK, true, true, true},
		{"v1.14.1", env, modeTry, modeTry, codes.OK, true, false, false},
	}
	for _, tt := range tests {
		t.Run(tt.version+"/"+tt.mode.String()+"/"+tt.key[:3], func(t *testing.T) {
			t.Parallel()
			disk, next := configuredDisk(old), withKey(old, tt.key)
			node := booted(t, talosnode.Config{Version: tt.version, Disk: disk})
			c := pki.admin(t, node)
			answer, err := c.ApplyConfiguration(t.Context(), &machine.ApplyConfigurationRequest{Data: next, Mode: tt.mode})
			if status.Code(err) != tt.want || err != nil && !strings.Contains(err.Error(), "hunter2") {
				t.Fatalf("error = %v, want %s and the difference", err, tt.want)
			}
			if err == nil && answer.GetMessages()[0].GetMode() != tt.effective {
				t.Errorf("mode = %s, want %s", answer.GetMessages()[0].GetMode(), tt.effective)
			}
			if err == nil && tt.effective == modeReboot {
				eventually(t, "the reboot", runsConfig(node, next))
				c = pki.admin(t, node)
			}
			got := [...]bool{
				bytes.Equal(configResource(t, c, configres.ActiveID), next),
				bytes.Equal(disk.State().MachineConfig, next),
				bytes.Equal(configResource(t, c, configres.PersistentID), next),
			}
			if want := [...]bool{tt.active, tt.stored, tt.published}; got != want {
				t.Errorf("active, stored and published as persistent = %v, want %v", got, want)
			}
		})
	}
}

func TestTriedConfigGoesBackToWhatWasActive(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	old := pki.config(t, controlPlane)
	first, second := withKey(old, "nodeAnnotations: {a: b}"), withKey(old, "nodeAnnotations: {c: d}")
	node := booted(t, talosnode.Config{Disk: configuredDisk(old)})
	c := pki.admin(t, node)
	tryConfig(t, c, first, time.Millisecond)
	eventually(t, "the old config", runsConfig(node, old))
	tryConfig(t, c, first, time.Hour)
	tryConfig(t, c, second, time.Millisecond)
	eventually(t, "the first tried config", runsConfig(node, first))
}

// The node with 1.14 shows when the time of the try is over.
func TestDryRunStopsTheTimerOfATryBefore114(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	old := pki.config(t, controlPlane)
	tried := withKey(old, "nodeAnnotations: {a: b}")
	nodes := make([]*talosnode.Node, 0, 2)
	for _, version := range []string{"v1.13.9", "v1.14.1"} {
		node := booted(t, talosnode.Config{Version: version, Disk: configuredDisk(old)})
		c := pki.admin(t, node)
		tryConfig(t, c, tried, 3*time.Second)
		if _, err := c.ApplyConfiguration(t.Context(), &machine.ApplyConfigurationRequest{Data: []byte("a: b"), DryRun: true}); err == nil {
			t.Fatal("an invalid config was accepted")
		}
		nodes = append(nodes, node)
	}
	eventually(t, "1.14 goes back", runsConfig(nodes[1], old))
	if !bytes.Equal(nodes[0].ActiveConfig(), tried) {
		t.Error("1.13 went back")
	}
}

func TestFirewallRulesStopNewConnectionsOnly(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	old := pki.config(t, controlPlane)
	node := booted(t, talosnode.Config{Address: "127.48.0.1:0", Disk: configuredDisk(old)})
	c := pki.admin(t, node)
	const block = "---\napiVersion: v1alpha1\nkind: NetworkDefaultActionConfig\ningress: block\n"
	rule := func(subnet string) string {
		return "---\napiVersion: v1alpha1\nkind: NetworkRuleConfig\nname: api\nportSelector: {ports: [50000], protocol: tcp}\ningress: [{subnet: " + subnet + "}]\n"
	}
	for rules, want := range map[string]bool{
		block: false, block + rule("127.0.0.0/8"): true, block + rule("10.0.0.0/8"): false,
		rule("127.0.0.0/8"): true, rule("10.0.0.0/8"): false, "": true,
	} {
		tryConfig(t, c, append(bytes.Clone(old), rules...), time.Hour)
		if got := isOpen(t.Context(), node.Addr().String()); got != want {
			t.Errorf("open = %t with\n%s", got, rules)
		}
	}
}

func TestRequestForAnotherNodeIsRefused(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	c := pki.admin(t, booted(t, talosnode.Config{Address: "127.48.0.2:0", Disk: configuredDisk(pki.config(t, controlPlane))}))
	for target, want := range map[string]codes.Code{"127.48.0.2": codes.OK, "127.48.0.3": codes.Unimplemented} {
		if _, err := c.Version(client.WithNodes(t.Context(), target)); status.Code(err) != want {
			t.Errorf("nodes %s: %v", target, err)
		}
		if _, err := machineStatus(client.WithNode(t.Context(), target), c); status.Code(err) != want {
			t.Errorf("node %s: %v", target, err)
		}
	}
}
