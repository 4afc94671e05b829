package machinecmd

import (
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/job/outofband"
)

// printDocuments prints the JSON document of one BMC, or an array of the documents of several.
func printDocuments[T any](a *session.App, all []T) error {
	if len(all) == 1 {
		return a.PrintJSON(all[0])
	}
	return a.PrintJSON(all)
}

// printResults prints a table with a row for each BMC, and then the errors.
func (c *bmcCommands) printResults(r *bmcRun) error {
	all := make([]outofband.Result, 0, len(r.Machines))
	for _, m := range r.Machines {
		all = append(all, m.Result)
	}
	if r.asJSON {
		return printDocuments(c.App, all)
	}
	if err := printRows(c.Out, all, len(r.printed) == 0, func(i int) bool { return !r.printed[i] }); err != nil {
		return err
	}
	c.printErrors(r)
	return nil
}

// printEarlyRows prints the machines that have answered. results has what was known of each before it was asked.
func (c *bmcCommands) printEarlyRows(r *bmcRun, results []outofband.Result) error {
	r.printed = map[int]bool{}

	for i, m := range r.Machines {
		if result, found := r.PeekResult(m); found {
			results[i], r.printed[i] = result, true
		}
	}

	return printRows(c.Out, results, len(r.printed) > 0, func(i int) bool { return r.printed[i] })
}

// printRows prints some rows of a table. It aligns them with all the others, which may be printed at another time.
func printRows(w io.Writer, all []outofband.Result, withHeading bool, isWanted func(int) bool) error {
	heading := []string{"NODE", "BMC", "RESULT"}
	rows := make([][]string, 0, len(all))
	for _, result := range all {
		rows = append(rows, []string{session.OrDash(result.Node), cmp.Or(result.Outlet, result.Address), session.OrDash(result.Outcome)})
	}
	// A column is left out if no BMC has a value for it.
	addColumn := func(name string, value func(outofband.Result) string) {
		if !slices.ContainsFunc(all, func(result outofband.Result) bool { return value(result) != "" }) {
			return
		}
		heading = append(heading, name)
		for i, result := range all {
			rows[i] = append(rows[i], session.OrDash(value(result)))
		}
	}
	addColumn("POWER", func(b outofband.Result) string { return string(b.PowerState) })
	addColumn("BOOT", func(b outofband.Result) string { return bootText(b.Boot) })
	addColumn("MEDIA", func(b outofband.Result) string { return mediaText(b.Media) })

	var table, wanted strings.Builder
	if err := session.Table(&table, heading, rows); err != nil {
		return err
	}

	for i, line := range slices.Collect(strings.Lines(table.String())) {
		if i == 0 && withHeading || i > 0 && isWanted(i-1) {
			wanted.WriteString(line)
		}
	}

	_, err := io.WriteString(w, wanted.String())

	return err
}

// printErrors prints warnings and errors. An error that several BMCs have is printed once.
func (c *bmcCommands) printErrors(r *bmcRun) {
	var all []session.Trouble
	for _, m := range r.Machines {
		if m.Result.Error != "" {
			all = append(all, session.Trouble{Nodes: []string{m.Name()}, Reason: m.Result.Error})
		}
		if m.Result.Warning != "" {
			session.Say(c.ErrOut, "\n%s: warning: %s\n", m.Name(), m.Result.Warning)
		}
	}
	for _, t := range session.Gather(all) {
		session.Say(c.ErrOut, "\n%s: %s\n", t.Whose(), t.Reason)
	}
}

func bootText(b *bmc.BootOverride) string {
	if b == nil || b.String() == "nothing" {
		return ""
	}
	return b.String()
}

// mediaText lists the images in the virtual drives. It is empty if the BMC has no drives.
func mediaText(media []bmc.Medium) string {
	var images []string
	for _, m := range media {
		if m.Inserted {
			images = append(images, cmp.Or(m.Image, "inserted"))
		}
	}
	if len(images) == 0 && len(media) > 0 {
		return "empty"
	}
	return strings.Join(images, ", ")
}

