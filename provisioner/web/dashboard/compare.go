package dashboard

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
)

// The sources of facts about a machine, in the order of the table's columns.
const (
	fromInventory = iota
	fromBMC
	fromFirmware
	fromTalos
	sourceCount
)

// sourceNames are the heads of the columns.
var sourceNames = [sourceCount]string{"Inventory", "BMC", "Firmware", "Talos"}

// factRow compares what the sources say about one fact.
type factRow struct {
	Name   string
	Values [sourceCount]string
	// Verdict says whether the values agree. Level is its style: same, differs, or empty.
	Verdict, Level string
}

// factRows compares everything that is known about a machine.
func factRows(d api.NodeDetail) []factRow {
	var facts [sourceCount]identity.Facts
	model, arch, version, address := factRow{Name: "Model"}, factRow{Name: "Architecture"}, factRow{Name: "Talos version"}, factRow{Name: "Address"}
	if i := d.Inventory; i != nil {
		facts[fromInventory] = i.Facts
		arch.Values[fromInventory], version.Values[fromInventory], address.Values[fromInventory] = i.Arch, i.TalosVersion, i.IP
	}
	if r := d.Record; r != nil {
		facts[fromBMC], facts[fromTalos] = r.Facts, r.TalosFacts
		model.Values[fromBMC], version.Values[fromTalos] = strings.TrimSpace(r.Vendor+" "+r.Model), r.TalosVersion
		// Until Talos runs, the address is that of the firmware.
		if g := groupOf(r.State); g == groupUp || g == groupDone {
			address.Values[fromTalos] = r.Address
		} else {
			address.Values[fromFirmware] = r.Address
		}
	}
	if b := d.Boot; b != nil {
		facts[fromFirmware] = b.Facts
		model.Values[fromFirmware], arch.Values[fromFirmware] = strings.TrimSpace(b.Manufacturer+" "+b.Product), b.Arch
	}
	unchanged := func(s string) string { return s }
	identityRow := func(name string, value func(identity.Facts) string, normalise func(string) string) factRow {
		f := factRow{Name: name}
		for i := range facts {
			f.Values[i] = value(facts[i])
		}
		return f.compared(normalise)
	}
	rows := []factRow{
		identityRow("Serial", func(f identity.Facts) string { return f.Serial }, identity.NormalizeSerial).orOtherSerial(facts),
		identityRow("Board serial", func(f identity.Facts) string { return f.BoardSerial }, identity.NormalizeSerial),
		identityRow("Chassis serial", func(f identity.Facts) string { return f.ChassisSerial }, identity.NormalizeSerial),
		identityRow("UUID", func(f identity.Facts) string { return f.UUID }, identity.NormalizeUUID),
		identityRow("MAC", macsOf, identity.NormalizeMAC),
		arch.compared(unchanged), version.compared(unchanged), address.compared(unchanged), model,
	}
	return slices.DeleteFunc(rows, func(f factRow) bool { return f.Values == [sourceCount]string{} })
}

// macsOf returns the MACs in one form, separated by commas.
func macsOf(f identity.Facts) string {
	macs := make([]string, 0, len(f.MACs))
	for _, m := range f.MACs {
		macs = append(macs, cmp.Or(identity.NormalizeMAC(m), m))
	}
	return strings.Join(macs, ", ")
}

// compared adds the verdict to a row. A value may be a list, of which each source may know only a
// part. Then one common element is enough.
func (f factRow) compared(normalise func(string) string) factRow {
	names := [sourceCount]string{"the inventory", "the BMC", "the firmware", "Talos"}
	var known [][]string
	for i, value := range f.Values {
		var list []string
		for v := range strings.SplitSeq(value, ", ") {
			if n := normalise(v); n != "" {
				list = append(list, n)
			}
		}
		if len(list) > 0 {
			known = append(known, list)
			f.Verdict = "only " + names[i] + " reports it"
		} else if value != "" && len(known) == 0 {
			f.Verdict = "a placeholder: it identifies nothing"
		}
	}
	if len(known) < 2 {
		return f
	}
	f.Verdict, f.Level = "equal", "same"
	if slices.ContainsFunc(known, func(list []string) bool { return len(list) > 1 }) {
		f.Verdict = "equal, as far as known"
	}
	if !allOverlap(known) {
		f.Verdict, f.Level = "different", "differs"
	}
	return f
}

