package discovery

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/support/inputtest"
	"github.com/talos-provision/provision/internal/input"
)

func TestAFileInAnyEncodingCanBeEdited(t *testing.T) {
	t.Parallel()
	for variant, stored := range inputtest.Variants("serial: A1 # café\nip: 10.0.0.1\n") {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "n1.yaml"), []byte(stored), 0o600); err != nil {
			t.Fatal(err)
		}
		change, err := SetFields(dir, "n1.yaml", []Field{{Name: "ip", Values: []string{"10.0.0.2"}}, {Name: "uuid", Values: []string{"b"}}})
		text, _ := input.Inventory.Decode("", change.After)
		if want := "serial: A1 # café\nuuid: b\nip: 10.0.0.2\n"; err != nil || string(text.Data) != want || string(change.Before) != stored {
			t.Errorf("%s: %q, %v", variant, change.After, err)
		}
	}
}
