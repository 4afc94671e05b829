package inventorycmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/sheet"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// importFlags are the flags of `inventory import`.
type importFlags struct {
	write, install bool
	columns, where []string
}

// options returns what the flags say about the table.
func (f importFlags) options() (sheet.Options, error) {
	o := sheet.Options{Columns: map[string]string{}, Where: map[string][]string{}}
	for _, text := range f.columns {
		heading, field, found := strings.Cut(text, "=")
		if !found {
			return o, session.UsageError("--column %s has no =: use a value like --column 'Management IP=ip'", text)
		}
		o.Columns[heading] = strings.TrimSpace(field)
	}
	for _, text := range f.where {
		heading, value, found := strings.Cut(text, "=")
		if !found || strings.HasSuffix(heading, "!") {
			return o, session.UsageError("--where %s is not HEADING=VALUE: select rows with a filter such as --where Role=Server", text)
		}
		heading = strings.ToLower(strings.TrimSpace(heading))
		o.Where[heading] = append(o.Where[heading], strings.TrimSpace(value))
	}
	return o, nil
}

func importCommand(a *session.App) *cobra.Command {
	var f importFlags
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Generate node files from a CSV file",
		Long: `import creates a node file for each row of a table, such as a spreadsheet or an export of
NetBox devices. Existing files are not changed. Without --write, it only shows what it
would write. It reads UTF-8, and recognises separators and the usual headings: name, ip,
mac, serial, board serial, uuid, bmc, site, rack, role and others. It reports how it mapped
each column and which rows it skipped, and warns about doubtful values. Rows without a
cluster use --cluster. FILE may be - for standard input.

Exit status: 0 done; 1 a file could not be written; 2 the table, the configuration or
the inventory has an error, and nothing was written.`,
		Example: `  provision inventory import racks.csv --cluster k8s-prod --write
  provision inventory import netbox_devices.csv --cluster k8s-prod --where Role=Server --column Location=labels.room`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return inventoryImport(a, args[0], f) },
	}
	c.Flags().BoolVar(&f.install, "install", false, "mark the new nodes install: true, so that the next installation of the cluster includes them")
	c.Flags().BoolVar(&f.write, "write", false, "write the files, instead of showing what would be written")
	c.Flags().StringArrayVar(&f.columns, "column", nil, "map a column to a field with `HEADING=FIELD`, or skip it with HEADING=; may be repeated")
	c.Flags().StringArrayVar(&f.where, "where", nil, "import only rows that match `HEADING=VALUE`; values of one column are ORed, different columns are ANDed")
	return c
}

// ImportResult is the output of -o json.
type ImportResult struct {
	Files    []string        `json:"files"`   // new files
	Present  []string        `json:"present"` // files that existed and were not changed
	Ignored  []string        `json:"ignored"` // headings that the inventory has no field for
	Written  bool            `json:"written"`
	Columns  []sheet.Column  `json:"columns"`            // how the columns were read
	Rivals   []sheet.Column  `json:"rivals,omitempty"`   // columns whose field another one gives
	Skipped  []sheet.Skipped `json:"skipped,omitempty"`  // rows that are not machines
	Warnings []sheet.Warning `json:"warnings,omitempty"` // doubtful values
	Defaults []string        `json:"defaults,omitempty"` // files that give a new cluster its talosVersion
}