// orOtherSerial accepts the serial of the board or the chassis in place of the machine's, because
// the inventory may have any of them.
func (f factRow) orOtherSerial(facts [sourceCount]identity.Facts) factRow {
	serial := identity.NormalizeSerial(f.Values[fromInventory])
	if serial == "" || f.Level == "same" {
		return f
	}
	for _, other := range facts[fromBMC:] {
		switch serial {
		case identity.NormalizeSerial(other.BoardSerial):
			f.Verdict, f.Level = "equal to its board serial", "same"
		case identity.NormalizeSerial(other.ChassisSerial):
			f.Verdict, f.Level = "equal to its chassis serial", "same"
		}
	}
	return f
}

// allOverlap returns whether every two lists have an element in common.
func allOverlap(lists [][]string) bool {
	for i, a := range lists {
		for _, b := range lists[i+1:] {
			if !slices.ContainsFunc(a, func(v string) bool { return slices.Contains(b, v) }) {
				return false
			}
		}
	}
	return true
}

// evidence is a reason why the machine is, or is not, the one of the node.
type evidence struct{ Source, Text, Level string }

func evidenceOf(d api.NodeDetail) []evidence {
	if d.Inventory == nil {
		return nil
	}
	var list []evidence
	known := []identity.Facts{d.Inventory.Facts}
	add := func(source string, seen identity.Facts) {
		if !seen.Empty() {
			list = append(list, compareMachines(source, known, seen))
		}
	}
	if r := d.Record; r != nil {
		if r.IdentifiedBy != "" {
			list = append(list, identifiedBy(r.IdentifiedBy, d.Inventory.Facts, r.Facts))
		}
		if d.Inventory.Facts.Empty() && !r.Facts.Empty() {
			list = append(list, evidence{"BMC", "matched by bmc.address alone: the inventory has no serial, UUID or MAC of the machine", "same"})
		} else {
			add("BMC", r.Facts)
		}
		if !r.Facts.Empty() {
			known = append(known, r.Facts)
		}
	}
	if d.Boot != nil {
		add("Firmware", d.Boot.Facts)
	}
	if d.Record != nil {
		add("Talos", d.Record.TalosFacts)
	}
	return list
}

// identifiedBy says which value identified the machine. The boards of a chassis share its serial, so
// a serial does not exclude other machines. It is shown as in the inventory, which may have any
// serial of the machine.
func identifiedBy(key identity.Key, known, reported identity.Facts) evidence {
	values := map[identity.Key]string{
		identity.KeyBoardSerial: reported.BoardSerial, identity.KeyUUID: reported.UUID, identity.KeyMAC: strings.Join(reported.MACs, ", "),
	}
	switch key {
	case api.ByBMCAddress:
		return evidence{"Identified as this node", "by its BMC address only: nothing that the BMC reports was known before", ""}
	case identity.KeySerial, identity.KeyChassisSerial:
		return evidence{"Identified as this node", "by its serial " + cmp.Or(known.Serial, reported.Serial), "same"}
	default:
		return evidence{"Distinguished from all others", strings.TrimSpace("by its " + string(key) + " " + values[key]), "same"}
	}
}

func compareMachines(source string, known []identity.Facts, seen identity.Facts) evidence {
	key, agrees, text := identity.Compare(known, seen)
	switch {
	case agrees:
		return evidence{source, "it is the node's machine: " + text, "same"}
	case key == "":
		return evidence{source, text, ""}
	}
	return evidence{source, text, "differs"}
}
