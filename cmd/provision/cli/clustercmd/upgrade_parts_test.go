package clustercmd

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/release"
)

func TestImagesAreShortInThePlan(t *testing.T) {
	t.Parallel()
	schematic := strings.Repeat("ab", 32)
	for image, want := range map[string]string{
		"factory.talos.dev/metal-installer/" + schematic + ":v1.13.9":                         "metal-installer/abababab…:v1.13.9",
		"mirror.example.test:5000/talos/metal-installer-secureboot/" + schematic + ":v1.13.9": "metal-installer-secureboot/abababab…:v1.13.9",
		"no image": "no image",
		"":         "",
	} {
		if got := shortImage(image); got != want {
			t.Errorf("%q: %q, want %q", image, got, want)
		}
	}
	if got := stopsText([]release.Version{{Major: 1, Minor: 12, Patch: 12}, {Major: 1, Minor: 13, Patch: 9}}); got != "v1.12.12 -> v1.13.9" {
		t.Errorf("stops %q", got)
	}
}
