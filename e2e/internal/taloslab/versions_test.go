package taloslab

import (
	"os"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/gendata"
)

// `provision init` takes its default from the same constant.
func TestTheDefaultOfTheLabIsTheDefaultOfTheProduct(t *testing.T) {
	t.Parallel()
	if TalosVersion != gendata.VersionTag {
		t.Errorf("the lab runs Talos %s, and the product installs %s", TalosVersion, gendata.VersionTag)
	}
	if minorOf(TalosVersion) != Contract || minorOf(LegacyTalos) != LegacyContract {
		t.Errorf("the contracts %s and %s are not those of %s and %s", Contract, LegacyContract, TalosVersion, LegacyTalos)
	}
}

// deps.sh sets the tag when it links Talos, so a module of another version would go unnoticed.
func TestEachVersionIsBuiltFromItsOwnRelease(t *testing.T) {
	t.Parallel()
	for _, version := range []string{TalosVersion, PreviousTalos, LegacyTalos} {
		file := "modules/talos-" + strings.TrimPrefix(minorOf(version), "v") + "/go.mod"
		module, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(module), "\tgithub.com/siderolabs/talos "+version+" ") {
			t.Errorf("%s does not require Talos %s", file, version)
		}
	}
}
