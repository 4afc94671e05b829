package outlet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/talos-provision/provision/inventory"
)

// CheckNodes returns an error for each power setting of the nodes that the drivers do not allow. It runs no command.
func (all Drivers) CheckNodes(nodes []inventory.Node) inventory.Findings {
	var findings inventory.Findings
	owners := map[string]inventory.Node{}
	for _, n := range nodes {
		if n.Power.Driver == "" || n.Damaged() {
			continue
		}
		d, found := all.of(n)
		if findings = append(findings, found...); len(found) > 0 {
			continue
		}
		// The inventory itself finds two nodes with the same driver and parameters.
		on := fmt.Sprintf("%q", (&Outlet{driver: d, power: n.Power}).expand(d.On))
		if other, taken := owners[on]; !taken {
			owners[on] = n
		} else if other.Power.Driver != d.Name && maps.Equal(d.Env, all.named(other.Power.Driver).Env) {
			findings = append(findings, finding(n, inventory.RuleSameOutlet, "power.driver", "an outlet feeds one machine: fix power.parameters of one of them",
				"runs the same command for "+n.Name+" as the driver "+other.Power.Driver+" does for "+other.ID()))
		}
	}
	return inventory.Findings{}.With(findings) // each once, although many nodes share a default
}

func finding(n inventory.Node, rule inventory.Rule, field, hint, text string) inventory.Finding {
	o := cmp.Or(n.Origin(field), inventory.Origin{File: n.File, Line: 1, Column: 1})
	return inventory.Finding{Severity: inventory.Error, Rule: rule, File: o.File, Line: o.Line, Column: o.Column, Field: field, Message: field + " " + text, Hint: hint}
}

// named returns the zero Driver for an unknown name.
func (all Drivers) named(name string) Driver {
	if i := slices.IndexFunc(all, func(d Driver) bool { return d.Name == name }); i >= 0 {
		return all[i]
	}
	return Driver{}
}

// of returns the driver of a node, and the mistakes in the node's files.
func (all Drivers) of(n inventory.Node) (d Driver, findings inventory.Findings) {
	report := func(field, hint, format string, args ...any) {
		findings = append(findings, finding(n, inventory.RulePower, field, hint, fmt.Sprintf(format, args...)))
	}
	if d = all.named(n.Power.Driver); d.Name == "" {
		report("power.driver", "fix it, or define it under powerDrivers in provision.yaml and restart a running daemon", "is %.64q, which is not a known driver", n.Power.Driver)
		return d, findings
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(d.Parameters)), maps.Keys(n.Power.Parameters))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		pattern, declared := d.Parameters[name]
		value, given := n.Power.Parameters[name]
		switch field := "power.parameters." + name; {
		case !declared:
			report(field, "remove it, or declare it in provision.yaml", "is not a parameter of the driver %s", d.Name)
		case !given:
			report(field, "set it, here or in a _defaults.yaml", "is missing, and the driver %s requires it", d.Name)
		case value == "" || value[0] == '-' || strings.ContainsFunc(value, unicode.IsControl):
			report(field, "fix it", "is empty, starts with a dash or has a control character, which no driver allows")
		case !matches(pattern, number, value):
			report(field, "fix it, or change the pattern in provision.yaml", "is %.64q, but the driver %s only allows %s", value, d.Name, cmp.Or(pattern, "a number without leading zeros"))
		}
	}
	return d, findings
}
