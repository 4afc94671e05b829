package machineconfig

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// list formats disks for a person, and marks the matching ones.
func list(disks, matching []talos.Disk) string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 4, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "  DISK\tSIZE\tTYPE\tMODEL\tSERIAL\tWWID\tBUS PATH\tNOTE")
	for _, d := range disks {
		mark := " "
		if slices.ContainsFunc(matching, func(m talos.Disk) bool { return m.DevPath == d.DevPath }) {
			mark = "*"
		}
		cells := []string{orDash(d.DevPath), humanize.Bytes(d.Size), orDash(d.Type), orDash(d.Model), orDash(d.Serial), orDash(d.WWID), orDash(d.BusPath), note(d)}
		_, _ = fmt.Fprintln(w, mark+" "+strings.Join(cells, "\t"))
	}
	_ = w.Flush()
	lines := strings.Split(strings.TrimRight(out.String(), "\n"), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n")
}

func note(d talos.Disk) string {
	var notes []string
	attachment, _ := diskinfo.Classify(d)
	contents := diskinfo.Summarize(d)
	for _, n := range []struct {
		holds bool
		text  string
	}{
		{d.CDROM, "CD-ROM"}, {d.ReadOnly, "read-only"}, {d.Virtual || attachment == diskinfo.Remote, "not a local disk"},
		{d.System, "Talos was installed here"}, {contents != "", "has " + orDash(contents)},
	} {
		if n.holds {
			notes = append(notes, n.text)
		}
	}
	return strings.Join(notes, ", ")
}

// orDash replaces an empty value. It also removes control characters and line breaks, which some
// disks have in their names.
func orDash(s string) string {
	s = strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r < 0x20 || r == 0x7f }), " ")
	if strings.TrimSpace(s) == "" {
		return "-"
	}
	return strings.TrimSpace(s)
}
