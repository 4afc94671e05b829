package web

import (
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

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
