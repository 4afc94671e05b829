package layout

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/internal/setup/gitignore"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

const (
	// recordFile says from what the files beside it were generated. It has no secret and belongs into
	// git, so that a clone without the keys is not taken for a new cluster.
	recordFile = ".generated.json"
	stagingDir = ".staging"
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

// sum returns "" for a file that cannot be read.
func sum(file string) string {
	content, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(content))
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

// protect makes the folder, and keeps its secrets out of git.
func (c *Configs) protect() error {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return fmt.Errorf("create the configs directory: %w", err)
	}
	return gitignore.Add(c.Dir, slices.Concat(secretFiles, []string{stagingDir})...)
}

// Create writes the files, unless one of them exists.
func (c *Configs) Create(from machineconfig.Cluster, files machineconfig.Files) error {
	if !slices.ContainsFunc(files.Names(), c.has) { // otherwise Write refuses, and nothing may change
		if err := c.protect(); err != nil {
			return err
		}
	}
	if err := files.Write(c.Dir); err != nil {
		return err
	}
	return c.record(from, files, files.Names())
}

// Update writes the files that are missing or out of date, and returns their names. It writes none
// if one of them was edited.
func (c *Configs) Update(from machineconfig.Cluster, files machineconfig.Files) (written []string, err error) {
	staging := c.path(stagingDir)
	if err := errors.Join(c.protect(), os.RemoveAll(staging)); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staging)) }()
	if err := files.Write(staging); err != nil {
		return nil, err
	}
	from.KubernetesVersion = files.KubernetesVersion
	for _, name := range files.Names() {
		switch now, next := sum(c.path(name)), sum(filepath.Join(staging, name)); {
		case !c.has(name):
			written = append(written, name)
		case now == next:
			c.Sums[name] = now
		case next == c.Sums[name] || !c.outdated(name, from):
		case now != "" && now == c.Sums[name]:
			written = append(written, name)
		case name != machineconfig.TalosconfigFile: // talosctl edits this one, and its keys stay valid
			return nil, fmt.Errorf("%w: %s must be regenerated, but may contain your edits: put them into a patch, and move the file away", ErrRefused, c.path(name))
		}
	}
	// The secrets go first, because all other files can be made from them again.
	if i := slices.Index(written, machineconfig.SecretsFile); i > 0 {
		written[0], written[i] = written[i], written[0]
	}
	for _, name := range written {
		if err := os.Rename(filepath.Join(staging, name), c.path(name)); err != nil {
			return nil, fmt.Errorf("write the configs: %w: run the command again", err)
		}
	}
	return written, c.record(from, files, written)
}

// outdated reports whether a file depends on something that has changed.
func (c *Configs) outdated(name string, want machineconfig.Cluster) bool {
	if name == machineconfig.TalosconfigFile {
		return !slices.Equal(want.Endpoints, c.From.Endpoints) || !slices.Equal(want.Nodes, c.From.Nodes)
	}
	want.Endpoints, want.Nodes, want.Secrets, want.Loaded = c.From.Endpoints, c.From.Nodes, c.From.Secrets, c.From.Loaded
	return !reflect.DeepEqual(want, c.From)
}

func (c *Configs) record(from machineconfig.Cluster, files machineconfig.Files, written []string) error {
	c.From = from
	c.From.KubernetesVersion = files.KubernetesVersion
	if from.Secrets == c.path(machineconfig.SecretsFile) {
		c.From.Secrets = ""
	}
	for _, name := range written {
		if name != machineconfig.SecretsFile { // without a sum, it can never be replaced
			c.Sums[name] = sum(c.path(name))
		}
	}
	content, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(c.path(recordFile), append(content, '\n'), 0o644, renameio.WithTempDir(c.Dir))
}
