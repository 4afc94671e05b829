package httpboot

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory/identity"
)

// unknownNode has the order of keys in which a person writes a node's file.
type unknownNode struct {
	Install     bool     `yaml:"install"`
	Arch        string   `yaml:"arch,omitempty"`
	Serial      string   `yaml:"serial,omitempty"`
	BoardSerial string   `yaml:"boardSerial,omitempty"`
	UUID        string   `yaml:"uuid,omitempty"`
	MAC         string   `yaml:"mac,omitempty"`
	MACs        []string `yaml:"macs,omitempty,flow"`
}

// InventoryYAML returns an inventory file for the machine, to be saved as <node name>.yaml. It has
// all identifying values without placeholders, a comment that describes the machine, and install:
// false.
func (r Request) InventoryYAML() string {
	n := unknownNode{
		Arch: r.Arch, Serial: known(r.Facts.Serial), BoardSerial: known(r.Facts.BoardSerial),
	}
	if identity.NormalizeUUID(r.Facts.UUID) != "" {
		n.UUID = strings.ToLower(r.Facts.UUID) // in the byte order that the machine reports
	}
	macs := r.MACs()
	switch len(macs) {
	case 0:
	case 1:
		n.MAC = macs[0]
	default:
		n.MACs = macs
	}
	text, err := yaml.Marshal(n)
	if err != nil {
		return "" // strings and lists of strings can always be encoded
	}
	var b strings.Builder
	about := []string{"Requested a boot script"}
	if r.Source.IsValid() {
		about[0] += " from " + r.Source.String()
	}
	if machine := strings.TrimSpace(r.Manufacturer + " " + r.Product); machine != "" {
		about = append(about, machine)
	}
	if r.Asset != "" {
		about = append(about, "asset "+r.Asset)
	}
	if r.Platform != "" {
		about = append(about, "booted by "+r.Platform)
	}
	fmt.Fprintf(&b, "# %s.\n", strings.Join(about, "; "))
	if n.Serial == "" && n.BoardSerial == "" && n.UUID == "" && len(macs) == 0 {
		b.WriteString("# It sent nothing that identifies it: set its bmc.address.\n")
	}
	b.Write(text)
	return b.String()
}

// known returns the serial as the machine sent it, or "" for a placeholder.
func known(serial string) string {
	if identity.NormalizeSerial(serial) == "" {
		return ""
	}
	return serial
}

// MACs returns the normalised MACs of all network cards. The one from which the machine booted
// comes first.
func (r Request) MACs() []string {
	var macs []string
	for _, raw := range append(slices.Clone(r.Facts.MACs), r.NICs...) {
		if mac := identity.NormalizeMAC(raw); mac != "" && !slices.Contains(macs, mac) {
			macs = append(macs, mac)
		}
	}
	return macs
}
