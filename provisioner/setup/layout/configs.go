package layout

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
)

const (
	// recordFile says from what the files beside it were generated. It has no secret and belongs into
	// git, so that a clone without the keys is not taken for a new cluster.
	recordFile = ".generated.json"
)

// secretFiles contain keys of the cluster.
var secretFiles = []string{machineconfig.SecretsFile, machineconfig.TalosconfigFile, machineconfig.ControlPlaneFile, machineconfig.WorkerFile}

// Configs is the folder with the generated files of a cluster.
type Configs struct {
	Dir string `json:"-"`
	// From is what the files were generated from. It is zero for a new folder.
	From machineconfig.Cluster `json:"from"`
	// Sums tell the files as they were generated from those that a person has edited.
	Sums map[string]string `json:"sha256"`
	// Encrypt is nil if a new bundle of generated configs is written in plain text.
	Encrypt Encrypter `json:"-"`
}

// OpenConfigs reads what is known about a folder, which need not exist.
func OpenConfigs(dir string) (*Configs, error) {
	c := &Configs{Dir: dir}
	content, err := os.ReadFile(c.path(recordFile))
	if err == nil {
		err = json.Unmarshal(content, c)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w: restore it from git", c.path(recordFile), err)
	}
	if c.Sums == nil {
		c.Sums = map[string]string{}
	}
	return c, nil
}

func (c *Configs) path(name string) string { return filepath.Join(c.Dir, name) }

func (c *Configs) has(name string) bool { return exists(c.path(name)) }

// sum returns "" for a file that has no content, or that could not be read.
func sum(content []byte) string {
	if len(content) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(content))
}

// contentsOf returns generated files by their names. They only show their content to a conversion.
func contentsOf(files machineconfig.Files) map[string][]byte {
	contents := map[string][]byte{}
	for _, name := range files.Names() {
		_, _ = files.Replace(name, name, func(text []byte) ([]byte, error) {
			contents[name] = text
			return text, nil
		})
	}
	return contents
}

// Complete fills in what a person has not said again, and finds the cluster's secrets. A cluster never
// gets other keys than it has. While it runs, it keeps its endpoint and its subnets too.
func (c *Configs) Complete(want machineconfig.Cluster, runs bool) (machineconfig.Cluster, error) {
	was := c.From
	want.KubernetesVersion, want.InstallDisk = cmp.Or(want.KubernetesVersion, was.KubernetesVersion), was.InstallDisk
	want.PodSubnet, want.ServiceSubnet = cmp.Or(want.PodSubnet, was.PodSubnet), cmp.Or(want.ServiceSubnet, was.ServiceSubnet)
	if c.has(machineconfig.SecretsFile) {
		was.Secrets = c.path(machineconfig.SecretsFile)
	} else if !isFile(was.Secrets) {
		was.Secrets = ""
	}
	want.Secrets = cmp.Or(want.Secrets, was.Secrets)
	switch known := was.Name != ""; {
	case known && was.Name != want.Name:
		return want, fmt.Errorf("%w: %s has the configs of the cluster %s: choose another directory with --out", ErrRefused, c.Dir, was.Name)
	case want.Secrets == "" && (known || runs || slices.ContainsFunc(secretFiles, c.has)):
		return want, errNoKeys(c.path(machineconfig.SecretsFile))
	case known && runs && (want.Endpoint != was.Endpoint || want.PodSubnet != was.PodSubnet || want.ServiceSubnet != was.ServiceSubnet):
		return want, errRuns(was)
	case was.Secrets == "" || was.Secrets == want.Secrets:
		return want, nil
	}
	has, err := readSecrets(was.Secrets)
	if err != nil {
		return want, err
	}
	if want.Loaded, err = readSecrets(want.Secrets); err == nil && !has.Equal(want.Loaded) {
		err = errOtherKeys(was.Secrets, want.Secrets)
	}
	return want, err
}

// stage adds files of the folder to a set, and returns their names. A secrets bundle is never replaced.
func (c *Configs) stage(set *fileset.Set, contents map[string][]byte) ([]string, error) {
	set.PrivateDir = c.Dir
	names := slices.Sorted(maps.Keys(contents))
	for _, name := range names {
		isBundle := name == machineconfig.SecretsFile || name == encryptedSecretsFile
		f := fileset.File{Path: c.path(name), After: contents[name], Secret: isBundle || slices.Contains(secretFiles, name)}
		switch {
		case !isBundle:
			set.Put(f)
		case c.has(name):
			return nil, fmt.Errorf("%w: %s exists, and without it a cluster cannot be reached or scaled: pass it with --secrets to generate configs from it, or write to another directory", machineconfig.ErrExists, f.Path)
		default:
			set.Add(f)
		}
	}
	return names, nil
}

// StageNew adds the files to a set, unless one of them exists.
func (c *Configs) StageNew(set *fileset.Set, from machineconfig.Cluster, files machineconfig.Files) error {
	from.KubernetesVersion = files.KubernetesVersion
	names, err := c.stageWithRecord(set, from, contentsOf(files))
	if i := slices.IndexFunc(names, c.has); i >= 0 {
		return fmt.Errorf("%w: %s exists: move it away, or write to another directory", machineconfig.ErrExists, c.path(names[i]))
	}
	return err
}

// StageUpdate adds the files that are missing or out of date to a set, and returns their names. It fails if one of them was edited.
func (c *Configs) StageUpdate(set *fileset.Set, from machineconfig.Cluster, files machineconfig.Files) ([]string, error) {
	from.KubernetesVersion = files.KubernetesVersion
	generated, due := contentsOf(files), map[string][]byte{}
	for _, name := range files.Names() {
		present, _ := fileset.Read(c.path(name)) // a file that cannot be read counts as edited
		switch now, next := sum(present), sum(generated[name]); {
		case !c.has(name):
			due[name] = generated[name]
		case now == next:
			c.Sums[name] = now
		case next == c.Sums[name] || !c.outdated(name, from):
		case now != "" && now == c.Sums[name]:
			due[name] = generated[name]
		case name != machineconfig.TalosconfigFile: // talosctl edits this one, and its keys stay valid
			return nil, fmt.Errorf("%w: %s must be regenerated, but may contain your edits: put them into a patch, and move the file away", ErrRefused, c.path(name))
		}
	}
	return c.stageWithRecord(set, from, due)
}

// outdated reports whether a file depends on something that has changed.
func (c *Configs) outdated(name string, want machineconfig.Cluster) bool {
	if name == machineconfig.TalosconfigFile {
		return !slices.Equal(want.Endpoints, c.From.Endpoints) || !slices.Equal(want.Nodes, c.From.Nodes)
	}
	want.Endpoints, want.Nodes, want.Secrets, want.Loaded = c.From.Endpoints, c.From.Nodes, c.From.Secrets, c.From.Loaded
	return !reflect.DeepEqual(want, c.From)
}

func (c *Configs) stageWithRecord(set *fileset.Set, from machineconfig.Cluster, contents map[string][]byte) ([]string, error) {
	c.From = from
	if from.Secrets == c.path(machineconfig.SecretsFile) {
		c.From.Secrets = ""
	}
	for name, content := range contents {
		if name != machineconfig.SecretsFile { // without a sum, it can never be replaced
			c.Sums[name] = sum(content)
		}
	}
	record, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return nil, err
	}
	set.Ignore(c.Dir, secretFiles...)
	names, err := c.stage(set, contents)
	set.Put(fileset.File{Path: c.path(recordFile), After: append(record, '\n')})
	return names, err
}
