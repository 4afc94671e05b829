package clustercmd

import (
	"io"
	"strings"
	"testing"

	agelib "filippo.io/age"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/inputtest"
)

func TestAnIdentityFileMayHaveAnyEncoding(t *testing.T) {
	t.Parallel()
	key, err := agelib.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	for variant, text := range inputtest.Variants("# created by age-keygen\n" + key.String() + "\n") {
		keys, err := readIdentities(t.Context(), (&session.App{In: strings.NewReader(text), ErrOut: io.Discard}), "-")
		if err != nil || keys.Shared() != key.String() {
			t.Errorf("%s has no key: %v", variant, err)
		}
	}
}
