package advice_test

import (
	"testing"

	"github.com/talos-provision/provision/internal/advice"
)

func TestOnlyCommandsOutsideOfAQuotationAreEdited(t *testing.T) {
	t.Parallel()

	reason := advice.Quote("ask Bo before `provision resume`")

	for text, want := range map[string]string{
		reason + "; run `provision status`":             reason + "; run `provision status -o wide`",
		reason + " `provision status` " + reason:        reason + " `provision status -o wide` " + reason,
		"“see `provision plan` or…\n`provision status`": "“see `provision plan` or…\n`provision status -o wide`",
		advice.Quote("a fan"):                           "a fan",
	} {
		if got := advice.EditInline(text, func(line string) string { return line + " -o wide" }); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
