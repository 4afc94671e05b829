package machineconfig

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// MACOrigin is a MAC in a machine config.
type MACOrigin struct {
	MAC string
	// File is the patch or the config in which it is written. It is "" if the MAC is from the inventory or from a data file.
	File string
}

// FindMissingNICs returns the MACs that keep the config of a node from giving its ip to a machine, which has other ones.
// It returns none if the config cannot be read.
func (s Source) FindMissingNICs(n inventory.Node, present []string) []MACOrigin {
	c, parts, err := s.ReadParts(n)
	if err != nil || len(parts) == 0 || len(present) == 0 {
		return nil
	}

	macs := make([]string, 0, len(present))
	for _, mac := range present {
		macs = append(macs, identity.NormalizeMAC(mac))
	}

	return traceMACs(parts, c.findMissingMACs(n.IP, macs))
}

// FindWrittenMACs returns those of some MACs that are written in the config or the patches of a node. It returns none if
// these cannot be read.
func (s Source) FindWrittenMACs(n inventory.Node, macs []string) []MACOrigin {
	_, parts, err := s.ReadParts(n)
	if err != nil {
		return nil
	}

	return slices.DeleteFunc(traceMACs(parts, macs), func(o MACOrigin) bool { return o.File == "" })
}

func traceMACs(parts []Part, macs []string) []MACOrigin {
	origins := make([]MACOrigin, 0, len(macs))

	for _, mac := range macs {
		origin := MACOrigin{MAC: identity.NormalizeMAC(mac)}

		if i := slices.IndexFunc(parts, func(p Part) bool { return p.writesMAC(origin.MAC) }); i >= 0 {
			origin.File = parts[i].File
		}

		origins = append(origins, origin)
	}

	return origins
}

// writesMAC is false for a template that takes the MAC from the node's file, because it follows that.
func (p Part) writesMAC(mac string) bool {
	if p.File == InventoryPart || mac == "" {
		return false
	}

	written := p.Data
	if p.isTemplate() {
		written, _ = readFile(p.File) // it has just been read
	}

	text := strings.ToLower(string(written))

	return strings.Contains(text, mac) || strings.Contains(text, "enx"+strings.ReplaceAll(mac, ":", ""))
}
