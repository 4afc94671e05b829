package inventorycmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/pxe/ipxe"
)

func assetsIPXE(a *session.App) *cobra.Command {
	var from, out string
	c := &cobra.Command{
		Use:   "ipxe [--from URL|FILE|DIR] [--out DIR]",
		Short: "Fetch the iPXE binaries that machines load first",
		Long: `ipxe downloads a pinned build of iPXE from Debian's archive, checks its hashes, and
writes the binaries to ipxeDir, or else to the directory ipxe beside provision.yaml. It
works on every distribution. --from names a copy of the package, or a directory with its
binaries. The URL of a directory ends with a slash.

Exit status: 0 done; 1 the binaries could not be fetched or written; 2 usage or
configuration error; 130 interrupted.`,
		Example: `  provision assets ipxe
  provision assets ipxe --from /mnt/usb/ipxe`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return InstallIPXE(cmd.Context(), a, from, out) },
	}
	c.Flags().StringVar(&from, "from", "", "URL or path of the package, or of a directory with the binaries (PROVISION_IPXE_FROM)")
	c.Flags().StringVar(&out, "out", "", "directory to write the binaries to")
	return c
}

// InstallIPXE fetches the iPXE binaries into out, or into the folder that the settings name, and prints the result.
func InstallIPXE(ctx context.Context, a *session.App, from, out string) error {
	asJSON, config, err := a.Reading()
	if err != nil {
		return err
	}
	dir, err := filepath.Abs(cmp.Or(out, config.IPXETarget(a.ConfigFile())))
	if err != nil {
		return err
	}
	if err := fetchIPXE(ctx, a, from, dir); err != nil {
		return err
	}
	if config, err = a.LoadConfig(); err != nil { // it may find the new folder
		return err
	}
	if served, _ := filepath.Abs(config.IPXEDir); served != dir {
		a.Note("machines get their iPXE from %s: set `ipxeDir: %s` in %s to change that", served, dir, cmp.Or(a.ConfigFile(), settings.DefaultFile))
	}
	if !asJSON {
		return nil
	}
	return a.PrintJSON(struct {
		Dir     string            `json:"dir"`
		Version string            `json:"version"`
		SHA256  map[string]string `json:"sha256"`
	}{dir, ipxe.Pinned().Version, ipxe.Pinned().Binaries})
}

// fetchIPXE makes sure that dir has the pinned iPXE binaries. from may be empty.
func fetchIPXE(ctx context.Context, a *session.App, from, dir string) error {
	release := ipxe.Pinned()
	var err error
	a.Meanwhile(func() string { return "still fetching iPXE" }, func() {
		err = release.Install(ctx, cmp.Or(from, os.Getenv("PROVISION_IPXE_FROM")), dir)
	})
	if err != nil {
		return cmp.Or[error](ctx.Err(), session.ExitWith(session.ExitFailed, err.Error()))
	}
	a.Note("iPXE %s is in %s (checksums verified)", release.Version, dir)
	return nil
}
