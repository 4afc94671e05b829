package inventorycmd

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/pxe/assets"
)

func assetsImport(a *session.App) *cobra.Command {
	var image imageFlags
	var replace bool
	c := &cobra.Command{
		Use:   "import PATH...",
		Short: "Copy boot files into the cache, for sites that cannot reach the Image Factory",
		Long: `import copies files and directories into the cache. A directory may be the cache of another
host, or the result of wget with the list of ` + "`provision assets list --urls`" + `. Its files
are SCHEMATIC/VERSION/NAME. For other files, such as those of a Talos release, use
--schematic and --talos-version to identify them. import compares the files with
the hashes in FILE.sha256, sha256sum.txt or SHA256SUMS.

Exit status: 0 done; 1 not everything was imported; 2 usage or configuration error.`,
		Example:           `  provision assets import /mnt/usb/factory.talos.dev`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: session.AnyFile,
		RunE: func(cmd *cobra.Command, paths []string) error {
			r, err := newAssetsRun(a, assets.Options{})
			if err != nil {
				return err
			}
			o := assets.ImportOptions{Version: image.version, Replace: replace}
			if image.schematic != "" {
				if o.Schematic, err = image.id(r.cache); err != nil {
					return err
				}
			}
			return r.importFiles(cmd.Context(), paths, o)
		},
	}
	f := c.Flags()
	f.StringVar(&image.schematic, "schematic", "", "schematic of the files: an ID or a YAML file")
	f.StringVar(&image.version, "talos-version", "", "Talos version of the files, such as v1.14.1")
	f.BoolVar(&replace, "replace", false, "replace a different file with the same name in the cache")
	return c
}

// imported is the result for one file of `assets import` in the output of -o json.
type imported struct {
	Path   string `json:"path"`
	Ref    string `json:"ref,omitempty"`
	Size   int64  `json:"size,omitempty"`
	SHA256 string `json:"sha256,omitempty"`
	Result string `json:"result"` // imported, present, skipped or failed
	Error  string `json:"error,omitempty"`
}

// importFiles copies the files at the paths into the cache, and prints the result for each.
func (r *assetsRun) importFiles(ctx context.Context, paths []string, o assets.ImportOptions) error {
	files := []imported{}
	count := map[string]int{}
	for _, path := range paths {
		err := r.cache.Import(ctx, path, o, func(i assets.Imported) {
			f := imported{Path: i.Path, Size: i.Info.Size, SHA256: i.Info.SHA256, Result: "imported"}
			if i.Ref.Name != "" {
				f.Ref = i.Ref.String()
			}
			switch {
			case i.Err != nil:
				f.Result, f.Error = "failed", i.Err.Error()
			case i.Skipped != "":
				f.Result, f.Error = "skipped", i.Skipped
			case i.Present:
				f.Result = "present"
			}
			count[f.Result]++
			files = append(files, f)
			if !r.asJSON {
				session.Say(r.Out, "%s\n", f.line())
			}
		})
		if err != nil {
			return err
		}
	}
	if r.asJSON {
		if err := r.PrintJSON(files); err != nil {
			return err
		}
	} else {
		session.Say(r.Out, "imported: %d, already cached: %d, skipped: %d, failed: %d\n", count["imported"], count["present"], count["skipped"], count["failed"])
	}
	if count["failed"] > 0 || count["imported"]+count["present"] == 0 {
		return session.ExitWith(session.ExitFailed, "not everything was imported, see above")
	}
	return nil
}

func (f imported) line() string {
	if f.Error != "" {
		return f.Result + ": " + filepath.Clean(f.Path) + ": " + f.Error
	}
	return f.Result + ": " + filepath.Clean(f.Path) + " as " + f.Ref + ", " + assets.Bytes(f.Size)
}
