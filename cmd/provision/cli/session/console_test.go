package session

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/talos-provision/provision/internal/wording"
)

func TestWordsOfACommandSurviveTheShell(t *testing.T) {
	t.Parallel()
	words := []string{"plain-1.2_3", "", "it's", `{"a":[true]}`, "$(id) `id` \\ !", "DOMAIN\\user", "two words"}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n' `+wording.Command(words...)).Output()
	if want := strings.Join(words, "\n") + "\n"; err != nil || string(out) != want {
		t.Errorf("%v: the shell got %q, want %q", err, out, want)
	}
}
