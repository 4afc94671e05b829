package httpboot

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/commandline"
)

// CheckArgs returns an error if a kernel command line cannot be written into an iPXE script.
//
// Deprecated: Use commandline.InScript.
func CheckArgs(args string) error {
	_, err := commandline.InScript(args)
	return err
}

// LocalBootMethods returns the values of Answer.LocalBoot, sorted.
//
// Deprecated: Use the constants, such as LocalBootAuto.
func LocalBootMethods() []string { return slices.Sorted(maps.Keys(localBoots)) }

// CheckLocalBoot returns an error for an unknown method. Empty means auto.
//
// Deprecated: The inventory checks the localBoot of its nodes.
func CheckLocalBoot(method string) error {
	if _, known := localBoots[method]; known || method == "" {
		return nil
	}
	return fmt.Errorf("localBoot %q is unknown; use one of %s", method, strings.Join(LocalBootMethods(), ", "))
}
