package machineconfig

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// usage has what the nodes of an inventory read, by absolute paths.
type usage struct {
	source Source
	files  map[string]bool
	// folders has the number of patches that each listed folder gives.
	folders map[string]int
	listed  map[listing]string // the folder of each, or ""
	varied  map[string]bool    // folders whose subfolders are named after values
}

func newUsage(s Source) *usage {
	return &usage{source: s, files: map[string]bool{}, folders: map[string]int{}, listed: map[listing]string{}, varied: map[string]bool{}}
}

// patchFolder is a folder in which a node looks for patches.
type patchFolder struct {
	member
	reference inventory.Reference
	path      string
	// varies means that it is named after a value of the node, so the folders beside it are for other values.
	varies bool
}

// around returns the folder in which a patch for the node may have been misplaced.
func (f patchFolder) around() string {
	if f.varies {
		return filepath.Dir(f.path)
	}
	return f.path
}

// add notes what a node reads, and returns its folders of patches.
func (r *usage) add(m member) (folders []patchFolder) {
	n := m.node
	for _, ref := range append(slices.Concat(n.Patches(), n.DataReferences()), referenceOf(n, "machineConfig", n.MachineConfig)) {
		l, err := r.source.Locate(n, ref)
		if err != nil || ref.Written == "" {
			continue
		}
		for _, word := range l.Command { // such as the input of `op inject`
			r.files[absolute(filepath.Join(l.Path, word))] = true
		}
		if l.Command != nil {
			continue
		}
		if folder := r.list(absolute(l.Path), ref.Written); folder != "" {
			written := filepath.Clean(ref.Written)
			if folder != absolute(l.Path) {
				written = filepath.Dir(written)
			}
			varies := strings.Contains(filepath.Base(written), "}}")
			r.varied[filepath.Dir(folder)] = r.varied[filepath.Dir(folder)] || varies
			folders = append(folders, patchFolder{m, ref, folder, varies})
		}
	}
	return folders
}

func (r *usage) list(path, written string) string {
	folder, known := r.listed[listing{path, written}]
	if !known {
		folder, _ = folderOf(path, written)
		names, _ := listPatches(path, written) // the check of the config reports an error
		for _, name := range names {
			r.files[filepath.Join(path, name)] = true
		}
		r.listed[listing{path, written}] = folder
		r.folders[folder] += len(names)
	}
	return folder
}

// reads reports whether a node reads a file, or would if the cluster had one of that role.
func (r *usage) reads(file string) bool {
	folder := filepath.Dir(file)
	return r.files[file] || isPatchName(filepath.Base(file)) && r.varied[filepath.Dir(folder)] && slices.Contains([]string{"worker", "controlplane", topfControlPlane}, filepath.Base(folder))
}

// stray is a patch that no node reads.
type stray struct {
	path string
	text string
	// named is set if only a line of .gitignore is left of it.
	named *namedFile
}

var (
	// otherPatch matches a document of Talos and a JSON patch.
	otherPatch = regexp.MustCompile(`(?m)^apiVersion: "?v1alpha1\b|^apiVersion: ENC\[|"?path"?: *"?/(machine|cluster)/`)
	topKey     = regexp.MustCompile(`(?m)^(?:\{\s*"?)?(\w+)"?:`)
	wholeText  = regexp.MustCompile(`(?ms)^version: .*^\s+token: `)
)

// looksLikePatch judges by keys, which templates and sops leave readable. The values of a Helm chart and a secrets bundle
// have other keys beside cluster.
func looksLikePatch(data []byte) bool {
	main, others := false, false
	for _, key := range topKey.FindAllSubmatch(data, -1) {
		switch string(key[1]) {
		case "machine", "cluster":
			main = true
		case "version", "debug", "persist", "sops":
		default:
			others = true
		}
	}
	return (main && !others || otherPatch.Match(data)) && !wholeText.Match(data)
}

// How far the search for strays goes. The folder may be the root of a large repository.
const strayDepth, strayEntries = 2, 50_000

// straysIn returns the unread files in and below a folder that look like patches. Backups have other extensions.
func (r *usage) straysIn(root string) (found []stray) {
	entries, nodes := 0, absolute(r.source.Inventory)
	_ = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		switch entries++; {
		case entries > strayEntries:
			return fs.SkipAll
		case err != nil, path == root:
		case e.IsDir() && (e.Name()[0] == '.' || path == nodes || strings.Count(path[len(root):], string(filepath.Separator)) > strayDepth):
			return fs.SkipDir
		case e.IsDir(), r.reads(path), !isPatchName(e.Name()) && filepath.Ext(path) != ".patch":
		case isBelow(nodes, path) && (e.Name()[0] != '_' || strings.HasPrefix(e.Name(), "_defaults.")): // the inventory reads it
		default:
			if data, err := readFile(path); err == nil && looksLikePatch(data) {
				found = append(found, stray{path: path, text: string(data)})
			}
		}
		return nil //nolint:nilerr // what cannot be listed is no finding
	})
	return append(found, r.staleLines(root)...)
}

