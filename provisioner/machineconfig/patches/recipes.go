// Package patches knows the two forms of Talos' machine config: the keys of the v1alpha1 document, and the
// documents that replace them. It has everyday patches in both forms, and converts between them.
package patches

import (
	"embed"
	"io/fs"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

//go:embed recipes
var recipes embed.FS

// Form is how the configs of a version contract state the settings of Kubernetes.
type Form string

// The forms are also the folders of the recipes, beside "any".
const (
	Documents Form = "v1.14"
	Legacy    Form = "v1alpha1"
)

// FormOf returns the form of a version contract.
func FormOf(versionContract string) Form {
	if contract, err := config.ParseContractFromVersion(versionContract); err == nil && contract.MultidocKubernetesConfigSupported() {
		return Documents
	}
	return Legacy
}

// File is a patch. Its path begins in the folder of a cluster's configs, such as all/cni.yaml.
type File struct{ Path, Text string }

// Recipe returns the files of a recipe, which all have its name.
func Recipe(name string, form Form) (files []File) {
	for _, folder := range []string{"recipes/any", "recipes/" + string(form)} {
		_ = fs.WalkDir(recipes, folder, func(path string, d fs.DirEntry, _ error) error { // embedded files can be read
			if d.Name() == name+".yaml" {
				text, _ := recipes.ReadFile(path)
				files = append(files, File{strings.TrimPrefix(path, folder+"/"), string(text)})
			}
			return nil
		})
	}
	return files
}
