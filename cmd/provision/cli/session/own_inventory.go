package session

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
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
func findOwnInventory(a *App, c *settings.File) string {
	if a.commit.Load() != nil {
		return ""
	}
	if namesInventory(a) {
		return c.Inventory
	}
	if c.Serve.Git.URL == "" {
		if a.ConfigFile() == "" && !Exists(c.Inventory) {
			return cmp.Or(findInventoryAbove(), c.Inventory)
		}
		return c.Inventory
	}
	top, here := checkout.Top(c.Inventory), checkout.Top(".")
	_, isGenerated, _ := generated.Read(a.ConfigFile()) // it has just been loaded
	isCommitted := !isGenerated && checkout.Top(filepath.Dir(a.ConfigFile())) == top
	if top != "" && (isCommitted || here == top) {
		return c.Inventory
	}
	remote := checkout.UpstreamOf(here).URL
	if url, _ := DaemonURL(remote, here); here != "" && remote != "" && url == c.Serve.Git.URL {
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
		if Exists(filepath.Join(folder, controllers.DaemonsFile)) {
			return folder
		}
	}
	return ""
}

func namesInventory(a *App) bool {
	return a.Flags.Inventory != "" || os.Getenv("PROVISION_INVENTORY") != ""
}

// localDifference is how the operator's files differ from a daemon's inventory. It is zero if they do not, or if there are none.
type localDifference struct {
	text string
	// previewsLocally means that the daemon's plan would not show these files.
	previewsLocally bool
	// remedy makes both equal. It is empty if that cannot be asked for, because they are no clone.
	remedy string
}

func (s *Session) compareWithDaemon(ctx context.Context, info api.InventoryInfo, rewritten string) localDifference {
	folder := checkout.Resolved(s.Config.Inventory)
	names, err := inventory.Names(folder)
	hasCluster := slices.ContainsFunc(names, func(n inventory.Name) bool { return n.Cluster == s.Flags.Cluster })
	switch {
	case err != nil, findOwnInventory(s.App, &s.Config) == "":
		return localDifference{}
	case info.Commit == nil:
		return compareDirectories(ctx, settings.Absolute(s.Config.Inventory), info, hasCluster)
	case !hasCluster && !checkout.HasCommit(folder, info.Commit.Hash): // it is another fleet's
		return localDifference{}
	case checkout.Head(folder) == "":
		return localDifference{text: "is not in a readable git repository, and may differ from the daemon's commit", previewsLocally: namesInventory(s.App)}
	}
	difference := s.compareWithCommit(folder, info, rewritten)
	if difference.text == "" {
		s.adviseNamingDaemon(info.DaemonEntry)
	}
	return difference
}

func compareDirectories(ctx context.Context, folder string, info api.InventoryInfo, hasCluster bool) localDifference {
	switch digest, err := (source.DirectoryOptions{Path: folder, Credentials: CredentialFiles}).Digest(ctx); {
	case err != nil, digest == info.Generation && folder == info.Source:
		return localDifference{}
	case digest == info.Generation:
		return localDifference{text: "has the daemon's node files, but may have different patches"}
	}
	return localDifference{text: "differs from the daemon's", previewsLocally: hasCluster}
}

func (s *Session) compareWithCommit(folder string, info api.InventoryInfo, rewritten string) localDifference {
	commit := info.Commit.Hash
	tree, _, _ := inventory.Load(folder) // an invalid inventory differs in its own files
	tree = cmp.Or(tree, &inventory.Tree{})
	files, err := findChangedFiles(folder, commit, tree, s.Flags.Cluster)
	if err != nil {
		s.CloneIsStale.Store(true)
		return localDifference{fmt.Sprintf("lacks the daemon's commit %.12s", commit), true, "run `git pull`"}
	}
	isBehind := checkout.IsBehind(folder, commit)
	if rewritten != "" && !isBehind {
		files = slices.DeleteFunc(files, func(file string) bool { return file == checkout.Resolved(rewritten) })
	}
	if len(files) == 0 {
		return localDifference{}
	}
	text := fmt.Sprintf("differs from the daemon's commit %.12s in %s", commit, RootForReports(files[0]))
	if len(files) > 1 {
		text += fmt.Sprintf(" and %d more", len(files)-1)
	}
	if isBehind {
		s.CloneIsStale.Store(true)
		return localDifference{text, true, "it is behind the daemon's branch, so run `git pull`"}
	}
	if s.hasRejectedFiles(folder, tree, info.Refused) {
		const remedy = "the daemon has rejected the pushed commit %.12s, so take the next step that `provision status` prints"
		return localDifference{text, true, fmt.Sprintf(remedy, info.Refused.Generation)}
	}
	return localDifference{text, true, "commit your changes and push them to the daemon's branch, or set them aside"}
}

// hasRejectedFiles reports whether a cluster's files are as in the commit that a daemon has rejected, so that there is nothing to push.
func (s *Session) hasRejectedFiles(folder string, tree *inventory.Tree, refused *api.Refusal) bool {
	if refused == nil || refused.Generation == "" {
		return false
	}

	changed, err := findChangedFiles(folder, refused.Generation, tree, s.Flags.Cluster)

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

// NotLocal matches what git takes for a URL or for [user@]host:path.
var NotLocal = regexp.MustCompile(`^[^/]*:`)

// DaemonURL returns a remote of git as the daemon takes it, and whether it had credentials. Relative paths begin in dir.
func DaemonURL(remote, dir string) (plain string, hadLogin bool) {
	if !NotLocal.MatchString(remote) {
		if !filepath.IsAbs(remote) {
			remote = filepath.Join(dir, remote)
		}
		return (&url.URL{Scheme: "file", Path: checkout.Resolved(remote)}).String(), false
	}
	u, err := url.Parse(remote)
	if err != nil || u.Host == "" {
		return remote, false // the source refuses it if it has a password
	}
	_, hasPassword := u.User.Password()
	hadLogin = hasPassword || u.RawQuery != "" || u.User != nil && u.Scheme != "ssh"
	if u.RawQuery, u.Fragment = "", ""; u.Scheme == "ssh" && u.User != nil {
		u.User = url.User(u.User.Username())
	} else {
		u.User = nil
	}
	return u.String(), hadLogin
}

// CredentialFiles returns the secrets bundles and the talosconfigs that some nodes name, each once.
func CredentialFiles(folder string, nodes []inventory.Node) (files []string) {
	seen := map[string]bool{}
	for _, n := range nodes {
		for _, r := range []inventory.Reference{{Field: "secretsBundle", Written: n.SecretsBundle}, {Field: "talosconfig", Written: n.Talosconfig}} {
			if r.Origin = n.Origin(r.Field); r.Written == "" {
				continue
			}
			if l, err := (machineconfig.Source{Inventory: folder}).Locate(n, r); err == nil && l.Command == nil && !seen[l.Path] {
				seen[l.Path], files = true, append(files, l.Path)
			}
		}
	}
	return files
}
