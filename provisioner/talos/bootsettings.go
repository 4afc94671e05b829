package talos

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"gopkg.in/yaml.v3"
)

// BootSettings are what a node has outside of its machine config, and so keeps when STATE is wiped.
type BootSettings struct {
	// Addresses are the static addresses of the kernel argument ip=, and of the network config in META.
	Addresses []netip.Addr
	// ConfigSource names the kernel argument with which the node gets a config by itself, or serves maintenance
	// mode only to SideroLink. It is empty if the node waits for a config on its own addresses.
	ConfigSource string
}

// BootSettings reads the kernel command line and META.
func (a Admin) BootSettings(ctx context.Context, host string) (settings BootSettings, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		cmdline, err := readFile(ctx, c, "/proc/cmdline", longestCmdline) // the resource KernelCmdline needs Talos 1.11
		if err != nil {
			return callError(ctx, "reading the kernel command line", host, err)
		}
		network := ""
		if key, err := safe.StateGetByID[*runtime.MetaKey](ctx, c.State(), runtime.MetaKeyTagToID(meta.MetalNetworkPlatformConfig)); err == nil {
			network = key.TypedSpec().Value
		} else if !state.IsNotFoundError(err) {
			return callError(ctx, "reading META", host, err)
		}
		settings = parseBootSettings(string(cmdline), network)
		return nil
	})
	return settings, err
}

// parseBootSettings leaves out an address that it cannot read, so that nobody relies on it (siderolabs/talos,
// controllers/network/cmdline.go, and Configuration and NetworkConfiguration in platform/metal/metal.go).
func parseBootSettings(cmdline, metaNetwork string) (settings BootSettings) {
	for arg := range strings.FieldsSeq(cmdline) {
		name, value, _ := strings.Cut(arg, "=")
		switch {
		case name == "ip":
			text, _, _ := strings.Cut(value, ":")
			if ipv6, bracketed := strings.CutPrefix(value, "["); bracketed {
				text, _, _ = strings.Cut(ipv6, "]")
			}
			if address, err := netip.ParseAddr(text); err == nil {
				settings.Addresses = append(settings.Addresses, address)
			}
		case name == constants.KernelParamPlatform && value != constants.PlatformMetal,
			name == constants.KernelParamConfig && value != constants.ConfigNone,
			slices.Contains([]string{constants.KernelParamConfigInline, constants.KernelParamSideroLink}, name):
			settings.ConfigSource = name
		}
	}
	var network struct {
		Addresses []struct {
			Address string `yaml:"address"`
		} `yaml:"addresses"`
	}
	if yaml.Unmarshal([]byte(metaNetwork), &network) != nil {
		return settings
	}
	for _, one := range network.Addresses {
		if prefix, err := netip.ParsePrefix(one.Address); err == nil {
			settings.Addresses = append(settings.Addresses, prefix.Addr())
		}
	}
	return settings
}
