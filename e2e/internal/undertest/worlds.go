package undertest

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/programs"
)

// FindWorldProgram returns the provision that a seeded test judges. WORLD_PROGRAM names another build, such as a release.
func FindWorldProgram(t *testing.T) string {
	t.Helper()

	if path := os.Getenv("WORLD_PROGRAM"); path != "" {
		return path
	}

	path, err := programs.Plain("provision")
	if err != nil {
		t.Fatal(err)
	}

	return path
}

// ReadWorldSeeds returns the seeds of WORLD_SEEDS, such as "1-100 250", or else those of a sample.
func ReadWorldSeeds(t *testing.T, sample string) (seeds []uint64) {
	t.Helper()

	for field := range strings.FieldsSeq(cmp.Or(os.Getenv("WORLD_SEEDS"), sample)) {
		from, to, _ := strings.Cut(field, "-")
		first, errFirst := strconv.ParseUint(from, 10, 32)
		last, errLast := strconv.ParseUint(cmp.Or(to, from), 10, 32)
		if errFirst != nil || errLast != nil {
			t.Fatalf("%q is neither a seed nor a range such as 1-100", field)
		}

		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}

	return seeds
}
