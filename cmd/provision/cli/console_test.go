package cli

import (
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/job/outofband"
)

func TestWordsOfACommandSurviveTheShell(t *testing.T) {
	t.Parallel()
	words := []string{"plain-1.2_3", "", "it's", `{"a":[true]}`, "$(id) `id` \\ !", "DOMAIN\\user", "two words"}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n' `+quotedWords(words)).Output()
	if want := strings.Join(words, "\n") + "\n"; err != nil || string(out) != want {
		t.Errorf("%v: the shell got %q, want %q", err, out, want)
	}
}

func TestTheCurlThatEnablesAConsoleTrustsThePinnedKey(t *testing.T) {
	t.Parallel()
	const key = "0yLxDTFKw1Q6RyHtGzdTUjgFrT6Sk6cqFxQHhTxC2vU="
	var target outofband.Target
	target.BMC.Fingerprint = key
	console := bmc.Console{Via: "SSH", SwitchOn: &bmc.ConsoleSwitch{}}

	got := accessTo(console, &url.URL{Scheme: "https", Host: "bmc.example"}, target).SwitchOnCommand

	if want := quotedWords([]string{"curl", "-k", "--pinnedpubkey", "sha256//" + key}); !strings.HasPrefix(got, want) {
		t.Errorf("got %s, want it to begin with %s", got, want)
	}
}
