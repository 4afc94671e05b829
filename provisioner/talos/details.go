package talos

import (
	"context"
	"fmt"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/extensions"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Details describe how a node was installed and booted, as far as this matters for an upgrade.
// Values that a version does not report are empty.
type Details struct {
	// SecureBoot means that the firmware enforced Secure Boot. It is only valid with
	// SecureBootKnown.
	SecureBoot, SecureBootKnown bool
	// BootedWithUKI means that the node has booted a unified kernel image with its own command line.
	BootedWithUKI bool
	// BootedEntry is the entry that systemd-boot has booted, such as "Talos-v1.14.1.efi". It is
	// empty with GRUB, and before Talos 1.11. After a boot from the network, it is the entry that
	// was the default then.
	BootedEntry string
	// DefaultEntry is the entry that systemd-boot boots next. It is empty if no installer has set
	// one, or with DefaultEntryUnreadable, which means that the node fails to read the EFI variable.
	DefaultEntry           string
	DefaultEntryUnreadable bool
	// UpgradeFallback is the previous boot entry, which the last upgrade has stored in META. The node
	// removes it when it is running and ready.
	UpgradeFallback string
	// Extensions are the installed system extensions.
	Extensions []Extension
	// Schematic is the content of the running image's schematic, or nil if the node does not report it. It may hold secrets.
	Schematic *schematic.Schematic `json:"-"`
	// ExtraKernelArgs and GrubUseUKICmdline come from machine.install in the machine config. Without that section, the latter is true.
	ExtraKernelArgs   []string
	GrubUseUKICmdline bool
	// EtcdImage is the one that the machine config names. "" means Talos' default.
	EtcdImage string
	// TimeServers are those in use. They come from the config, the command line, DHCP or Talos' default.
	TimeServers []string
}

// Extension is an installed system extension. The version of the one named "schematic" is the Image
// Factory's schematic ID.
type Extension struct{ Name, Version string }

// DroppedArgs returns the kernel arguments that the node would lose with Lifecycle, which writes
// GRUB's command line without machine.install.extraKernelArgs (siderolabs/talos#13967). Other nodes
// do not use these arguments: systemd-boot boots a unified kernel image with its own command line,
// and GRUB does the same with grubUseUKICmdline.
func (d Details) DroppedArgs() []string {
	if d.GrubUseUKICmdline || d.BootedEntry != "" {
		return nil
	}
	return d.ExtraKernelArgs
}

// Details reads how a node was installed. It needs a talosconfig with the role os:admin, because
// machine.install decides how the node can be upgraded. Otherwise the error is an ErrNotAuthorized.
func (a Admin) Details(ctx context.Context, host string) (Details, error) {
	return askOnce(ctx, a, host, "details", func(ctx context.Context, c *session) (Details, error) {
		return readDetails(ctx, c, host)
	})
}

func readDetails(ctx context.Context, c *session, host string) (Details, error) {
	var d Details
	for _, part := range []func(context.Context, *session) error{d.readSecurity, d.readBootedEntry, d.readDefaultEntry, d.readFallback, d.readExtensions} {
		if err := part(ctx, c); err != nil {
			return Details{}, callError(ctx, "reading the installation details", host, err)
		}
	}
	data, err := readConfig(ctx, c)
	switch {
	case state.IsNotFoundError(err): // without a config, there are no arguments
	case err != nil:
		return Details{}, callError(ctx, "reading the machine config", host, err)
	}
	install, err := installSectionOf(data)
	if err != nil {
		return Details{}, fmt.Errorf("reading the machine config of %s: %w", host, err)
	}
	d.ExtraKernelArgs = install.ExtraKernelArgs
	d.GrubUseUKICmdline = data != nil && canonical.GrubUsesImageArgs(install.toLegacy())
	d.EtcdImage = install.etcdImage
	d.TimeServers = readTimeServers(ctx, c)
	return d, nil
}

func (d *Details) readSecurity(ctx context.Context, c *session) error {
	security, err := safe.StateGetByID[*runtime.SecurityState](ctx, c.State(), runtime.SecurityStateID)
	if err != nil {
		return unlessAbsent("the security state", err)
	}
	d.SecureBoot, d.SecureBootKnown = security.TypedSpec().SecureBoot, true
	d.BootedWithUKI = security.TypedSpec().BootedWithUKI
	return nil
}

func (d *Details) readBootedEntry(ctx context.Context, c *session) error {
	entry, err := safe.StateGetByID[*runtime.BootedEntry](ctx, c.State(), runtime.BootedEntryID)
	if err != nil {
		return unlessAbsent("the booted entry", err)
	}
	d.BootedEntry = entry.TypedSpec().BootedEntry
	return nil
}

func (d *Details) readFallback(ctx context.Context, c *session) error {
	key, err := safe.StateGetByID[*runtime.MetaKey](ctx, c.State(), runtime.MetaKeyTagToID(meta.Upgrade))
	if err != nil {
		return unlessAbsent("the previous boot entry", err)
	}
	d.UpgradeFallback = key.TypedSpec().Value
	return nil
}

func (d *Details) readExtensions(ctx context.Context, c *session) error {
	all, err := readExtensions(ctx, c)
	for _, m := range all {
		d.Extensions = append(d.Extensions, Extension{Name: m.Name, Version: m.Version})
		// The Image Factory stores the schematic there (image-factory, internal/artifacts/schematic.go).
		if content, err := schematic.Parse([]byte(m.ExtraInfo)); m.Name == "schematic" && err == nil {
			d.Schematic = &content
		}
	}
	return err
}

func readExtensions(ctx context.Context, c *session) ([]extensions.Metadata, error) {
	list, err := safe.StateListAll[*runtime.ExtensionStatus](ctx, c.State())
	if err != nil {
		return nil, unlessAbsent("the extensions", err)
	}
	all := make([]extensions.Metadata, 0, list.Len())
	for extension := range list.All() {
		all = append(all, extension.TypedSpec().Metadata)
	}
	return all, nil
}
