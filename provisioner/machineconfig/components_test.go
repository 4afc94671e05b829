package machineconfig_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
)

func TestEachComponentHasItsImageInBothFormsOfAConfig(t *testing.T) {
	t.Parallel()
	for _, contract := range []string{"v1.13", "v1.14"} {
		images, err := configtest.Patched(t, contract, "", "").ComponentImages()
		if err != nil || len(images) != 5 {
			t.Fatalf("%s: %v, %v", contract, images, err)
		}
		for component, image := range images {
			if !strings.HasSuffix(image, "/"+string(component)+":v1.32.3") {
				t.Errorf("%s: %s is %q", contract, component, image)
			}
		}
	}
}
