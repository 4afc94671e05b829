package compare_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// leased is a node that has its hostname from DHCP.
type leased string

func (leased) Configs(context.Context, string) (active, stored []byte, err error) {
	return []byte("machine: {type: worker}"), nil, nil
}

func (l leased) Inspect(context.Context, string) talos.Running {
	return talos.Running{Hostname: string(l)}
}

func TestAHostnameMayOnlyBePinnedToTheOneThatTheNodeReports(t *testing.T) {
	t.Parallel()
	wanted, err := machineconfig.Parse([]byte("machine: {type: worker, network: {hostname: a}}"))
	if err != nil {
		t.Fatal(err)
	}
	for node, want := range map[leased][]string{"a": nil, "b": {"hostname"}, "": {"hostname"}} {
		d, err := compare.OfNode(t.Context(), node, "node", inventory.Node{}, wanted)
		if err != nil || len(d.Keys) != 1 || !slices.Equal(d.Breaks(), want) {
			t.Errorf("a node called %q: %v, %v", node, d.Keys, err)
		}
	}
}

// release is a node that runs a version of Talos.
type release struct {
	leased
	version string
}

func (r release) Inspect(context.Context, string) talos.Running {
	return talos.Running{Version: r.version}
}

func TestARegistryLoginOnlyNeedsARebootBeforeTalos114(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"machine: {type: worker, registries: {config: {a.example: {auth: {username: me}}}}}",
		"machine: {type: worker}\n---\n{apiVersion: v1alpha1, kind: RegistryAuthConfig, name: a.example, username: me}",
	} {
		wanted, err := machineconfig.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		for version, reboots := range map[string]bool{"v1.13.9": true, "v1.14.0": false, "v1.15.1": false} {
			d, err := compare.OfNode(t.Context(), release{version: version}, "node", inventory.Node{}, wanted)
			if err != nil || len(d.Keys) != 1 || d.NeedsReboot() != reboots || (d.Live.Data() == nil) != reboots {
				t.Errorf("%s: %+v, %v", version, d.Keys, err)
			}
		}
		if _, err := compare.OfNode(t.Context(), release{}, "node", inventory.Node{}, wanted); err == nil {
			t.Error("an unknown version is no error")
		}
	}
}

// installed is a node on /dev/sda. It fails to list its hardware with err.
type installed struct{ err error }

func (installed) Configs(context.Context, string) (active, stored []byte, err error) {
	return []byte("machine: {type: worker, install: {disk: /dev/sda}}"), nil, nil
}

func (i installed) Hardware(context.Context, string) (canonical.Hardware, error) {
	return canonical.Hardware{Disks: []*blockpb.DiskSpec{{DevPath: "/dev/sda", Model: "SYS", Transport: "sata"}, {DevPath: "/dev/sdb", Model: "DATA", Transport: "sata"}}}, i.err
}

func TestI14TheHardwareIsOnlyReadForAChangedSelectorAndMustThenBeKnown(t *testing.T) {
	t.Parallel()
	silent := errors.New("no answer")
	for _, tt := range []struct {
		install    string
		node       installed
		reinstalls bool
		err        error
	}{
		{install: "diskSelector: {model: SYS}"},
		{install: "diskSelector: {model: DATA}", reinstalls: true},
		{install: "diskSelector: {model: SYS}", node: installed{silent}, err: silent},
		{install: "diskSelector: {model: DATA}", node: installed{errors.ErrUnsupported}, reinstalls: true},
		{install: "disk: /dev/sda, extraKernelArgs: [a]", node: installed{silent}},
	} {
		wanted, err := machineconfig.Parse([]byte("machine: {type: worker, install: {" + tt.install + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		d, err := compare.OfNode(t.Context(), tt.node, "node", inventory.Node{}, wanted)
		reinstalls := slices.ContainsFunc(d.Keys, func(k compare.Key) bool { return k.Effect == compare.EffectReinstall })
		if !errors.Is(err, tt.err) || err == nil && (len(d.Keys) == 0 || reinstalls != tt.reinstalls) {
			t.Errorf("%s: %v, %v", tt.install, compare.Describe(d.Keys), err)
		}
	}
}

func (leased) Hardware(context.Context, string) (canonical.Hardware, error) {
	return canonical.Hardware{}, errors.ErrUnsupported
}

func (installed) Inspect(context.Context, string) talos.Running {
	return talos.Running{Version: "v1.13.9"}
}
