package inventorycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// discoveryResult is the result of `inventory discover`.
type discoveryResult struct {
	*session.App
	dir     string // the inventory
	report  discovery.Report
	stopped bool // several BMCs refused the password, so the others were not asked
	written []string
}

// conclude writes the files if write is true. It prints the result, and returns the error with the exit status.
func (d *discoveryResult) conclude(write, asJSON bool) error {
	answered := d.bmcs(func(s discovery.Status) bool { return s == discovery.Answered })
	if write && !d.stopped {
		if err := d.write(); err != nil {
			return err
		}
	}
	if asJSON {
		if err := d.json(); err != nil {
			return err
		}
	} else if err := d.print(write, answered); err != nil {
		return err
	}
	return d.status(answered)
}

// confirmRepairs asks before a node is tied to another machine, because later jobs may wipe that one.
func (d *discoveryResult) confirmRepairs(ctx context.Context) error {
	repaired := slices.DeleteFunc(slices.Clone(d.report.Proposals), func(p discovery.Proposal) bool { return len(p.Repairs) == 0 || p.Action != discovery.Patch })
	if len(repaired) == 0 || d.Flags.Yes {
		return nil
	}
	for _, p := range repaired {
		sayRepairs(d.ErrOut, p)
	}
	if !d.Terminal {
		return session.ExitWith(session.ExitRefused, "nothing was written: compare these values with the labels of the new parts, and confirm them with --yes")
	}
	session.Say(d.ErrOut, "\nCompare them with the labels of the new parts, which the files then name.\nContinue? Type yes: ")
	return d.AskYes(ctx)
}

func sayRepairs(w io.Writer, p discovery.Proposal) {
	session.Say(w, "\n%s is on hold, and the machine behind its BMC %s has changed:\n", p.Name, p.Address)
	for _, repair := range p.Repairs {
		session.Say(w, "  %s\n", repair)
	}
}

// status returns the error with the exit status, and nil for 0.
func (d *discoveryResult) status(answered int) error {
	refused := d.bmcs(func(s discovery.Status) bool { return s == discovery.Refused })
	conflicts := d.report.Count(discovery.Conflict)
	switch {
	case d.stopped:
		return session.ExitWith(session.ExitFailed, "three BMCs in a row rejected the credentials: the scan was stopped to avoid an account lockout, and nothing was written; check --username and the password")
	case answered == 0 && refused+d.bmcs(func(s discovery.Status) bool { return s == discovery.Failed }) > 0:
		return session.ExitWith(session.ExitFailed, "no BMC reported a machine: see the errors above")
	case answered == 0:
		return session.ExitWith(session.ExitFailed, "no BMC responded: check --bmc and the connectivity to the BMCs")
	case conflicts > 0:
		return session.ExitWith(session.ExitRefused, english.Plural(conflicts, "machine is", "machines are")+" in conflict, see above: the serials and MACs of a machine are not written until you resolve its conflict")
	case refused > 0:
		return session.ExitWith(session.ExitFailed, english.Plural(refused, "BMC", "BMCs")+" rejected the credentials, see above")
	}
	return nil
}

// bmcs returns the number of BMCs whose status counts. A BMC with several machines is counted once.
func (d *discoveryResult) bmcs(counts func(discovery.Status) bool) int {
	counted := map[string]bool{}
	for _, p := range d.report.Proposals {
		if counts(p.Status) {
			counted[p.Endpoint] = true
		}
	}
	return len(counted)
}

