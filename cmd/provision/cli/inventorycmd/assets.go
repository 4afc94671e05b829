package inventorycmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/pxe/assets"
)

// AssetsCommand returns `provision assets`, which manages the local copies of boot files.
func AssetsCommand(a *session.App) *cobra.Command {
	return session.Group(&cobra.Command{
		Use:   "assets",
		Short: "Manage Image Factory boot files: fetch, list, verify, import, remove",
		Long: `provision fetches boot files from the Image Factory once, verifies them, and keeps them
in a cache. Nodes get them from there.
See ` + wording.ManualURL("reference/boot.md#boot-files"),
		Example: `  provision assets list --cluster k8s-prod`,
	}, assetsPull(a), assetsList(a), assetsVerify(a), assetsImport(a), assetsPrune(a), assetsIPXE(a))
}

// assetsRun is a running `provision assets` command.
type assetsRun struct {
	*session.App
	asJSON bool
	config settings.File
	cache  *assets.Cache
}

// newAssetsRun reads the configuration and opens the cache.
func newAssetsRun(a *session.App, o assets.Options) (*assetsRun, error) {
	asJSON, config, err := a.Reading()
	if err != nil {
		return nil, err
	}
	if o.Log, err = a.Logger(); err != nil {
		return nil, err
	}
	cache, err := config.AssetCache(o)
	return &assetsRun{App: a, asJSON: asJSON, config: config, cache: cache}, err
}

// asset is a boot file in the output of -o json.
type asset struct {
	Schematic string    `json:"schematic"`
	Version   string    `json:"version"`
	Name      string    `json:"name"`
	URL       string    `json:"url"`
	Cached    bool      `json:"cached"`
	Size      int64     `json:"size,omitempty"`
	SHA256    string    `json:"sha256,omitempty"`
	Fetched   time.Time `json:"fetched,omitzero"`
	LastUsed  time.Time `json:"lastUsed,omitzero"`
	// Names is the number of cached files that share this content on disk.
	Names int    `json:"names,omitempty"`
	Error string `json:"error,omitempty"`
}

// asset describes a file that may be in the cache.
func (r *assetsRun) asset(ref assets.Ref) asset {
	e, cached := r.cache.Entry(ref)
	e.Ref = ref
	return r.fromEntry(e, cached)
}

func (r *assetsRun) fromEntry(e assets.Entry, cached bool) asset {
	return asset{
		Schematic: e.Ref.Schematic, Version: e.Ref.Version, Name: e.Ref.Name, URL: r.cache.URL(e.Ref), Cached: cached,
		Size: e.Size, SHA256: e.SHA256, Fetched: e.Fetched, LastUsed: e.LastUsed, Names: e.Names,
	}
}

func (a asset) row() []string {
	state, size := "not cached", ""
	if a.Cached {
		state, size = "used "+a.LastUsed.Format(time.DateOnly), assets.Bytes(a.Size)
	}
	return []string{a.Name, a.Version, a.Schematic, size, state}
}

var assetHeading = []string{"FILE", "VERSION", "SCHEMATIC", "SIZE", "STATE"}

func assetsList(a *session.App) *cobra.Command {
	var urls bool
	var image imageFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List the boot files in the cache, or the files that a cluster needs",
		Long: `Without --cluster, list shows every file in the cache. With --cluster, it shows the
files for the nodes marked install: true, and whether they are in the cache. --urls
prints only the URLs of these files. Use them to fetch the files on a host that
can reach the Image Factory, and copy them to one that cannot.
See ` + wording.ManualURL("reference/boot.md#boot-files") + `

Exit status: 0 done; 1 the cache cannot be read; 2 usage, configuration or inventory
error.`,
		Example: `  provision assets list
  provision assets list --cluster k8s-prod --urls`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := newAssetsRun(a, assets.Options{})
			if err != nil {
				return err
			}
			return r.list(cmd.Context(), image, urls)
		},
	}
	c.Flags().BoolVar(&urls, "urls", false, "print only the URLs of the files, one per line")
	image.register(c)
	return c
}

