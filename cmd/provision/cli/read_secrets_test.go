package cli

import (
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

func TestI25EveryFlagThatNamesACredentialIsKeptOutOfGit(t *testing.T) {
	t.Parallel()

	mentionsCredential := regexp.MustCompile(`(?i)token|password|private key|age keys|kubeconfig|talosconfig|secrets bundle`)
	// These read no file with a credential.
	others := []string{"out", "password-command", "password-env", "trace"}

	found := map[string]bool{}

	for _, c := range ListCommands() {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "string" && mentionsCredential.MatchString(f.Usage) && !slices.Contains(others, f.Name) {
				found[f.Name] = true
			}
		})
	}

	if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, session.CredentialFlags) {
		t.Errorf("the flags with a credential are %q, and credentialFlags has %q", got, session.CredentialFlags)
	}
}
