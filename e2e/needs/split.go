package needs

import (
	"flag"
	"fmt"
	"os"
)

// SplitTests divides a package between two runs of `make e2e`: the tests that match the pattern run without the
// race detector (UNRACED=only), and all others with it (UNRACED=skip). TestMain calls it, and e2e/packages.sh looks for the call.
// One pattern decides both, so every test is in one of the two runs, and a new one has the race detector.
// Flags would not do: they count for all packages of a run. -run and -skip have priority.
func SplitTests(unraced string) error {
	flag.Parse()
	part := os.Getenv("UNRACED")
	name, known := map[string]string{"only": "test.run", "skip": "test.skip"}[part]
	switch {
	case !known && part != "":
		return fmt.Errorf("UNRACED is %q: it can be only or skip", part)
	case !known || flag.Lookup(name).Value.String() != "":
		return nil
	}
	return flag.Set(name, unraced)
}
