package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Loader loads an inventory repeatedly. After the first time, it reads only changed files, and
// checks only the nodes that they affect. It is not safe for concurrent use, but the returned trees
// are.
type Loader struct {
	dir      string
	settling time.Duration
	files    map[string]*loaded // by path
	folders  map[string]folderValues

	readSchematic SchematicReader
}

// loaded is what is remembered of a file.
type loaded struct {
	stamp    stamp
	layer    *layer // never changed, so its pointer shows whether a cached result is valid
	findings Findings

	// For a node's file: the result, and the defaults below it.
	below  *values
	node   Node
	judged Findings
}

// folderValues are the defaults of a folder, and what they were made from.
type folderValues struct {
	own           *layer
	below, merged *values
}

// NewLoader makes a loader for the inventory below a folder.
func NewLoader(dir string) *Loader {
	return &Loader{dir: dir, settling: settling, files: map[string]*loaded{}, folders: map[string]folderValues{}, readSchematic: SchematicsOf(dir)}
}

// Reload returns the current inventory like Load, and the sorted paths of the files that were read
// or have disappeared. A file that changed within the last 2 s may be read again without a change.
func (l *Loader) Reload() (tree *Tree, findings Findings, changed []string, err error) {
	root, err := os.OpenRoot(l.dir)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("open inventory %s: %w; specify the directory of the node files with --inventory", l.dir, err)
	}
	defer func() { _ = root.Close() }()
	files, findings, err := walk(root, maxFiles)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("read inventory %s: %w; specify the directory of the node files with --inventory", l.dir, err)
	}
	changed = l.read(root, files)
	tree = &Tree{Nodes: l.assemble(files)}
	for _, f := range files {
		findings = append(findings, l.files[f.path].findings...)
		findings = append(findings, l.files[f.path].judged...)
	}
	findings = slices.Concat(once(findings), duplicates(tree.Nodes), UsedAddresses(tree.Nodes).Conflicts(tree.Nodes...), policyAgrees(tree.Nodes), folderNames(tree.Nodes))
	if len(tree.Nodes) == 0 && len(findings) == 0 {
		findings = append(findings, Finding{
			Severity: Warning, Rule: RuleNoNodes, File: ".", Message: "the inventory has no nodes",
			Hint: "add a file like CLUSTER/node-01.yaml",
		})
	}
	return tree, findings.tidy().bounded(), changed, nil
}

// Files returns the sorted paths of all files of the last Reload.
func (l *Loader) Files() []string { return slices.Sorted(maps.Keys(l.files)) }

// read parses new and changed files, and forgets missing ones.
func (l *Loader) read(root *os.Root, files []file) (changed []string) {
	kept := make(map[string]*loaded, len(files))
	var stale []string
	schematics := l.readSchematic.once()
	for _, f := range files {
		if known := l.files[f.path]; known != nil && known.stamp.same(f.stamp) && known.layer.stillHas(schematics) {
			kept[f.path] = known
		} else {
			stale = append(stale, f.path)
		}
	}
	for i, fresh := range inParallel(stale, func(name string) *loaded { return l.parseFile(root, name) }) {
		kept[stale[i]] = fresh
	}
	changed = stale
	for path := range l.files {
		if kept[path] == nil {
			changed = append(changed, path)
		}
	}
	l.files = kept
	slices.Sort(changed)
	return changed
}

// inParallel calls do for all files on all processors. The results have the order of the files.
func inParallel[File, Result any](files []File, do func(File) Result) []Result {
	results := make([]Result, len(files))
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(files)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(files)); i = next.Add(1) - 1 {
				results[i] = do(files[i])
			}
		})
	}
	workers.Wait()
	return results
}

func (l *Loader) parseFile(root *os.Root, name string) *loaded {
	content, stamp, finding := read(root, name, l.settling)
	if finding != nil {
		return &loaded{stamp: stamp, layer: &layer{damaged: true}, findings: Findings{*finding}}
	}
	layer, findings := parse(name, content, l.readSchematic)
	return &loaded{stamp: stamp, layer: &layer, findings: findings}
}

// assemble merges the layers of each node, and checks the nodes that have changed.
func (l *Loader) assemble(files []file) []Node {
	own := make(map[string]*layer) // by folder
	for _, f := range files {
		if f.defaults {
			own[path.Dir(f.path)] = l.files[f.path].layer
		}
	}
	folders := make(map[string]folderValues, len(l.folders))
	nodes := make([]Node, 0, len(files))
	for _, f := range files {
		if !f.defaults {
			nodes = append(nodes, l.files[f.path].over(f.path, l.defaults(path.Dir(f.path), own, folders)))
		}
	}
	l.folders = folders
	slices.SortFunc(nodes, func(a, b Node) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Name, b.Name), cmp.Compare(a.File, b.File))
	})
	return nodes
}

// defaults returns the values of a folder. If nothing above it has changed, it returns the same
// pointer as before.
func (l *Loader) defaults(folder string, own map[string]*layer, folders map[string]folderValues) *values {
	if v, done := folders[folder]; done {
		return v.merged
	}
	v := folderValues{own: own[folder]}
	if folder != "." {
		v.below = l.defaults(path.Dir(folder), own, folders)
	}
	switch last, known := l.folders[folder]; {
	case known && last.own == v.own && last.below == v.below:
		v = last
	case v.own == nil:
		v.merged = v.below
	default:
		v.merged = v.own.over(v.below)
	}
	folders[folder] = v
	return v.merged
}

// over makes the node of a file, on top of the defaults of its folder.
func (f *loaded) over(path string, below *values) Node {
	if f.node.values == nil || f.below != below {
		f.below = below
		f.node = f.layer.over(below).node(path)
		f.judged = judge(f.node)
	}
	return f.node
}
