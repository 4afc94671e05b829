package talos_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	documents "github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/talos-provision/provision/e2e/talosnode"
)

func TestHardwareHasWhatSelectorsAskFor(t *testing.T) {
	t.Parallel()
	s := newTwoDisks(t, "127.77.4.7", "v1.14.0")
	s.cfg.Links = nil
	s.cfg.Connect = func(context.Context, string, string, documents.Config) (talosnode.Network, error) {
		w := talosnode.Network{Address: netip.MustParseAddr(s.host)}
		for _, name := range []string{"eno1", "eno2"} {
			link := network.NewLinkStatus(network.NamespaceName, name)
			*link.TypedSpec() = network.LinkStatusSpec{Type: nethelpers.LinkEther, Driver: "igb", AltNames: []string{"alt-" + name}}
			w.Links = append(w.Links, link)
		}
		spec := network.NewLinkSpec(network.ConfigNamespaceName, "cmdline/alt-eno2")
		*spec.TypedSpec() = network.LinkSpecSpec{Name: "alt-eno2", ConfigLayer: network.ConfigCmdline}
		w.CmdlineLinks = append(w.CmdlineLinks, spec)
		return w, nil
	}
	s.boot("")
	s.install()
	hw, err := s.admin.Hardware(t.Context(), s.host)
	if err != nil {
		t.Fatal(err)
	}
	got := append(make([]string, 0, 32), "system "+hw.SystemDisk)
	for _, l := range hw.Links {
		got = append(got, fmt.Sprint(l.Name, " ", l.Status.GetDriver(), " ", l.Physical, l.Preconfigured))
	}
	for _, d := range hw.Disks {
		got = append(got, fmt.Sprint(d.GetDevPath(), " ", d.GetSize()>>30))
	}
	for _, v := range hw.Volumes {
		got = append(got, v.GetParentDevPath()+" "+v.GetPartitionLabel()+" "+v.GetName())
	}
	for _, want := range []string{"system /dev/vda", "eno1 igb true false", "eno2 igb true true", "lo  false false", "/dev/vdb 40", "/dev/vdb u-archive xfs"} {
		if !slices.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}
