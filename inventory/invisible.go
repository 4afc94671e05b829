package inventory

import (
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/input/yamlhint"
)

// readFile gives the root of a file to read. If an invisible character causes errors, it reports that character
// instead of them, and reads the file as it appears in an editor.
func (p *parser) readFile(stored []byte, read func(*parser, *yaml.Node)) {
	text, err := input.Inventory.Decode(p.file, stored)
	if err != nil {
		p.drop(inputFinding(err))
		return
	}
	p.readText(text, read)
}

func (p *parser) readText(text input.Text, read func(*parser, *yaml.Node)) {
	content := text.Data
	attempt := func(variant []byte) parser {
		fresh := parser{file: p.file, schematics: p.schematics}
		text.Data = variant
		if root := fresh.root(text); root != nil {
			read(&fresh, root)
		}
		return fresh
	}
	if *p = attempt(content); !p.findings.HasErrors() {
		return
	}
	c := yamlhint.Invisible(content, func(text []byte) (errs []Finding) {
		for _, f := range attempt(text).findings {
			if f.Severity == Error {
				errs = append(errs, Finding{Rule: f.Rule, Line: f.Line}) // the message may quote the character
			}
		}
		return errs
	})
	if c != nil {
		*p = attempt(yamlhint.Visible(content))
		p.drop(Finding{Rule: RuleSyntax, Line: c.Line, Column: c.Column, Message: c.Message, Hint: c.Hint})
	}
}
