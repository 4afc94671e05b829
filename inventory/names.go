package inventory

import (
	"bytes"
	"cmp"
	"os"
	"path"
	"slices"
	"strings"
)

// Name is a node as the path of its file shows it. This is enough to complete a word, or to suggest
// a correction.
type Name struct {
	Cluster, Node string
}

// Names returns the nodes below a folder, sorted by cluster and name. It reads only the key
// `cluster` in the files, so they may contain errors. The error means that the folder cannot be
// read.
func Names(dir string) ([]Name, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	files, _, err := walk(root, maxFiles)
	if err != nil {
		return nil, err
	}
	said := clustersSaid(root, files)
	names := make([]Name, 0, len(files))
	for _, f := range files {
		if !f.defaults {
			names = append(names, Name{cmp.Or(clusterOf(f.path, said), folder(f.path)), stem(f.path)})
		}
	}
	slices.SortFunc(names, func(a, b Name) int { return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Node, b.Node)) })
	return slices.Compact(names), nil
}

// clustersSaid returns the key `cluster` of each file, by path.
func clustersSaid(root *os.Root, files []file) map[string]string {
	clusters := inParallel(files, func(f file) string {
		content, _, _ := read(root, f.path, 0) // loading the inventory reports a file that cannot be read
		return clusterLine(content)
	})
	said := make(map[string]string, len(files))
	for i, f := range files {
		said[f.path] = clusters[i]
	}
	return said
}

// clusterLine returns the value of a line `cluster: NAME`, or "".
func clusterLine(content []byte) string {
	const key = "cluster:"
	for len(content) > 0 {
		if value, found := bytes.CutPrefix(content, []byte(key)); found {
			value, _, _ = bytes.Cut(value, []byte("\n"))
			value, _, _ = bytes.Cut(value, []byte(" #"))
			return strings.Trim(strings.TrimSpace(string(value)), `"'`)
		}
		at := bytes.Index(content, []byte("\n"+key))
		if at < 0 {
			return ""
		}
		content = content[at+1:]
	}
	return ""
}

// clusterOf returns the cluster in a file, or in the nearest defaults above it.
func clusterOf(file string, said map[string]string) string {
	if cluster := said[file]; cluster != "" {
		return cluster
	}
	for dir := path.Dir(file); ; dir = path.Dir(dir) {
		for _, ext := range []string{".yaml", ".yml"} {
			if cluster := said[path.Join(dir, "_defaults"+ext)]; cluster != "" {
				return cluster
			}
		}
		if dir == "." {
			return ""
		}
	}
}
