package layout

import (
	"errors"
	"fmt"
	"os"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// Switches say which of Talos' own components a cluster does without. Nil keeps what the cluster has.
type Switches struct{ NoCNI, NoKubeProxy *bool }

// planRecipes decides which patches of in.Switches are written or removed. was is the version contract so far.
func (in *Inputs) planRecipes(was string) error {
	in.recipes = nil
	return errors.Join(in.planRecipe("cni", in.Switches.NoCNI, was), in.planRecipe("kube-proxy", in.Switches.NoKubeProxy, was))
}

func (in *Inputs) planRecipe(name string, wanted *bool, was string) error {
	file := patches.Recipe(name, patches.FormOf(in.contract))[0]
	content, _ := os.ReadFile(in.path(file.Path)) // a file that cannot be read counts as edited
	has := in.has(file.Path)
	edited := has && string(content) != file.Text && string(content) != patches.Recipe(name, patches.FormOf(was))[0].Text
	switch {
	case wanted == nil || *wanted == has:
		if !has || edited || string(content) == file.Text { // otherwise the contract has changed its form
			return nil
		}
	case in.layout.Runs():
		return fmt.Errorf("%w: nodes are installed, so --%s cannot change the cluster: edit your patches as %s shows, and see `provision config diff`", ErrRefused, name, wording.ManualURL("reference/patches.md"))
	case edited || in.model != nil && !in.has(commonPatches):
		return fmt.Errorf("%w: --%s must change %s, but you have edited or moved it: change your patches, or name their directory with --out", ErrRefused, name, in.path(file.Path))
	case !*wanted:
		file.Text = ""
	}
	in.recipes = append(in.recipes, file)
	return nil
}
