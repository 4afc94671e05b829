// Package adapttest checks that the product never runs on a fallback of package adapt.
package adapttest

import (
	"reflect"
	"testing"
)

// CheckWhole fails the test unless a value implements every interface among the fields of the struct Whole.
func CheckWhole[Whole any](t *testing.T, value any) {
	t.Helper()
	for field := range reflect.TypeFor[Whole]().Fields() {
		if !reflect.TypeOf(value).Implements(field.Type) {
			t.Errorf("%T is no %s, so it would get the fallback", value, field.Type)
		}
	}
}
