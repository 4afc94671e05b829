package schematic

import "testing"

func TestADiffNamesWhatDiffersOrWhatIsUnknown(t *testing.T) {
	t.Parallel()
	const ab = "customization: {systemExtensions: {officialExtensions: [a, b]}}"
	read := func(text string) *Schematic {
		if s, err := Parse([]byte(text)); err == nil {
			return &s
		}
		return nil
	}
	for _, tc := range []struct{ running, target, want string }{
		{ab, "customization: {extraKernelArgs: [quiet], systemExtensions: {officialExtensions: [b, c]}}", "adds extensions c, removes extensions a, adds kernel arguments quiet"},
		{"customization: {extraKernelArgs: [quiet], embeddedMachineConfiguration: hunter2}", "{}", "removes kernel arguments quiet, changes the schematic's embeddedMachineConfiguration"},
		{ab, "customization: {systemExtensions: {officialExtensions: [b, a]}}", "the same extensions and kernel arguments in a different order"},
		{"", ab, "will have extensions a b, its current extensions and kernel arguments are unknown"},
		{"", "{}", "will have no extensions, its current extensions and kernel arguments are unknown"},
		{ab, "", "a different schematic, known only by its ID"},
	} {
		if got := Compare(read(tc.running), read(tc.target)).String(); got != tc.want {
			t.Errorf("from %q to %q: %s\nwant %s", tc.running, tc.target, got, tc.want)
		}
	}
}
