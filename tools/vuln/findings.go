package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// finding is a vulnerability whose code the module calls.
type finding struct {
	id, summary  string
	module       string
	fixed        string // the first version without it, or "" if there is none
	called, from string // the vulnerable function, and our function that leads to it
}

// findings is the result of a scan.
type findings struct {
	called   map[string]finding // by id
	imported map[string]bool    // by id; the module is linked, but its vulnerable code is not called
	packages map[string]finding // by id; a vulnerable package is imported, whether it is called or not
	checked  int                // vulnerabilities that are known of the required modules
}

// message is a JSON document of govulncheck. It has only one of these fields.
type message struct {
	OSV *struct {
		ID      string `json:"id"`
		Summary string `json:"summary"`
	} `json:"osv"`
	Finding *struct {
		OSV          string  `json:"osv"`
		FixedVersion string  `json:"fixed_version"`
		Trace        []frame `json:"trace"`
	} `json:"finding"`
}

type frame struct {
	Module   string `json:"module"`
	Version  string `json:"version"`
	Package  string `json:"package"`
	Function string `json:"function"`
	Receiver string `json:"receiver"`
}

func (f frame) symbol() string {
	if f.Receiver != "" {
		return f.Package + "." + f.Receiver + "." + f.Function
	}
	return f.Package + "." + f.Function
}

// parseFindings reads govulncheck's JSON output.
func parseFindings(r io.Reader) (findings, error) {
	found := findings{called: map[string]finding{}, imported: map[string]bool{}, packages: map[string]finding{}}
	summaries := map[string]string{}
	for decoder := json.NewDecoder(r); ; {
		var m message
		if err := decoder.Decode(&m); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return found, fmt.Errorf("read govulncheck's output: %w", err)
		}
		if m.OSV != nil {
			summaries[m.OSV.ID] = m.OSV.Summary
		}
		if m.Finding == nil || len(m.Finding.Trace) == 0 {
			continue
		}
		sink, source := m.Finding.Trace[0], m.Finding.Trace[len(m.Finding.Trace)-1]
		f := finding{id: m.Finding.OSV, module: sink.Module + "@" + sink.Version, fixed: m.Finding.FixedVersion}
		if sink.Package != "" {
			found.packages[f.id] = f
		}
		if sink.Function == "" {
			found.imported[m.Finding.OSV] = true
			continue
		}
		f.called = sink.symbol()
		f.from = source.symbol()
		found.called[f.id] = f
	}
	found.checked = len(summaries)
	for id, f := range found.called {
		f.summary = summaries[id]
		found.called[id] = f
		delete(found.imported, id)
	}
	return found, nil
}

// sorted returns the vulnerabilities that are called, by id.
func (f findings) sorted() []finding {
	return slices.SortedFunc(maps.Values(f.called), func(a, b finding) int { return strings.Compare(a.id, b.id) })
}
