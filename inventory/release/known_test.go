package release_test

import (
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/gendata"

	"github.com/talos-provision/provision/inventory/release"
)

func TestTheTablesEndWithTheVersionsOfTheTalosLibrary(t *testing.T) {
	t.Parallel()

	talos, _ := release.Parse(gendata.VersionTag)
	if got := release.NewestTalos().Minor; got != talos.Minor {
		t.Errorf("the newest known Talos is 1.%d, and the library is %s", got, gendata.VersionTag)
	}

	kubernetes, _ := release.Parse(constants.DefaultKubernetesVersion)
	if got := release.NewestKubernetes(); got != kubernetes.Minor {
		t.Errorf("the newest known Kubernetes is 1.%d, and the library's default is %s", got, constants.DefaultKubernetesVersion)
	}
}

func TestOnlyTheNextMinorVersionIsUntested(t *testing.T) {
	t.Parallel()

	for ahead, want := range map[int]release.Support{-9: release.TooOld, 0: release.Known, 1: release.Untested, 2: release.TooNew} {
		if got := release.JudgeTalos(1, release.NewestTalos().Minor+ahead); got != want {
			t.Errorf("Talos, %d ahead: got %d, want %d", ahead, got, want)
		}

		if got := release.JudgeKubernetes(1, release.NewestKubernetes()+ahead); got != want {
			t.Errorf("Kubernetes, %d ahead: got %d, want %d", ahead, got, want)
		}
	}

	if got := release.JudgeTalos(2, 0); got != release.TooNew {
		t.Errorf("Talos 2.0: got %d", got)
	}
}
