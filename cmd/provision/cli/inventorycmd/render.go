package inventorycmd

import (
	"cmp"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/render"
)

// renderFlags are the flags of `inventory render`.
type renderFlags struct {
	format, assetsURL, script, tftpRoot string
}

func renderCommand(a *session.App) *cobra.Command {
	var f renderFlags
	c := &cobra.Command{
		Use:   "render --format dnsmasq|ipxe",
		Short: "Print a static dnsmasq.conf, or the iPXE script for it",
		Long: `render prints the files for a boot server without provision. The dnsmasq.conf is
complete, and is generated from network and dhcp in provision.yaml. The iPXE script
recognises each node by its board serial or serial, and boots it with its own kernel
command line. Machines that are unknown, ambiguous or not marked install: true boot
their local disk.
See ` + wording.ManualURL("reference/adoption.md#migrate-from-dnsmasq-and-ipxe") + `

Exit status: 0 done; 1 written, but a static script cannot boot some of the nodes
marked install: true, listed on standard error; 2 usage, configuration or inventory
error.`,
		Example: `  provision inventory render --format dnsmasq > dnsmasq.conf
  provision inventory render --format ipxe --cluster k8s-prod > boot.ipxe`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return inventoryRender(a, f) },
	}
	p := c.Flags()
	p.StringVar(&f.format, "format", "", "dnsmasq or ipxe")
	p.StringVar(&f.assetsURL, "assets-url", "", "ipxe: base URL of kernel and initramfs (default: assets.factory)")
	p.StringVar(&f.script, "script-url", "boot.ipxe", "dnsmasq: the iPXE script, a file under the TFTP root or an http:// URL")
	p.StringVar(&f.tftpRoot, "tftp-root", "/srv/tftp", "dnsmasq: directory with the iPXE binaries and the script")
	return c
}

func inventoryRender(a *session.App, f renderFlags) error {
	if a.Flags.Output != "table" {
		return session.UsageError("-o %s: render prints the file in its own format: omit -o", a.Flags.Output)
	}
	switch f.format {
	case "dnsmasq":
		if narrows(a) {
			return session.UsageError("dnsmasq.conf contains no nodes: omit --cluster, --node, --selector and --exclude")
		}
		return renderDNSMasq(a, f)
	case "ipxe":
		return renderIPXE(a, f)
	}
	return session.UsageError("--format %q: must be dnsmasq or ipxe", f.format)
}

func renderDNSMasq(a *session.App, f renderFlags) error {
	c, err := a.LoadConfig()
	if err != nil {
		return err
	}
	if c.DHCP.Mode == settings.ModeProxy {
		return session.UsageError("dhcp.mode is proxy: render writes a full DHCP server, which needs mode server and dhcp.subnets")
	}
	d := render.DNSMasq{
		Interfaces: c.Network.Interfaces, Address: c.Network.Address, Authoritative: c.DHCP.Authoritative,
		TFTPRoot: f.tftpRoot, Script: f.script, Source: configName(a),
		TFTPSinglePort: c.TFTP.SinglePort, TFTPBlockSize: c.TFTP.BlockSize,
	}
	if c.Network.Interface != "" {
		d.Interfaces = append([]string{c.Network.Interface}, d.Interfaces...)
	}
	for _, n := range c.DHCP.Subnets {
		d.Subnets = append(d.Subnets, render.Subnet{
			CIDR: n.CIDR, First: n.Range.First, Last: n.Range.Last, Gateway: n.Gateway, DNS: n.DNS, Lease: n.Lease,
		})
	}
	text, err := d.Render()
	if err != nil {
		return session.UsageError("render dnsmasq.conf: %v", err)
	}
	return session.PrintDocument(a, []byte(text))
}

// configName returns the name of the configuration file for a comment in dnsmasq.conf.
func configName(a *session.App) string {
	return cmp.Or(a.ConfigFile(), "the defaults")
}

func renderIPXE(a *session.App, f renderFlags) error {
	c, err := a.LoadConfig()
	if err != nil {
		return err
	}
	tree, err := a.LoadInventory(c)
	if err != nil {
		return err
	}
	nodes, err := a.Chosen(tree)
	if err != nil {
		return err
	}
	selected := make(map[string]bool, len(nodes))
	for _, n := range nodes {
		selected[n.File] = true
	}
	text, problems, err := render.IPXE(render.Script{
		Nodes: tree.Nodes, AssetsURL: cmp.Or(f.assetsURL, c.Assets.Factory), Source: c.Inventory,
		Selected: func(n inventory.Node) bool { return selected[n.File] },
	})
	if err != nil {
		return session.UsageError("render the iPXE script: %v", err)
	}
	if err := session.PrintDocument(a, []byte(text)); err != nil {
		return err
	}
	for _, p := range problems {
		session.Say(a.ErrOut, "%s\n", p)
	}
	if len(problems) > 0 {
		return session.ExitWith(session.ExitFailed, english.Plural(len(problems), "node", "")+" marked install: true cannot be booted by this script, see above")
	}
	return nil
}

// narrows reports whether a selection flag is given.
func narrows(a *session.App) bool { return a.Flags.Cluster != "" || a.Picks() }
