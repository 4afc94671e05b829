package schematic

import "testing"

func TestCheckAcceptsOnlyTheIDOfTheSchematic(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{"": Vanilla, Vanilla: Vanilla, "0123": ""} {
		if got, err := (Schematic{}).Check(given); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", given, got, err, want)
		}
	}
}
