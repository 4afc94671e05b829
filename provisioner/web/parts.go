package web

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/talos-provision/provision/bmc"
)

func (s *Server) hardware(c *call) (bmc.Parts, error) {
	return s.control.Hardware(c.Context(), c.PathValue("cluster"), c.PathValue("node"))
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
