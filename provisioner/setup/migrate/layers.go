package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// ensureFolders gives each role a folder for new patches, before its other ones, unless the nodes have suitable folders.
func (c *cluster) ensureFolders() error {
	controlPlanes := slices.DeleteFunc(slices.Clone(c.nodes), (*node).isWorker)
	isLayer := func(s *slot) bool { return !strings.Contains(s.reference.Written, ".name") }
	_, forAll := c.cover(c.nodes, func(_ *node, i int, s *slot) bool { return isLayer(s) && i <= c.firstFolder() })
	_, forRole := c.cover(controlPlanes, func(_ *node, _ int, s *slot) bool { return isLayer(s) && !s.anyRole })
	if forAll && forRole {
		return nil
	}
	for _, n := range c.nodes {
		s := &slot{reference: inventory.Reference{Field: "configPatches"}, folder: filepath.Join(c.addedFolder(), n.Labels["role"]), added: true}
		if _, err := os.Lstat(s.folder); err == nil {
			return refuse("%s needs a directory for new patches, and %s exists: add it to configPatches, or move it away", n.ID(), shown(s.folder))
		}
		n.slots, c.readers[s.folder] = slices.Insert(n.slots, 0, s), append(c.readers[s.folder], n)
	}
	return nil
}

func (c *cluster) addedFolder() string {
	return filepath.Join(c.Inventory, "..", "configs", c.Cluster, "migrated")
}

// firstFolder returns the position that no node's first folder is behind.
func (c *cluster) firstFolder() (position int) {
	for _, n := range c.nodes {
		position = max(position, slices.IndexFunc(n.slots, func(s *slot) bool { return s.folder != "" }))
	}
	return position
}

// cover returns folders so that some nodes each read exactly one, and no other node reads any.
func (c *cluster) cover(nodes []*node, suits func(n *node, position int, s *slot) bool) (folders []string, ok bool) {
	open := make(map[*node]bool, len(nodes))
	for _, n := range nodes {
		open[n] = true
	}
	for _, n := range nodes {
		for i, s := range n.slots {
			if open[n] && s.folder != "" && suits(n, i, s) && !slices.ContainsFunc(c.readers[s.folder], func(r *node) bool { return !open[r] }) {
				folders = append(folders, s.folder)
				for _, r := range c.readers[s.folder] {
					delete(open, r)
				}
			}
		}
	}
	return folders, len(open) == 0
}

// newFile is a patch that the migration adds, or a further text for one that an earlier migration has added.
type newFile struct {
	machineconfig.Patch
	// from is the file whose documents it has, and whose protection it needs. It may be nil.
	from *file
}

// lastPrefix puts a new patch after those of the operator.
const lastPrefix = "zz-"

var ourName = regexp.MustCompile(`^0+-+(contract|from)-`)

// firstPrefix returns what puts a name before those of the operator's files in a folder. A dash sorts before any digit.
func firstPrefix(folder string) string {
	entries, _ := os.ReadDir(folder) // it need not exist
	for _, prefix := range []string{"00-", "0-"} {
		isPreceded := slices.ContainsFunc(entries, func(e os.DirEntry) bool {
			return strings.HasPrefix(e.Name(), "0") && !ourName.MatchString(e.Name()) && e.Name() < prefix+"g" // after "contract" and "from"
		})
		if !isPreceded {
			return prefix
		}
	}
	return "0--"
}

// add adds documents to a new patch. The heading begins the file.
func (a *attempt) add(path, heading, text string, from *file) {
	if i := slices.IndexFunc(a.files, func(f *file) bool { return f.path() == path && f.fixed == "" }); i >= 0 {
		a.texts[a.files[i]] = a.textOf(a.files[i]) + "---\n" + text
		return
	}
	if f := a.added[path]; f != nil {
		f.Text = fmt.Appendf(f.Text, "---\n%s", text)
		return
	}
	f := &newFile{Patch: machineconfig.Patch{Location: machineconfig.Location{Path: path}, Text: []byte(heading + text)}, from: from}
	if from != nil {
		f.Template, f.Protected = from.Template, from.Protected
	}
	a.added[path] = f
}

// placeControlPlane gives the control planes that read a file its documents for them. The new file has the same name, unless
// it must precede others. It reports whether they have directories for that.
func (a *attempt) placeControlPlane(f *file, text string, first bool) bool {
	readers := slices.DeleteFunc(slices.Clone(f.readers), (*node).isWorker)
	folders, ok := a.cover(readers, func(n *node, i int, s *slot) bool {
		return !s.anyRole && (s.added || i > slices.IndexFunc(n.slots, func(s *slot) bool { return slices.Contains(s.files, f) }))
	})
	if !ok {
		folders, ok = a.cover(readers, func(_ *node, _ int, s *slot) bool { return !s.anyRole })
	}
	if !ok {
		return false
	}
	for _, folder := range folders {
		path := filepath.Join(folder, filepath.Base(f.path()))
		for i := 0; first && i == 0 || a.isTaken(path); i++ {
			from := strings.Repeat("-", i) + filepath.Base(filepath.Dir(f.path()))
			path = filepath.Join(folder, firstPrefix(folder)+"from-"+from+"-"+filepath.Base(f.path()))
		}
		a.add(path, "", text, f)
	}
	return true
}

func (a *attempt) isTaken(path string) bool {
	_, err := os.Lstat(path)
	return err == nil || a.added[path] != nil
}

// patchesOf returns the patches that a node would read after the attempt.
func (a *attempt) patchesOf(n *node) (all []machineconfig.Patch) {
	for _, s := range n.slots {
		first := len(all)
		for _, f := range s.files {
			p := f.Patch
			p.Text = []byte(a.textOf(f))
			all = append(all, p)
		}
		for path, f := range a.added {
			if filepath.Dir(path) == s.folder {
				all = append(all, f.Patch)
			}
		}
		for i := first; i < len(all); i++ {
			all[i].Reference = s.reference
		}
		if s.folder != "" {
			slices.SortFunc(all[first:], func(a, b machineconfig.Patch) int {
				return strings.Compare(filepath.Base(a.Location.Path), filepath.Base(b.Location.Path))
			})
		}
	}
	return all
}

func (a *attempt) textOf(f *file) string {
	if text, changed := a.texts[f]; changed {
		return text
	}
	return string(f.Text)
}