// staleLines returns the ignored patches of `cluster adopt` whose folder is gone, and is that of no node. If it was renamed,
// git no longer ignores the patch, and no checkout would miss it.
func (r *usage) staleLines(root string) (found []stray) {
	for _, f := range ignoresOf(root).named(root) {
		_, isListed := r.folders[filepath.Dir(f.path)]
		if _, err := os.Lstat(f.path); err != nil && filepath.Dir(filepath.Dir(f.path)) == root && filepath.Base(f.path) == secretFile && !isListed && !r.reads(f.path) {
			found = append(found, stray{path: f.path, named: &f})
		}
	}
	return found
}

// Unread returns, by the ID of a node, an error about a patch that is meant for it and that no node reads (I20).
func (s Source) Unread(nodes []inventory.Node) map[string]inventory.Finding {
	members := make([]member, 0, len(nodes))
	for _, n := range nodes {
		members = append(members, member{node: n})
	}
	_, lacking := s.unread(members, false)
	return lacking
}

// unread reports the patches beside those of some nodes that no node of the inventory reads. It is an error if a node lacks
// the patch, and a warning if that cannot be told: the patch may be that of a removed node, or of another inventory.
func (s Source) unread(members []member, installsOnly bool) (findings inventory.Findings, lacking map[string]inventory.Finding) {
	r := newUsage(s)
	around, checked := map[string][]patchFolder{}, map[string]bool{}
	for _, m := range members {
		checked[m.node.ID()] = true
		for _, f := range r.add(m) {
			around[f.around()] = append(around[f.around()], f)
		}
	}
	roots := slices.Sorted(maps.Keys(around))
	if !slices.ContainsFunc(roots, func(root string) bool { return len(r.straysIn(root)) > 0 }) {
		return nil, nil
	}
	if tree, _, err := inventory.Load(s.Inventory); err == nil { // the members may be a selection
		for _, n := range tree.Nodes {
			if !checked[n.ID()] {
				r.add(member{node: n})
			}
		}
	}
	lacking = map[string]inventory.Finding{}
	for _, root := range slices.Backward(roots) { // an inner folder knows more about its files
		for _, one := range r.straysIn(root) {
			r.files[one.path] = true
			told := one.finding(around[root][0])
			for _, f := range around[root] {
				if refusal, lacks := r.refusal(one, f); lacks {
					if lacking[f.node.ID()] = refusal; isWarning(told) && (f.node.Install || !installsOnly) {
						told = refusal
					}
				}
			}
			findings = append(findings, told)
		}
	}
	return findings, lacking
}

// finding returns the warning about a stray, at the place that names a folder beside it.
func (one stray) finding(at patchFolder) inventory.Finding {
	f := findingAt(at.node, at.reference.Field, inventory.Warning, inventory.RuleConfigUnread, "no node reads the patch "+one.path, "move it into a directory listed in configPatches, or delete it")
	if one.named != nil {
		f.Message = one.named.by + " lists the patch " + one.path + ", which no node reads"
		f.Hint = "if its node was renamed, write the new directory into the line " + one.named.line + "; otherwise remove that line"
	}
	if o := at.reference.Origin; o.File != "" {
		f.File, f.Line, f.Column = o.File, o.Line, o.Column
	}
	return f
}

// refusal returns an error if a stray is meant for the node that reads a folder.
func (r *usage) refusal(one stray, at patchFolder) (f inventory.Finding, lacks bool) {
	switch folder := filepath.Dir(one.path); {
	case folder == at.path && filepath.Ext(one.path) == ".patch":
		f = one.finding(at)
		f.Hint = "give it the extension .yaml, or .bak to skip it"
	case at.varies && r.folders[at.path] == 0 && filepath.Dir(folder) == at.around() && at.misses(one):
		f = one.finding(at)
		f.Message += ", and " + at.node.ID() + " has none in " + at.path
		f.Hint = "rename the directory to " + filepath.Base(at.path) + ", also in .gitignore, or delete it if it is not meant for this node"
	default:
		return f, false
	}
	f.Severity = inventory.Error
	return f, true
}

var (
	// spelling is what differs between workers and worker, or node-4 and node04.
	spelling  = regexp.MustCompile(`(^|\D)0+|s$`)
	addresses = regexp.MustCompile(`[0-9a-f]+(?:[.:]+[0-9a-f]+)+`)
)

// misses reports whether a stray in a folder beside the node's empty one is meant for the node.
func (f patchFolder) misses(one stray) bool {
	plain := func(folder string) string {
		return strings.NewReplacer("-", "", "_", "").Replace(spelling.ReplaceAllString(strings.ToLower(filepath.Base(folder)), "$1"))
	}
	switch {
	case plain(filepath.Dir(one.path)) == plain(f.path):
		return true
	case filepath.Base(f.path) != f.node.Name || f.node.NetworkFrom != inventory.NetworkFromPatches:
		return false
	}
	ip, _, _ := strings.Cut(f.node.IP, "/")
	return f.unnamed && strings.Contains(one.text, "hostname:") || strings.Contains(one.text, ip) && slices.Contains(addresses.FindAllString(one.text, -1), ip)
}