// write writes the files, unless the inventory would then have errors.
func (d *discoveryResult) write() error {
	findings, err := discovery.Check(d.dir, d.report.Changes)
	if err != nil {
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	d.PrintFindings(findings)
	if findings.HasErrors() {
		return session.ExitWith(session.ExitRefused, "with these files the inventory would have the errors above: nothing was written")
	}
	d.written, err = writeNodeFiles(d.dir, d.report.Changes)
	return err
}

// writeNodeFiles writes the files below a folder. It returns the names of those that were written.
func writeNodeFiles(dir string, changes []discovery.Change) ([]string, error) {
	written, err := discovery.Write(dir, changes)
	if err != nil {
		return written, session.ExitWith(session.ExitFailed, fmt.Sprintf("%v (%s already written)", err, english.Plural(len(written), "file was", "files were")))
	}
	return written, nil
}

// print prints the result for people.
func (d *discoveryResult) print(write bool, answered int) error {
	var rows [][]string
	for _, p := range d.report.Proposals {
		if p.Status == discovery.Answered {
			facts := p.Identity.Facts
			row := []string{p.Where(), p.Name, string(p.Action), facts.Serial, facts.BoardSerial, facts.UUID, p.Identity.Vendor + " " + p.Identity.Model, p.Identity.Name}
			for i, cell := range row {
				row[i] = session.OrDash(strings.TrimSpace(cell))
			}
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		if err := session.Table(d.Out, []string{"BMC", "NODE", "ACTION", "SERIAL", "BOARD SERIAL", "UUID", "MACHINE", "NAME"}, rows); err != nil {
			return err
		}
	}
	d.printChassis()
	for _, p := range d.report.Proposals {
		if asked := write && !d.Flags.Yes; len(p.Repairs) > 0 && !asked {
			sayRepairs(d.Out, p)
		}
	}
	d.printProblems()
	d.printPinCommand()
	d.printNamingCommand()
	if !write {
		for _, c := range d.report.Changes {
			session.Say(d.Out, "\n%s", session.Lines(c.Diff()))
		}
	}
	session.Say(d.Out, "\n%d of %d BMCs responded; new nodes: %d, updated: %d, unchanged: %d, conflicts: %d\n",
		answered, d.bmcs(func(discovery.Status) bool { return true }),
		d.report.Count(discovery.Add), d.report.Count(discovery.Patch), d.report.Count(discovery.Unchanged), d.report.Count(discovery.Conflict))
	switch {
	case len(d.written) > 0:
		session.Say(d.Out, "written to %s: %s\n", d.dir, strings.Join(d.written, ", "))
		for _, p := range d.report.Proposals {
			if len(p.Repairs) > 0 && slices.Contains(d.written, p.File) {
				session.Say(d.Out, "next: commit and push %s, and then run %s\n", p.File, advice.Release.Of(p.Node.Cluster, p.Name).Inline())
			}
		}
		if slices.ContainsFunc(d.report.Proposals, func(p discovery.Proposal) bool { return p.HasNewKey() }) {
			session.Say(d.Out, "a daemon that follows git accepts the new keys once you have pushed them\n")
		}
	case !write && len(d.report.Changes) > 0 && !d.stopped:
		session.Say(d.Out, "nothing was written: pass --write to write these files to %s\n", d.dir)
	}
	return nil
}

// printChassis prints which machines share a serial, and which value distinguishes them.
func (d *discoveryResult) printChassis() {
	for _, c := range d.report.Chassis {
		session.Say(d.Out, "\n%s: shared by %s", c, strings.Join(c.Nodes, ", "))
		if c.ToldApartBy == "" {
			session.Say(d.Out, "; nothing distinguishes them\n")
			continue
		}
		session.Say(d.Out, "; distinguished by %s:\n", c.ToldApartBy)
		for i, node := range c.Nodes {
			session.Say(d.Out, "  %s  %s\n", node, c.Values[i])
		}
	}
}

// printProblems prints conflicts, values that were left out, and BMCs that did not answer.
func (d *discoveryResult) printProblems() {
	for _, p := range d.report.Proposals {
		if p.Action == discovery.Conflict {
			session.Say(d.Out, "\nconflict: BMC %s (%s): %s\n", p.Address, session.OrDash(p.Name), p.Reason)
		}
		for _, note := range p.Notes {
			session.Say(d.Out, "\nnote: BMC %s (%s): %s\n", p.Address, session.OrDash(p.Name), note)
		}
	}
	remedy := func(p discovery.Proposal) string {
		if told, is := errors.AsType[*bmc.Error](p.Err); is && p.Status == discovery.Refused {
			return told.Hint
		}
		return ""
	}
	for _, g := range session.Grouped(d.report.Proposals, remedy, func(p discovery.Proposal) string { return p.Address }) {
		if g.Key != "" {
			session.Say(d.Out, "\n%s: BMC %s: %s\n", discovery.Refused, strings.Join(g.Names, ", "), g.Key)
		}
	}
	for _, p := range d.report.Proposals {
		if p.Status == discovery.Refused && remedy(p) == "" || p.Status == discovery.Failed {
			session.Say(d.Out, "\n%s: BMC %s: %v\n", p.Status, p.Address, p.Err)
		}
	}
	for _, s := range []discovery.Status{discovery.Unreachable, discovery.NotAsked} {
		if ranges := d.ranges(s); len(ranges) > 0 {
			session.Say(d.Out, "\n%s: %s\n", s, strings.Join(ranges, ", "))
		}
	}
}

// ranges lists the addresses of the BMCs with a status. Successive addresses become FIRST-LAST.
func (d *discoveryResult) ranges(s discovery.Status) []string {
	var ranges []string
	var first, last netip.AddrPort
	endRange := func() {
		switch {
		case !first.IsValid():
		case first == last:
			ranges = append(ranges, first.String())
		default:
			ranges = append(ranges, first.Addr().String()+"-"+last.String())
		}
		first = netip.AddrPort{}
	}
	for _, p := range d.report.Proposals {
		if p.Status != s {
			continue
		}
		endpoint, err := netip.ParseAddrPort(p.Endpoint)
		if err != nil {
			endRange()
			ranges = append(ranges, p.Address)
			continue
		}
		if first.IsValid() && last.Port() == endpoint.Port() && last.Addr().Next() == endpoint.Addr() {
			last = endpoint
			continue
		}
		endRange()
		first, last = endpoint, endpoint
	}
	endRange()
	return ranges
}

// bmcJSON is a BMC in the output of -o json.
type bmcJSON struct {
	Address string            `json:"address"`
	System  string            `json:"system,omitempty"`
	Name    string            `json:"name,omitempty"`
	Status  discovery.Status  `json:"status"`
	Error   string            `json:"error,omitempty"`
	Vendor  string            `json:"vendor,omitempty"`
	Model   string            `json:"model,omitempty"`
	Facts   identity.Facts    `json:"facts,omitzero"`
	Node    string            `json:"node,omitempty"`
	File    string            `json:"file,omitempty"`
	Action  discovery.Action  `json:"action,omitempty"`
	Fields  []discovery.Field `json:"fields,omitempty"`
	Reason  string            `json:"reason,omitempty"`
	Notes   []string          `json:"notes,omitempty"`
	Repairs []string          `json:"repairs,omitempty"`
}

func (d *discoveryResult) json() error {
	type fileJSON struct {
		File string `json:"file"`
		New  bool   `json:"new"`
		Diff string `json:"diff"`
	}
	document := struct {
		BMCs    []bmcJSON           `json:"bmcs"`
		Chassis []discovery.Chassis `json:"chassis"`
		Files   []fileJSON          `json:"files"`
		Written []string            `json:"written"`
		Stopped bool                `json:"stopped"`
	}{BMCs: []bmcJSON{}, Chassis: append([]discovery.Chassis{}, d.report.Chassis...), Files: []fileJSON{}, Written: append([]string{}, d.written...), Stopped: d.stopped}
	for _, p := range d.report.Proposals {
		b := bmcJSON{
			Address: p.Address, System: p.System(), Name: p.Identity.Name, Status: p.Status, Vendor: p.Identity.Vendor, Model: p.Identity.Model, Facts: p.Identity.Facts,
			Node: p.Name, File: p.File, Action: p.Action, Fields: p.Fields, Reason: p.Reason, Notes: p.Notes, Repairs: p.Repairs,
		}
		if p.Err != nil {
			b.Error = p.Err.Error()
		}
		document.BMCs = append(document.BMCs, b)
	}
	for _, c := range d.report.Changes {
		document.Files = append(document.Files, fileJSON{c.File, c.IsNew(), c.Diff()})
	}
	return d.PrintJSON(document)
}

// printSighting prints the progress. It prints a line for each BMC that answers, and sometimes one while nothing in a
// network answers.
func printSighting(a *session.App, done, total int, s discovery.Sighting) {
	const interval = 256
	switch {
	case s.Status == discovery.Answered:
		id := s.Identity
		session.Say(a.ErrOut, "[%d/%d] %s  %s %s\n", done, total, s.Address, id.Vendor, cmp.Or(id.Model, id.Name))
	case s.Node == nil && errors.Is(s.Err, bmc.ErrAmbiguousSystem) && len(s.Systems) > 1: // each is asked next
		session.Say(a.ErrOut, "[%d/%d] %s  %d systems\n", done, total, s.Address, len(s.Systems))
	case s.Status == discovery.Refused || s.Status == discovery.Failed:
		session.Say(a.ErrOut, "[%d/%d] %s  %s\n", done, total, s.Address, s.Status)
	case done%interval == 0:
		session.Say(a.ErrOut, "[%d/%d]\n", done, total)
	}
}
