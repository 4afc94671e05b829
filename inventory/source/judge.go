package source

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/inventory"
)

// judge makes a generation from a candidate, or says why that is not possible.
func (s *Source) judge(ctx context.Context, c *candidate) (Generation, error) {
	files, err := c.open(ctx)
	if err != nil {
		return Generation{}, err
	}
	generation, err := s.load(files)
	if files.confirm != nil {
		if changed := files.confirm(ctx); changed != nil {
			err = changed // the findings may be about other files than the current ones
		}
	}
	if err == nil && files.keep != nil {
		err = files.keep()
	}
	if err != nil {
		if files.drop != nil {
			files.drop()
		}
		return Generation{}, err
	}
	generation.ID = c.id
	return generation, nil
}

func (s *Source) load(files opened) (Generation, error) {
	tree, findings, err := files.load()
	if err != nil {
		return Generation{}, &Refusal{Reason: Unreadable, Err: err}
	}
	if s.options.Check != nil {
		found := s.options.Check(files.folder, tree.Nodes)
		for i := range found {
			if files.former {
				found[i].Severity = inventory.Warning
			}
		}
		findings = findings.With(found)
	}
	if s.options.Strict {
		findings = findings.Strict()
	}
	if findings.HasErrors() {
		return Generation{}, &Refusal{Reason: Invalid, Findings: findings, Err: fmt.Errorf("the inventory of %s has %s: %s%s",
			s.name, english.Plural(findings.Count(inventory.Error), "error", ""), firstError(findings), more(findings.Count(inventory.Error)))}
	}
	if last := s.Status().Good.Tree; len(tree.Nodes) == 0 && last != nil && len(last.Nodes) > 0 && !s.options.AllowEmpty {
		return Generation{}, &Refusal{Reason: Emptied, Findings: findings, Err: fmt.Errorf(
			"the inventory of %s has no nodes, but previously had %d: check whether its directory is mounted, or allow an empty inventory", s.name, len(last.Nodes))}
	}
	g := Generation{Tree: tree, Folder: files.folder, Warnings: findings, Loaded: time.Now(), Commit: files.commit, checkout: files.checkout}
	if g.Commit != nil && s.options.Revisions != nil { // the patches beside a folder may change between two generations
		g.Revisions = s.options.Revisions()
	}
	return g, nil
}

func firstError(findings inventory.Findings) string {
	for _, f := range findings {
		if f.Severity == inventory.Error {
			return f.String()
		}
	}
	return ""
}

func more(errors int) string {
	if errors < 2 {
		return ""
	}
	return fmt.Sprintf("; and %d more", errors-1)
}
