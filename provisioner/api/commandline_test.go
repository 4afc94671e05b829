package api

import (
	"reflect"
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// checkFields fails for a field of a request that its command line leaves out.
func checkFields[T any](t *testing.T, command func(T) string, except ...string) {
	t.Helper()
	var zero T
	for field := range reflect.TypeFor[T]().Fields() {
		var request T
		if value := reflect.ValueOf(&request).Elem().FieldByIndex(field.Index); value.Kind() == reflect.Bool {
			value.SetBool(true)
		} else {
			value.SetString("x")
		}
		if command(request) == command(zero) && !slices.Contains(except, field.Name) {
			t.Errorf("the command line of a %T has no flag for %s", zero, field.Name)
		}
	}
}

func TestI16APrintedCommandKeepsEveryFlagOfItsRequest(t *testing.T) {
	t.Parallel()
	checkFields(t, RemovalCommand, "Digest")
	checkFields(t, InstallCommand, "Digest", "Bootstrap", "Steps")
	checkFields(t, func(r UpgradeRequest) string {
		kind, _ := r.Kind() // one field names one kind
		return RolloutCommand(kinds.Of(kind), r)
	}, "Digest")
}
