package migrate

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// gap is a setting that some nodes get back by the same edits.
type gap struct {
	edits []edit
	text  string
	nodes []*node
}

type gaps []*gap

func (all *gaps) add(n *node, edits []edit) {
	if len(edits) == 0 {
		return
	}
	text := documentsOf(edits)
	i := slices.IndexFunc(*all, func(g *gap) bool { return g.text == text })
	switch {
	case i < 0:
		*all = append(*all, &gap{edits: edits, text: text, nodes: []*node{n}})
	case !slices.Contains((*all)[i].nodes, n):
		(*all)[i].nodes = append((*all)[i].nodes, n)
	}
}

// place writes gaps into the layers of their nodes, before or after the operator's patches. It reports whether one has a layer.
func (a *attempt) place(all gaps, early bool) bool {
	documents := map[string][][]edit{} // by folder
	for _, g := range all {
		for _, folder := range a.findLayers(g, early) {
			documents[folder] = joinDocument(documents[folder], g.edits)
		}
	}
	contractName := "contract-" + a.contract + ".yaml"
	for _, folder := range slices.Sorted(maps.Keys(documents)) {
		path, heading := filepath.Join(folder, lastPrefix+contractName), lateHeading
		if early {
			path, heading = filepath.Join(folder, firstPrefix(folder)+contractName), fmt.Sprintf(earlyHeading, a.contract)
		}
		for _, edits := range documents[folder] {
			comment := ""
			if effect := effectOf(edits); effect != "" {
				comment = "# Remove this document to turn on " + effect + ".\n"
				a.defaults = append(a.defaults, Default{edits[0].kind, shown(path), effect})
			}
			a.add(path, heading+"---\n", comment+documentsOf(edits), nil)
		}
	}
	return len(documents) > 0
}

// joinDocument adds edits to those for the same document. A new default has a document to itself, so that it can be removed.
func joinDocument(documents [][]edit, edits []edit) [][]edit {
	for i, known := range documents {
		if known[0].kind == edits[0].kind && known[0].name == edits[0].name && effectOf(known) == effectOf(edits) {
			documents[i] = slices.Concat(known, edits)
			return documents
		}
	}
	return append(documents, edits)
}

// findLayers returns folders that only the nodes of a gap read. A made-up node has none to itself, so it may get one that it
// shares. The comparison then shows whether the other readers mind.
func (a *attempt) findLayers(g *gap, early bool) []string {
	first := g.edits[0]
	forAnyRole := slices.ContainsFunc(g.nodes, (*node).isWorker) || !strings.HasPrefix(first.kind, "Kube") && !strings.HasPrefix(g.text, "cluster:")
	suits := func(n *node, i int, s *slot) bool {
		return s.folder != "" && (forAnyRole || !s.anyRole) && (early || !a.mentions(n.slots[i+1:], first))
	}
	folders, complete := a.cover(g.nodes, suits)
	if complete {
		return folders
	}
	folders = nil
	for _, n := range slices.Backward(g.nodes) { // the made-up ones come first
		isCovered := slices.ContainsFunc(n.slots, func(s *slot) bool { return slices.Contains(folders, s.folder) })
		for i, s := range slices.Backward(n.slots) {
			if !isCovered && suits(n, i, s) {
				folders = append(folders, s.folder)
				break
			}
		}
	}
	return folders
}

var documentStart = regexp.MustCompile(`(?m)^---`)

// mentions reports whether a patch of the operator in some slots may set or delete the key of an edit. It reads the text,
// because a template is not YAML.
func (a *attempt) mentions(slots []*slot, e edit) bool {
	var texts []string
	for _, s := range slots {
		for _, f := range s.files {
			texts = append(texts, documentStart.Split(a.textOf(f), -1)...)
		}
		for path, f := range a.added {
			if filepath.Dir(path) == s.folder && f.from != nil {
				texts = append(texts, documentStart.Split(string(f.Text), -1)...)
			}
		}
	}
	return slices.ContainsFunc(texts, func(document string) bool {
		hasKey := len(e.path) == 0 || strings.Contains(document, e.path[len(e.path)-1]+":")
		if e.kind == canonical.Legacy {
			return hasKey && !kindLine.MatchString(document)
		}
		hasKey = hasKey || strings.Contains(document, "$patch")
		return hasKey && strings.Contains(document, "kind: "+e.kind) && strings.Contains(document, e.name)
	})
}

// suggestPatch says where the operator can save a patch for some nodes.
func (a *attempt) suggestPatch(nodes []*node, name string) string {
	forAnyRole := len(nodes) == len(a.nodes)
	folders, complete := a.cover(nodes, func(_ *node, _ int, s *slot) bool { return !s.added && (forAnyRole || !s.anyRole) })
	if !complete || len(folders) != 1 || a.isTaken(filepath.Join(folders[0], name)) {
		return "as a patch of " + namesOf(nodes, func(*node) bool { return true })
	}
	return "as " + shown(filepath.Join(folders[0], name))
}