func inventoryImport(a *session.App, file string, f importFlags) error {
	asJSON, c, err := a.Reading()
	if err != nil {
		return err
	}
	options, err := f.options()
	if err != nil {
		return err
	}
	table, err := readTable(a, file, options)
	if err != nil {
		return session.UsageError("read the table %s: %v", file, err)
	}
	changes, present, rows, err := nodeFiles(a, table, c.Inventory, file, f.install)
	if err != nil {
		return err
	}
	changes, err = discovery.AddVersions(c.Inventory, changes)
	if err != nil {
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	_, findings, err := discovery.Load(c.Inventory, changes)
	if err != nil {
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	warnings := importWarnings(table, findings, rows)
	defer printImportWarnings(a, file, warnings) // last, so that a long diff does not hide them
	findings = slices.DeleteFunc(findings, func(f inventory.Finding) bool { return f.Severity != inventory.Error })
	printTableFindings(a, findings, file, rows)
	if findings.HasErrors() {
		return session.UsageError("with these files the inventory would have the errors above: fix the table, or skip rows with --where or a column with --column 'HEADING='; nothing was written")
	}
	if f.write {
		if _, err := writeNodeFiles(c.Inventory, changes); err != nil {
			return err
		}
	}
	result := ImportResult{
		Files: []string{}, Present: append([]string{}, present...), Ignored: append([]string{}, table.Ignored...), Written: f.write,
		Columns: table.Columns, Rivals: table.Rivals, Skipped: table.Skipped, Warnings: warnings,
	}
	for _, change := range changes {
		if _, isNode := rows[change.File]; isNode {
			result.Files = append(result.Files, change.File)
		} else {
			result.Defaults = append(result.Defaults, change.File)
		}
	}
	if asJSON {
		return a.PrintJSON(result)
	}
	printImport(a, result, changes, table.Secret, c.Inventory)
	return nil
}

func readTable(a *session.App, file string, options sheet.Options) (sheet.Table, error) {
	in := a.In
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return sheet.Table{}, err
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	raw, err := io.ReadAll(io.LimitReader(in, sheet.MaxBytes+1))
	if err != nil {
		return sheet.Table{}, err
	}
	return options.Read(raw)
}

// nodeFiles returns the files for the machines in a table: the new ones, and the names of those that
// exist. It also returns the row of each new file.
func nodeFiles(a *session.App, table sheet.Table, folder, file string, install bool) (changes []discovery.Change, present []string, rows map[string]sheet.Row, err error) {
	rows = map[string]sheet.Row{}
	for _, row := range table.Rows {
		name, cluster := row.Values["name"], cmp.Or(row.Values["cluster"], a.Flags.Cluster)
		switch {
		case name == "":
			return nil, nil, nil, session.UsageError("%s, line %d: the machine has no name: fill in the name column", file, row.Line)
		case cluster == "":
			return nil, nil, nil, session.UsageError("%s, line %d: %s has no cluster: pass --cluster NAME, or add a cluster column", file, row.Line, name)
		case !ClusterName.MatchString(cluster) || !ClusterName.MatchString(name):
			return nil, nil, nil, session.UsageError("%s, line %d: %q and %q must be valid directory and file names: remove spaces and slashes",
				file, row.Line, cluster, name)
		}
		node := path.Join(cluster, name+".yaml")
		if first, twice := rows[node]; twice {
			return nil, nil, nil, session.UsageError("%s, line %d: %s is also on line %d: give each machine a unique name", file, row.Line, name, first.Line)
		}
		rows[node] = row
		if _, err := os.Lstat(filepath.Join(folder, filepath.FromSlash(node))); err == nil {
			present = append(present, node)
			continue
		}
		var fields []discovery.Field
		for _, field := range slices.Sorted(maps.Keys(row.Values)) {
			if field != "name" && field != "cluster" {
				fields = append(fields, discovery.Field{Name: field, Values: []string{row.Values[field]}})
			}
		}
		if len(row.MACs) > 0 {
			fields = append(fields, discovery.Field{Name: "macs", Values: row.MACs})
		}
		from := fmt.Sprintf("From %s, line %d", filepath.Base(file), row.Line)
		changes = append(changes, discovery.Change{File: node, After: discovery.NewFile(from, fields, install)})
	}
	for _, node := range present {
		delete(rows, node)
	}
	return changes, present, rows, nil
}

// placeInFile matches the place of a node's file in a message: harbour/silo-1.yaml:7.
var placeInFile = regexp.MustCompile(`[^\s(]+\.yaml(:\d+)*`)

// printTableFindings prints findings by line and heading of the table, because their files do not exist yet.
func printTableFindings(a *session.App, findings inventory.Findings, table string, rows map[string]sheet.Row) {
	slices.SortStableFunc(findings, func(f, g inventory.Finding) int { return cmp.Compare(rows[f.File].Line, rows[g.File].Line) })
	inTable := func(place string) string {
		file, _, _ := strings.Cut(place, ":")
		if row, isNew := rows[file]; isNew {
			return fmt.Sprintf("line %d", row.Line)
		}
		return place
	}
	for _, f := range findings {
		f.Message, f.Hint = placeInFile.ReplaceAllStringFunc(f.Message, inTable), placeInFile.ReplaceAllStringFunc(f.Hint, inTable)
		row, isNew := rows[f.File]
		if !isNew {
			a.PrintFindings(inventory.Findings{f})
			continue
		}
		f.File, f.Line = fmt.Sprintf("%s, line %d", table, row.Line), 0
		if heading := row.Headings[f.Field]; heading != "" {
			f.File += fmt.Sprintf(", column %q", heading)
		}
		session.Say(a.ErrOut, "%s\n", f)
	}
}

// printImport prints the result for people.
func printImport(a *session.App, r ImportResult, changes []discovery.Change, secret []string, folder string) {
	if !r.Written {
		for _, c := range changes {
			session.Say(a.Out, "%s\n", session.Lines(c.Diff()))
		}
	}
	read := make([]string, len(r.Columns))
	for i, c := range r.Columns {
		read[i] = c.Heading + " as " + c.Field
	}
	session.Say(a.Out, "Mapped columns: %s\n", strings.Join(read, ", "))
	for _, c := range r.Rivals {
		session.Say(a.Out, "Skipped column %s: another column provides %s. To import it, pass --column '%s=FIELD'\n", c.Heading, c.Field, c.Heading)
	}
	for _, s := range r.Skipped {
		session.Say(a.Out, "Skipped line %d (%s): %s\n", s.Line, cmp.Or(s.Name, "no name"), s.Reason)
	}
	if len(r.Ignored) > 0 {
		session.Say(a.Out, "Skipped unknown columns: %s\n", session.Lines(strings.Join(r.Ignored, ", ")))
	}
	if len(secret) > 0 {
		session.Say(a.Out, "Skipped columns %s: the inventory must not contain passwords. Reference a variable or a file in _defaults.yaml: bmc.passwordEnv or bmc.passwordFile\n", session.Lines(strings.Join(secret, ", ")))
	}
	if len(r.Present) > 0 {
		session.Say(a.Out, "%s not changed: %s\n",
			english.Plural(len(r.Present), "file already exists and was", "files already exist and were"), strings.Join(r.Present, ", "))
	}
	if r.Written && len(r.Defaults) > 0 {
		session.Say(a.Out, "talosVersion was written to %s\n", strings.Join(r.Defaults, ", "))
	}
	switch {
	case r.Written:
		session.Say(a.Out, "%s written to %s\n", english.Plural(len(r.Files), "node file was", "node files were"), folder)
	case len(r.Files) > 0:
		session.Say(a.Out, "%s would be written to %s: pass --write\n", english.Plural(len(r.Files), "node file", ""), folder)
	}
}
