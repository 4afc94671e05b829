package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// plainLine matches a line of completion output that a shell can safely evaluate. It has a word and
// where the word comes from, or it has the number that ends the output.
var plainLine = regexp.MustCompile(`^(([a-z]+=)?[A-Za-z0-9._/-]*(\t[A-Za-z0-9._/, -]*)?|:[0-9]+)$`)

// completesPlainly completes every kind of name in an inventory, and checks the output. The files
// of the inventory may come from somebody else, so their names may be harmful.
func completesPlainly(t *testing.T, cluster, node, key, value string) {
	t.Helper()
	dir := t.TempDir()
	text := fmt.Sprintf("labels: {%q: x, plain: %q}\n", key, value)
	for name, text := range map[string]string{
		filepath.Join(cluster+"north", node+"1.yaml"): text, filepath.Join(cluster+"south", node+"2.yaml"): text,
		"sound/node-1.yaml": text, "said/node-1.yaml": fmt.Sprintf("cluster: %q\n", cluster), "said/node-2.yaml": "cluster: " + cluster + "\n",
	} {
		file := filepath.Join(dir, name)
		if !filepath.IsLocal(name) || os.MkdirAll(filepath.Dir(file), 0o755) != nil || os.WriteFile(file, []byte(text), 0o600) != nil {
			continue // no file can have such a name
		}
	}
	for _, line := range [][]string{
		{"--cluster", ""}, {"hold", ""}, {"plan", "--node", ""}, {"plan", "--node", "sound/"}, {"status", "-l", ""}, {"status", "-l", "plain="}, {"upgrade", "--order", ""}, {"cluster", "init", ""},
	} {
		r := provision(t, append([]string{cobra.ShellCompRequestCmd, "--inventory", dir}, line...)...)
		for offered := range strings.Lines(r.out) {
			if offered = strings.TrimSuffix(offered, "\n"); !plainLine.MatchString(offered) {
				t.Errorf("%v: the shell gets %q, which is not safe to evaluate", line, offered)
			}
		}
		if !strings.Contains(r.out, "\n:") && !strings.HasPrefix(r.out, ":") {
			t.Errorf("%v: there is no answer: %s%s", line, r.out, r.err)
		}
	}
}

func TestTabOffersNothingThatAShellWouldRun(t *testing.T) {
	t.Parallel()
	for _, nasty := range []string{
		"depot`id>proof`", "depot$(id>proof)", "${HOME}", "a;id;", "a|id ", "a&id&", "a>proof ", "a'b", `a"b`, `a\b`, "a*b", "a b", "a\tb", "a\nb", "a\n:4\n", "~root", "!!", "a\x1b]0;x\a", "a\u202eb", "#a", "{a,b}",
	} {
		t.Run(fmt.Sprintf("%q", nasty), func(t *testing.T) {
			t.Parallel()
			completesPlainly(t, nasty, nasty, nasty, nasty)
		})
	}
}

func FuzzCompletion(f *testing.F) {
	f.Add("depot`id`", "silo-", "$(id)", "a\nb")
	f.Add("k8s-prod", "node-0", "example.com/rack", "r1")
	f.Fuzz(completesPlainly)
}
