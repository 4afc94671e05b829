package isolation

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
)

// mayConcern reports whether the part of a file that was not understood may be about a selected node. It goes by the
// words of the file, because a copy of another node's file with a typo must freeze that node like a sound copy (I1).
func (i Inventory) mayConcern(file string, readers, selected []inventory.Node) bool {
	if !filepath.IsAbs(file) {
		file = filepath.Join(i.Folder, file)
	}

	text, err := input.Inventory.Read(file)
	if err != nil {
		return true
	}

	found := wordsOf(string(text.Data))
	if slices.ContainsFunc(readers, found.nameOtherCluster) {
		return true
	}

	return slices.ContainsFunc(selected, found.nameMachine)
}

// words are the keys and values of a text, in their order.
type words []string

var (
	comment = regexp.MustCompile(`(?m)(^|\s)#.*$`)
	// keyOfLine also matches without a space after the colon, which is a common reason for broken YAML.
	keyOfLine = regexp.MustCompile(`(?m)^(\s*[A-Za-z]{2,}):([^\s/])`)
	word      = regexp.MustCompile(`[^\s"',={}]+`)
)

func wordsOf(text string) (found words) {
	text = comment.ReplaceAllString(text, "")
	text = keyOfLine.ReplaceAllString(text, "$1 $2")

	for _, w := range word.FindAllString(text, -1) {
		if !strings.Contains(w, "]:") { // the brackets of an IPv6 address with a port stay
			w = strings.Trim(w, "[]")
		}
		if w = strings.TrimSuffix(w, ":"); w != "" {
			found = append(found, w)
		}
	}

	return found
}

// nameOtherCluster reports whether a node may be meant for another cluster than it was loaded into.
func (all words) nameOtherCluster(n inventory.Node) bool {
	for at, w := range all {
		isKey := inventory.Nearest(w, []string{"cluster"}) != ""
		if isKey && at+1 < len(all) && all[at+1] != n.Cluster {
			return true
		}
	}

	return false
}

// nameMachine reports whether the words have a value that identifies a node.
func (all words) nameMachine(n inventory.Node) bool {
	if all.haveText(n.Serial) && !all.nameOtherBoard(n) {
		return true
	}

	hasMAC := slices.ContainsFunc(n.MACs, func(mac string) bool { return all.have(mac, identity.NormalizeMAC) })
	hasIP := slices.ContainsFunc(all, func(w string) bool {
		address, _, _ := strings.Cut(w, "/")

		return isSameAddress(address, n.IP)
	})

	return hasMAC || hasIP || all.haveText(n.BoardSerial) || all.haveText(n.NodeID) ||
		all.have(n.UUID, identity.NormalizeUUID) || all.have(n.BMC.Address, normalizeBMC)
}

// boardKeys have values that only one board of a chassis has. address is that of the BMC.
var boardKeys = []string{"boardSerial", "uuid", "mac", "macs", "address"}

// nameOtherBoard reports whether both the words and a node have more than a serial, which the boards of a chassis may share.
func (all words) nameOtherBoard(n inventory.Node) bool {
	n.Serial = ""

	return n.NamesHardware() && slices.ContainsFunc(all, func(w string) bool { return slices.Contains(boardKeys, w) })
}

// haveText looks for each word of a value, because a serial may have spaces.
func (all words) haveText(value string) bool {
	parts := wordsOf(value)
	isMissing := func(part string) bool { return !all.have(part, strings.ToLower) }

	return len(parts) > 0 && !slices.ContainsFunc(parts, isMissing)
}

func (all words) have(value string, normalize func(string) string) bool {
	wanted := normalize(value)

	return wanted != "" && slices.ContainsFunc(all, func(w string) bool { return normalize(w) == wanted })
}

func normalizeBMC(address string) string { return inventory.BMC{Address: address}.Key() }
