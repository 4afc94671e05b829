package controllers

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// DaemonsFile is the file in an inventory that names its daemons. The dot keeps it from being read as a node, also by earlier releases.
const DaemonsFile = ".daemons.yaml"

const daemonsHeader = "# The daemons that follow this inventory. Commands in a clone use them, and keep no state of their own.\n"

// Daemon is an entry of DaemonsFile. It has the fields of kubernetes.Contact, and no secret.
type Daemon struct {
	Site   string `yaml:"site,omitempty"`
	Host   string `yaml:"host"`
	Server string `yaml:"server,omitempty"`
	Config string `yaml:"config,omitempty"`
	State  string `yaml:"state,omitempty"`
}

// NewDaemon returns the entry for the daemon of a site.
func NewDaemon(site string, c kubernetes.Contact) Daemon {
	return Daemon{Site: site, Host: c.Host, Server: c.Server, Config: c.Config, State: c.StateDir}
}

// Contact says how commands reach the daemon.
func (d Daemon) Contact() kubernetes.Contact {
	return kubernetes.Contact{Host: d.Host, Server: d.Server, Config: d.Config, StateDir: d.State}
}

// Line returns the entry as a line that can be appended to DaemonsFile.
func (d Daemon) Line() string {
	var entry yaml.Node
	_ = entry.Encode(d) // it only has strings
	entry.Style = yaml.FlowStyle
	text, _ := yaml.Marshal(&entry)
	return "- " + strings.TrimSpace(string(text))
}

// ReadDaemons returns the daemons that an inventory names. Without the file, there are none.
func ReadDaemons(inventory string) ([]Daemon, error) {
	file := filepath.Join(inventory, DaemonsFile)
	if _, err := os.Lstat(file); err != nil {
		return nil, nil //nolint:nilerr // whoever needs an unreadable inventory reports it
	}
	text, err := input.Settings.ReadBytes(file)
	if err != nil {
		return nil, err
	}
	var all []Daemon
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&all); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read %s: %w; each entry has the keys host, site, server, config and state", file, err)
	}
	if len(all) == 0 || slices.ContainsFunc(all, func(d Daemon) bool { return d.Host == "" }) { // I20
		return nil, fmt.Errorf("read %s: it needs an entry with a host for each daemon; restore it, or delete it if there is no daemon", file)
	}
	return all, nil
}

// FormatDaemons returns the content of DaemonsFile.
func FormatDaemons(all []Daemon) []byte {
	text := bytes.NewBufferString(daemonsHeader)
	for _, d := range all {
		text.WriteString(d.Line() + "\n")
	}
	return text.Bytes()
}