// printInfo prints the identities of the machines. For a single BMC, it prints all facts with the Redfish path of
// each. For several, it prints a table with a row for each.
func (c *bmcCommands) printInfo(r *bmcRun) error {
	switch {
	case r.asJSON && len(r.Machines) == 1:
		c.printErrors(r)
		if m := r.Machines[0]; m.Result.Outcome == outofband.Done {
			return c.PrintJSON(m.Identity)
		}
		return nil
	case r.asJSON:
		return c.printInfoArray(r)
	case len(r.Machines) == 1 && r.Machines[0].Result.Outcome == outofband.Done:
		return c.printFacts(r.Machines[0])
	}
	rows := make([][]string, 0, len(r.Machines))
	for _, m := range r.Machines {
		id := m.Identity
		rows = append(rows, []string{
			session.OrDash(m.Result.Node), m.Result.Address, session.OrDash(id.Vendor), session.OrDash(id.Model), session.OrDash(id.Facts.Serial),
			session.OrDash(id.Facts.BoardSerial), session.OrDash(cmp.Or(id.Facts.UUID, id.Facts.GUID)),
			session.OrDash(string(id.PowerState)), session.OrDash(bootText(m.Result.Boot)),
		})
	}
	if err := session.Table(c.Out, []string{"NODE", "BMC", "VENDOR", "MODEL", "SERIAL", "BOARD SERIAL", "UUID", "POWER", "BOOT"}, rows); err != nil {
		return err
	}
	c.printErrors(r)
	return nil
}

// printInfoArray prints the JSON documents of several BMCs. Each begins with the node and the address. If a BMC
// failed, its document has an error and no facts.
func (c *bmcCommands) printInfoArray(r *bmcRun) error {
	all := make([]json.RawMessage, 0, len(r.Machines))
	for _, m := range r.Machines {
		head, err := json.Marshal(struct {
			Cluster string `json:"cluster,omitempty"`
			Node    string `json:"node,omitempty"`
			Address string `json:"address"`
			Error   string `json:"error,omitempty"`
		}{m.Result.Cluster, m.Result.Node, m.Result.Address, m.Result.Error})
		if err != nil {
			return err
		}
		if m.Result.Outcome == outofband.Done {
			body, err := json.Marshal(m.Identity)
			if err != nil {
				return err
			}
			// Both are JSON objects with at least one member.
			head = append(append(head[:len(head)-1], ','), body[1:]...)
		}
		all = append(all, head)
	}
	return c.PrintJSON(all)
}

// printFacts prints a table with the facts of one machine.
func (c *bmcCommands) printFacts(m *outofband.Machine) error {
	id := m.Identity
	rows := make([][]string, 0, 10+len(id.Facts.MACs))
	for _, v := range []struct{ name, value, source string }{
		{"vendor", id.Vendor, "vendor"}, {"model", id.Model, "model"}, {"system", id.System, ""}, {"name", id.Name, ""},
		{"serial", id.Facts.Serial, "serial"}, {"board serial", id.Facts.BoardSerial, "boardSerial"},
		{"chassis serial", id.Facts.ChassisSerial, "chassisSerial"}, {"uuid", cmp.Or(id.Facts.UUID, id.Facts.GUID), "uuid"},
		{"power", string(id.PowerState), "powerState"}, {"boot", bootText(&id.Boot), "boot"},
	} {
		rows = append(rows, []string{v.name, session.OrDash(v.value), session.OrDash(id.Sources[v.source])})
	}
	for _, mac := range id.Facts.MACs {
		rows = append(rows, []string{"mac", mac, session.OrDash(id.Sources["mac "+mac])})
	}
	return session.Table(c.Out, []string{"FACT", "VALUE", "READ FROM"}, rows)
}
