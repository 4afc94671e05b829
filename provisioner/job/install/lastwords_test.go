package install

import "testing"

func TestI9LastWordsHaveNoTokenNorAPieceOfOne(t *testing.T) {
	const token = "ABCDEFGHIJKLMNOPQRSTUV2345" //nolint:gosec // it is made up
	for line, want := range map[string]string{
		"Command line: talos.config=http://10.0.0.2/config/" + token + " quiet": "Command line: talos.config=[redacted] quiet",
		"fetching http://10.0.0.2/config/" + token[:10]:                         "fetching http://10.0.0.2/config/[redacted]",
		token[10:] + " failed":                     "[redacted] failed",
		"an older ZZZZZZZZZZZZZZZZZZZZZZZZ77":      "an older [redacted]",
		"talos.config.inline=KLUv x?jointoken=abc": "talos.config.inline=[redacted] x?jointoken=[redacted]",
		"PXE-E61: MEDIA TEST FAILURE":              "PXE-E61: MEDIA TEST FAILURE",
	} {
		if got := withoutSecrets(line, token); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
