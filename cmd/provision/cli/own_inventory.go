package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/cmd/provision/settings/generated"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
)

// This file finds the operator's own files, and compares them with a daemon's.

// findOwnInventory returns the inventory that the operator means, or "". A daemon's settings name the clone in which they
// were generated, which nobody updates. With those, the clone around the working directory counts.
func (a *app) findOwnInventory(c *settings.File) string {
	if a.commit.Load() != nil {
		return ""
	}
	if a.namesInventory() {
		return c.Inventory
	}
	if c.Serve.Git.URL == "" {
		if a.configFile() == "" && !exists(c.Inventory) {
			return cmp.Or(findInventoryAbove(), c.Inventory)
		}
		return c.Inventory
	}
	top, here := checkout.Top(c.Inventory), checkout.Top(".")
	_, isGenerated, _ := generated.Read(a.configFile()) // it has just been loaded
	isCommitted := !isGenerated && checkout.Top(filepath.Dir(a.configFile())) == top
	if top != "" && (isCommitted || here == top) {
		return c.Inventory
	}
	remote := checkout.UpstreamOf(here).URL
	if url, _ := daemonURL(remote, here); here != "" && remote != "" && url == c.Serve.Git.URL {
		return filepath.Join(here, c.Serve.Git.Path)
	}
	return ""
}

// findInventoryAbove returns the inventory of the clone around the working directory if it names a daemon, or "".
func findInventoryAbove() string {
	top := checkout.Top(".")
	for dir := checkout.Resolved("."); top != "" && strings.HasPrefix(dir, top); dir = filepath.Dir(dir) {
		above, _ := settings.Load(filepath.Join(dir, settings.DefaultFile), settings.Overrides{}) // most directories have none
		folder := cmp.Or(above.Inventory, settings.Default().Inventory)
		if !filepath.IsAbs(folder) {
			folder = filepath.Join(dir, folder)
		}
		if exists(filepath.Join(folder, controllers.DaemonsFile)) {
			return folder
		}
	}
	return ""
}

func (a *app) namesInventory() bool {
	return a.flags.inventory != "" || os.Getenv("PROVISION_INVENTORY") != ""
}

// localDifference is how the operator's files differ from a daemon's inventory. It is zero if they do not, or if there are none.
type localDifference struct {
	text string
	// previewsLocally means that the daemon's plan would not show these files.
	previewsLocally bool
	// remedy makes both equal. It is empty if that cannot be asked for, because they are no clone.
	remedy string
}

func (s *session) compareWithDaemon(ctx context.Context, info api.InventoryInfo, rewritten string) localDifference {
	folder := checkout.Resolved(s.config.Inventory)
	names, err := inventory.Names(folder)
	hasCluster := slices.ContainsFunc(names, func(n inventory.Name) bool { return n.Cluster == s.flags.cluster })
	switch {
	case err != nil, s.findOwnInventory(&s.config) == "":
		return localDifference{}
	case info.Commit == nil:
		return compareDirectories(ctx, settings.Absolute(s.config.Inventory), info, hasCluster)
	case !hasCluster && !checkout.HasCommit(folder, info.Commit.Hash): // it is another fleet's
		return localDifference{}
	case checkout.Head(folder) == "":
		return localDifference{text: "is not in a readable git repository, and may differ from the daemon's commit", previewsLocally: s.namesInventory()}
	}
	difference := s.compareWithCommit(folder, info, rewritten)
	if difference.text == "" {
		s.adviseNamingDaemon(info.DaemonEntry)
	}
	return difference
}

func compareDirectories(ctx context.Context, folder string, info api.InventoryInfo, hasCluster bool) localDifference {
	switch digest, err := (source.DirectoryOptions{Path: folder, Credentials: credentialFiles}).Digest(ctx); {
	case err != nil, digest == info.Generation && folder == info.Source:
		return localDifference{}
	case digest == info.Generation:
		return localDifference{text: "has the daemon's node files, but may have different patches"}
	}
	return localDifference{text: "differs from the daemon's", previewsLocally: hasCluster}
}

func (s *session) compareWithCommit(folder string, info api.InventoryInfo, rewritten string) localDifference {
	commit := info.Commit.Hash
	tree, _, _ := inventory.Load(folder) // an invalid inventory differs in its own files
	tree = cmp.Or(tree, &inventory.Tree{})
	files, err := findChangedFiles(folder, commit, tree, s.flags.cluster)
	if err != nil {
		s.cloneIsStale.Store(true)
		return localDifference{fmt.Sprintf("lacks the daemon's commit %.12s", commit), true, "run `git pull`"}
	}
	isBehind := checkout.IsBehind(folder, commit)
	if rewritten != "" && !isBehind {
		files = slices.DeleteFunc(files, func(file string) bool { return file == checkout.Resolved(rewritten) })
	}
	if len(files) == 0 {
		return localDifference{}
	}
	text := fmt.Sprintf("differs from the daemon's commit %.12s in %s", commit, rootForReports(files[0]))
	if len(files) > 1 {
		text += fmt.Sprintf(" and %d more", len(files)-1)
	}
	if isBehind {
		s.cloneIsStale.Store(true)
		return localDifference{text, true, "it is behind the daemon's branch, so run `git pull`"}
	}
	if s.hasRejectedFiles(folder, tree, info.Refused) {
		const remedy = "the daemon has rejected the pushed commit %.12s, so take the next step that `provision status` prints"
		return localDifference{text, true, fmt.Sprintf(remedy, info.Refused.Generation)}
	}
	return localDifference{text, true, "commit your changes and push them to the daemon's branch, or set them aside"}
}

// hasRejectedFiles reports whether a cluster's files are as in the commit that a daemon has rejected, so that there is nothing to push.
func (s *session) hasRejectedFiles(folder string, tree *inventory.Tree, refused *api.Refusal) bool {
	if refused == nil || refused.Generation == "" {
		return false
	}

	changed, err := findChangedFiles(folder, refused.Generation, tree, s.flags.cluster)

	return err == nil && len(changed) == 0
}

// findChangedFiles returns the absolute paths of a cluster's files that are not as in a commit. Ignored files do not count,
// because secrets are such files.
func findChangedFiles(folder, commit string, tree *inventory.Tree, cluster string) (changed []string, err error) {
	used := configPaths(folder, tree, cluster)
	files, err := checkout.Differing(folder, commit, used)
	foreign := findForeignFolders(folder, tree, cluster)
	top := checkout.Top(folder)
	for _, name := range files {
		file := filepath.Join(top, name)
		dir := filepath.Dir(file)
		isForeign := foreign[dir] && !slices.Contains(used, file) && !slices.Contains(used, dir)
		if !isForeign && !machineconfig.GitIgnores(file) {
			changed = append(changed, file)
		}
	}
	return changed, err
}

// findForeignFolders returns the folders of an inventory below which there are only nodes of other clusters.
func findForeignFolders(folder string, tree *inventory.Tree, cluster string) map[string]bool {
	foreign := map[string]bool{}
	for _, n := range tree.Nodes {
		for dir := filepath.Dir(n.File); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			whole := filepath.Join(folder, dir)
			soFar, seen := foreign[whole]
			foreign[whole] = n.Cluster != cluster && (soFar || !seen)
		}
	}
	return foreign
}
