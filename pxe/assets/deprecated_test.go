package assets

import "testing"

func TestCmdlineNamesTheFileOfTheFactory(t *testing.T) {
	t.Parallel()
	for secureBoot, name := range map[bool]string{false: "cmdline-metal-arm64", true: "cmdline-metal-arm64-secureboot"} {
		if got := Cmdline(plain, version, "arm64", secureBoot); got != (Ref{plain, version, name}) || got.Validate() != nil {
			t.Errorf("the file is %v (%v), want %s", got, got.Validate(), name)
		}
	}
}
