package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// Table is a table for people. Its cells come from a machine, so whoever shows them escapes them.
type Table struct {
	Title   string
	Heading []string
	Rows    [][]string
}

// HardwareTables returns the disks and the network cards of the node, as the terminal and the
// dashboard show them. It returns nil until a run has seen the machine in maintenance.
func (d NodeDetail) HardwareTables() []Table {
	if d.Record == nil || d.Record.Hardware == nil {
		return nil
	}
	return []Table{diskTable(d.Record), cardTable(d.Record)}
}

var attachmentNotes = map[diskinfo.Attachment]string{diskinfo.Remote: "remote", diskinfo.Unknown: "wiped only by name"}

func diskTable(n *store.Node) Table {
	t := Table{Title: "Disks", Heading: []string{"Disk", "Size", "Type", "Bus", "Model", "Serial", "Stable path", "Found before install", "Note"}}
	for _, d := range n.Hardware.Disks {
		var notes []string
		if d.Path == n.InstallDisk {
			notes = append(notes, "install disk")
		}
		if d.System {
			notes = append(notes, "had Talos before")
		}
		if d.ReadOnly {
			notes = append(notes, "read-only")
		}
		for _, other := range n.Hardware.Disks {
			if d.WWID != "" && other.WWID == d.WWID && other.Path != d.Path {
				notes = append(notes, "same WWID as "+other.Path)
			}
		}
		if note := attachmentNotes[diskinfo.Attachment(d.Attachment)]; note != "" {
			notes = append(notes, note)
		}
		t.Rows = append(t.Rows, []string{d.Path, humanize.Bytes(d.Size), d.Type, d.Transport, d.Model, d.Serial, d.StablePath, d.Contents, strings.Join(notes, ", ")})
	}
	return t
}

func cardTable(n *store.Node) Table {
	t := Table{Title: "NICs", Heading: []string{"Card", "MAC", "Carrier", "Speed", "Driver", "Note"}}
	for _, c := range n.Hardware.Cards {
		carrier, speed, note := "no", "", ""
		if c.Carrier {
			carrier = "yes"
		}
		if c.Speed > 0 {
			speed = strconv.Itoa(c.Speed) + " Mbit/s"
		}
		if n.BootMAC != "" && identity.NormalizeMAC(c.MAC) == identity.NormalizeMAC(n.BootMAC) {
			note = "booted"
		}
		t.Rows = append(t.Rows, []string{c.Name, c.MAC, carrier, speed, c.Driver, note})
	}
	return t
}

// PartsTables returns what a BMC has shown, as the terminal and the dashboard show it.
func PartsTables(h bmc.Parts) []Table {
	machine := Table{Title: "Machine", Heading: []string{"Machine", "Reported by the BMC"}, Rows: slices.DeleteFunc([][]string{
		{"Model", h.Model},
		{"Health", h.Health},
		{"Processors", onlyIf(h.Processors > 0, strings.TrimSuffix(fmt.Sprintf("%d × %s", h.Processors, h.Processor), " × "))},
		{"Memory", onlyIf(h.MemoryGiB > 0, fmt.Sprintf("%g GiB", h.MemoryGiB))},
		{"Note", onlyIf(h.Partial, "the lists are incomplete, because the BMC is slow or has too many parts")},
	}, func(row []string) bool { return row[1] == "" })}
	firmware := Table{Title: "Firmware", Heading: []string{"Firmware", "Version"}}
	for _, f := range h.Firmware {
		firmware.Rows = append(firmware.Rows, []string{f.Name, f.Version})
	}
	disks := Table{Title: "Drives", Heading: []string{"Drive", "Place", "Size", "Type", "Model", "Serial", "Health"}}
	for _, d := range h.Disks {
		disks.Rows = append(disks.Rows, []string{d.Name, d.Place, onlyIf(d.Size > 0, humanize.Bytes(d.Size)), d.Type, d.Model, d.Serial, d.Health})
	}
	cards := Table{Title: "Network ports", Heading: []string{"Port", "MAC", "Link", "Speed"}}
	for _, c := range h.Cards {
		cards.Rows = append(cards.Rows, []string{c.Name, c.MAC, c.Link, onlyIf(c.Speed > 0, fmt.Sprintf("%d Mbit/s", c.Speed))})
	}

	tables := []Table{machine, firmware, disks, cards}
	if len(h.Faults) == 0 {
		return tables
	}

	faults := Table{Title: "Faults", Heading: []string{"Fault", "Part", "Detail"}}
	for _, f := range h.Faults {
		faults.Rows = append(faults.Rows, []string{f.Severity, f.Part, f.Text})
	}

	return slices.Insert(tables, 0, faults)
}

func onlyIf(known bool, text string) string {
	if !known {
		return ""
	}
	return text
}
