package inventorycmd

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/pxe/assets"
)

// imageFlags describe an image without the inventory.
type imageFlags struct {
	schematic, version, arch string
	secureBoot               bool
}

func (i *imageFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&i.schematic, "schematic", "", "instead of a cluster: a schematic ID or YAML file")
	f.StringVar(&i.version, "talos-version", "", "Talos version of that image, such as v1.14.1")
	f.StringVar(&i.arch, "arch", "amd64", "architecture of that image: amd64 or arm64")
	f.BoolVar(&i.secureBoot, "secure-boot", false, "fetch that image as a signed UKI")
}

func (i *imageFlags) given() bool { return i.schematic != "" || i.version != "" }

// id returns the id of the schematic. If --schematic names a file, the cache learns its content, because it
// must register the schematic if the Image Factory does not have it.
func (i *imageFlags) id(cache *assets.Cache) (string, error) {
	if _, err := os.Stat(i.schematic); err != nil && !strings.ContainsAny(i.schematic, "./") {
		return i.schematic, nil
	}
	text, err := input.Inventory.Piped().Read(i.schematic)
	if err == nil {
		_, err = text.Root() // for the limits
	}
	if err != nil {
		return "", session.UsageError("--schematic: %v", err)
	}
	s, err := schematic.Parse(text.Data)
	if err != nil {
		return "", session.UsageError("--schematic %s: %v", i.schematic, err)
	}
	id, err := cache.Know(s)
	if err != nil {
		return "", session.UsageError("--schematic %s: %v", i.schematic, err)
	}
	return id, nil
}

// refs returns the files of the image.
func (i *imageFlags) refs(cache *assets.Cache) ([]assets.Ref, error) {
	if i.schematic == "" || i.version == "" {
		return nil, session.UsageError("--schematic and --talos-version must be used together")
	}
	id, err := i.id(cache)
	if err != nil {
		return nil, err
	}
	return assets.Image{Schematic: id, Version: i.version, Arch: i.arch, SecureBoot: i.secureBoot}.Refs(), nil
}

func assetsPull(a *session.App) *cobra.Command {
	var image imageFlags
	c := &cobra.Command{
		Use:   "pull",
		Short: "Fetch the boot files for a cluster from the Image Factory",
		Long: `pull fetches the files for the nodes marked install: true, so that a job finds them
in the cache. A job does the same before it touches a machine. Files in the cache are
checked and not fetched again. An interrupted download is resumed.

Exit status: 0 done; 1 a file could not be fetched; 2 usage, configuration or inventory
error; 130 interrupted.`,
		Example: `  provision assets pull --cluster k8s-prod`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !image.given() {
				if err := a.NeedCluster(cmd.Context()); err != nil {
					return err
				}
			}
			r, err := newAssetsRun(a, assets.Options{OnProgress: a.Pulls.Progress})
			if err != nil {
				return err
			}
			return r.pull(cmd.Context(), image)
		},
	}
	image.register(c)
	return c
}

// pull fetches the files that the flags ask for, and shows its progress.
func (r *assetsRun) pull(ctx context.Context, image imageFlags) error {
	refs, err := r.wanted(image)
	if err != nil {
		return err
	}
	files := make([]asset, len(refs))
	r.Meanwhile(r.Pulls.Text, func() {
		var group errgroup.Group
		group.SetLimit(host.PullParallel)
		for i, ref := range refs {
			group.Go(func() error {
				files[i] = r.fetch(ctx, ref)
				return nil
			})
		}
		_ = group.Wait() // the errors are in files
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return r.printPulled(files)
}

// fetch makes sure that a file is in the cache.
func (r *assetsRun) fetch(ctx context.Context, ref assets.Ref) asset {
	_, before := r.cache.Entry(ref)
	_, err := r.cache.Ensure(ctx, ref)
	file := r.asset(ref)
	if err != nil {
		file.Error, file.Cached = err.Error(), false
	} else if !before {
		r.Note("%s: fetched, %s", shortName(ref), assets.Bytes(file.Size))
	}
	return file
}

// shortName names a file for a person, with the beginning of its schematic.
func shortName(ref assets.Ref) string {
	return ref.Name + " " + ref.Version + " " + wording.Clip(ref.Schematic, 8)
}

// printPulled prints the result for each file. It returns an error if one of them failed.
func (r *assetsRun) printPulled(files []asset) error {
	var failed []error
	rows := make([][]string, 0, len(files))
	for _, f := range files {
		row := f.row()
		if f.Error != "" {
			failed = append(failed, errors.New(f.Error))
			row[len(row)-1] = "FAILED"
		} else {
			row[len(row)-1] = "cached"
		}
		rows = append(rows, row)
	}
	var err error
	if r.asJSON {
		err = r.PrintJSON(files)
	} else {
		err = session.Table(r.Out, assetHeading, rows)
	}
	if err != nil {
		return err
	}
	if len(failed) > 0 {
		return session.ExitWith(session.ExitFailed, errors.Join(failed...).Error())
	}
	return nil
}
