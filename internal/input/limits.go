package input

import (
	"fmt"

	"github.com/talos-provision/provision/internal/wording"
)

// The YAML libraries have no useful limits: they expand aliases, recurse, and compare each key with all others. Talos' also
// compare list items and documents. BenchmarkPatchSizes shows their cost up to the limits.
const (
	maxInventory  = 1 << 20
	maxCredential = 4 << 20
	// MaxConfig is the size of the gRPC messages that Talos accepts.
	MaxConfig    = 4 << 20
	maxDepth     = 64
	maxValues    = 100_000
	maxKeys      = 2_000 // of one mapping
	maxItems     = 5_000 // of one list
	maxDocuments = 1_000

	maxManifests         = 32 << 20
	maxManifestValues    = 2_000_000
	maxManifestDocuments = 20_000 // of one file
	maxManifestDepth     = 256    // each level of a CRD's schema takes two

	// maxAliased limits the values that aliases add to a file of any kind.
	maxAliased = 100_000
	// maxMarks bounds the work of the parser, which runs before values can be counted. Every value needs a mark.
	maxMarks = 300_000
)

// Extent is how large some texts are with their aliases expanded.
type Extent struct{ values, bytes, depth int }

// Plus returns the extent of both.
func (e Extent) Plus(other Extent) Extent {
	return Extent{e.values + other.values, e.bytes + other.bytes, max(e.depth, other.depth)}
}

// MayExceedAMapping reports whether merging the texts could give a mapping too many keys.
func (e Extent) MayExceedAMapping() bool { return e.values > maxKeys }

// Check returns an *Error if an extent is over the limits of the kind. name says what has it.
func (k Kind) Check(name string, e Extent) error {
	switch {
	case e.depth > k.depth:
		return overLimit(name, 0, "is nested deeper than %d levels", k.depth)
	case k.values > 0 && e.values > k.values:
		return overLimit(name, 0, "has more than %d values, with its aliases expanded", k.values)
	case e.bytes > k.size:
		return overLimit(name, 0, "has more than %d MiB, with its aliases expanded", k.size>>20)
	}
	return nil
}

// LimitHint is the hint of an Error about a limit.
func LimitHint() string { return "make it smaller; see " + wording.ManualURL("reference/limits.md") }

func overLimit(name string, line int, format string, args ...any) error {
	return &Error{File: name, Line: line, Problem: fmt.Sprintf(format, args...), Hint: LimitHint(), Cause: ErrLimit}
}
