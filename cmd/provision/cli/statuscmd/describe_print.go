package statuscmd

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// printFacts prints all but the error of the last job.
func printFacts(w io.Writer, d api.NodeDetail) error {
	if err := session.BareTable(w, detailRows(d)); err != nil {
		return err
	}
	tables := d.HardwareTables()
	if tables == nil {
		session.Say(w, "\nDisks and NICs are known once a job has seen the node in maintenance.\n")
	}
	source := "Talos"
	if r := d.Record; r != nil && r.Hardware != nil && !r.Hardware.Seen.IsZero() { // a disk may have been swapped since
		source += " on " + r.Hardware.Seen.Local().Format(time.DateOnly)
	}
	for _, t := range tables {
		if err := printHardware(w, t, source); err != nil {
			return err
		}
	}
	if r := d.Record; r != nil && len(r.LastWords) > 0 {
		session.Say(w, "\nLast console output of the failed boot:\n")
		for _, line := range r.LastWords {
			session.Say(w, "  %s\n", line)
		}
	}
	return nil
}

// printEnding prints why the last job has given the node up, and what to do.
func printEnding(w io.Writer, d api.NodeDetail) {
	if r := d.Record; r != nil && (r.Error != "" || r.Hint != "") && r.Cause != string(api.CauseStaleEtcd) {
		if d.StaleEtcd != nil {
			r.Hint = "" // that of an earlier job may advise a power-on
		}
		session.PrintEnding(w, session.Alike[session.Ending]{Key: session.EndingOf(*r), Names: []string{d.Node}})
	}
	if stale := d.StaleEtcd; stale != nil {
		session.PrintTroubles(w, []session.Trouble{{Nodes: []string{d.Node}, Reason: stale.Text(), Hint: stale.Remedy()}})
	}
}

// detailRows returns the known values of a node with their labels. What the machine has reported comes
// before what the inventory says.
func detailRows(d api.NodeDetail) [][]string {
	r, listed := cmp.Or(d.Record, &store.Node{}), cmp.Or(d.Inventory, &api.InventoryNode{File: "not in the inventory"})
	state, hold := jobWithoutRecord(d.Health != nil && d.Health.Reason == api.ReasonRemoved || d.Hold != nil && d.Hold.Removed), ""
	if r.State != "" {
		state = r.State + " since " + r.Since.Local().Format(time.DateTime)
	}
	if d.Hold != nil {
		hold = d.Hold.Text(d.Cluster, d.Node)
	}
	return omitEmpty(slices.Concat([][]string{
		{"Node:", d.Cluster + "/" + d.Node},
		{"File:", listed.File},
	}, statusRows(d, time.Now()), [][]string{
		{"Last job:", state},
		{"Message:", r.Message},
		{"Hold:", hold},
		{"Conflict:", d.Conflict},
		{"Job:", r.Run},
		{"Address:", reported(r.Address, listed.IP)},
		{"BMC:", listed.BMC},
		{"Outlet:", listed.Outlet},
		{"Machine:", strings.TrimSpace(r.Vendor + " " + r.Model)},
		{"Serial:", reportedID(r.Facts.Serial, listed.Facts.Serial, identity.NormalizeSerial)},
		{"Board serial:", reportedID(r.Facts.BoardSerial, listed.Facts.BoardSerial, identity.NormalizeSerial)},
		{"UUID:", reportedID(r.Facts.UUID, listed.Facts.UUID, identity.NormalizeUUID)},
		{"BMC GUID:", r.Facts.GUID},
		{"MACs:", reportedMACs(r.Facts.MACs, listed.Facts.MACs)},
		{"Node ID:", listed.Facts.NodeID},
		{"Booted from:", r.BootMAC},
		{"Identified by:", string(r.IdentifiedBy)},
	}))
}

func omitEmpty(rows [][]string) [][]string {
	return slices.DeleteFunc(rows, func(row []string) bool { return row[1] == "" })
}

// reported returns a value of the state, and that of the inventory if it differs.
func reported(value, listed string) string {
	if value == "" || listed == "" || value == listed {
		return cmp.Or(value, listed)
	}
	return value + " (inventory: " + listed + ")"
}

// reportedID adds the inventory's value if it names another part: the state keeps a replaced one until the node's next job.
func reportedID(value, listed string, normalize func(string) string) string {
	if normalize(value) == normalize(listed) {
		return cmp.Or(value, listed)
	}
	return reported(value, listed)
}

// reportedMACs adds the inventory's MACs if the machine has not reported one of them.
func reportedMACs(macs, listed []string) string {
	isUnseen := func(mac string) bool {
		return !slices.ContainsFunc(macs, func(seen string) bool { return identity.NormalizeMAC(seen) == identity.NormalizeMAC(mac) })
	}
	if !slices.ContainsFunc(listed, isUnseen) {
		return strings.Join(macs, ", ")
	}
	return reported(strings.Join(macs, ", "), strings.Join(listed, ", "))
}

func printHardware(w io.Writer, t api.Table, source string) error {
	if len(t.Rows) == 0 {
		return session.Tell(w, "\n%s: %s reported none.\n", t.Title, source)
	}
	for i := range t.Heading {
		t.Heading[i] = strings.ToUpper(t.Heading[i])
		for _, row := range t.Rows {
			row[i] = session.OrDash(row[i])
		}
	}
	session.Say(w, "\n")
	return session.Table(w, t.Heading, t.Rows)
}