func (r *assetsRun) list(ctx context.Context, image imageFlags, urls bool) error {
	files := []asset{}
	if !narrows(r.App) && !image.given() {
		entries, err := r.cache.Entries(ctx)
		if err != nil {
			return session.ExitWith(session.ExitFailed, err.Error())
		}
		for _, e := range entries {
			files = append(files, r.fromEntry(e, true))
		}
	} else {
		refs, err := r.wanted(image)
		if err != nil {
			return err
		}
		for _, ref := range refs {
			files = append(files, r.asset(ref))
		}
	}
	if urls {
		for _, f := range files {
			session.Say(r.Out, "%s\n", f.URL)
		}
		return nil
	}
	used, quota, err := r.cache.Usage()
	if err != nil {
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	if r.asJSON {
		return r.PrintJSON(struct {
			Files []asset `json:"files"`
			Used  int64   `json:"used"`
			Quota int64   `json:"quota,omitempty"`
		}{files, used, quota})
	}
	rows := make([][]string, 0, len(files))
	for _, f := range files {
		rows = append(rows, f.row())
	}
	if err := session.Table(r.Out, assetHeading, rows); err != nil {
		return err
	}
	limit := "no quota"
	if quota > 0 {
		limit = "quota " + assets.Bytes(quota)
	}
	session.Say(r.Out, "\n%s in %s, %s\n", assets.Bytes(used), r.config.Assets.Cache, limit)
	return nil
}

// wanted returns the files of the image that the flags describe, or else those that the selected nodes need.
func (r *assetsRun) wanted(image imageFlags) ([]assets.Ref, error) {
	var refs []assets.Ref
	var err error
	if image.given() {
		refs, err = image.refs(r.cache)
	} else {
		refs, err = r.neededByNodes()
	}
	if err != nil {
		return nil, err
	}
	for _, ref := range refs {
		if err := ref.Validate(); err != nil {
			return nil, session.UsageError("%v", err)
		}
	}
	return refs, nil
}

// neededByNodes returns the files for the selected nodes that are marked install: true.
func (r *assetsRun) neededByNodes() ([]assets.Ref, error) {
	tree, err := r.LoadInventory(r.config)
	if err != nil {
		return nil, err
	}
	nodes, err := r.Chosen(tree)
	if err != nil {
		return nil, err
	}
	nodes = slices.DeleteFunc(nodes, func(n inventory.Node) bool { return !n.Install })
	if len(nodes) == 0 {
		return nil, session.UsageError("no selected node is marked install: true, so no boot file is needed")
	}
	if err := host.Know(r.cache, nodes); err != nil {
		return nil, err
	}
	return host.Images(nodes), nil
}

func assetsVerify(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Compare every file in the cache with its recorded SHA-256; exits 1 if one is damaged",
		Long: `verify compares every file in the cache with its recorded SHA-256. It changes no file.

Exit status: 0 every file is intact; 1 a file is damaged; 2 usage or configuration error.`,
		Example: `  provision assets verify`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := newAssetsRun(a, assets.Options{})
			if err != nil {
				return err
			}
			return r.verify(cmd.Context())
		},
	}
}

func (r *assetsRun) verify(ctx context.Context) error {
	files := []asset{}
	damaged, err := r.cache.Verify(ctx, func(e assets.Entry, err error) {
		f := r.fromEntry(e, true)
		result := "ok"
		if err != nil {
			f.Error, result = err.Error(), "DAMAGED: "+err.Error()
		}
		files = append(files, f)
		if !r.asJSON {
			session.Say(r.Out, "%s: %s\n", e.Ref, result)
		}
	})
	if err != nil {
		return err
	}
	if r.asJSON {
		if err := r.PrintJSON(files); err != nil {
			return err
		}
	} else {
		session.Say(r.Out, "files: %d, damaged: %d\n", len(files), damaged)
	}
	if damaged > 0 {
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("%d damaged files: they are never served; fetch them again with `provision assets pull`, and check the disk", damaged))
	}
	return nil
}
