package machineconfig

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/support/stopwatch"
	"github.com/talos-provision/provision/inventory"
)

// endless are templates that would never end or use all memory. Each loop is in line 2.
var endless = map[string]string{
	"a loop that writes":         "a: 1\n{{ range 2000000000 }}# x{{ end }}",
	"a loop that writes nothing": "a: 1\n{{ range 2000000000 }}{{ end }}",
	"a loop in a branch":         "a: 1\n{{ if true }}{{ range 2000000000 }}{{ end }}{{ end }}",
	"a loop in an else":          "a: 1\n{{ with \"\" }}{{ else }}{{ range 2000000000 }}{{ end }}{{ end }}",
	"a loop that goes on":        "a: 1\n{{ range 2000000000 }}{{ continue }}{{ end }}",
	"a loop in a definition":     "{{ define \"x\" }}\n{{ range 2000000000 }}{{ end }}{{ end }}{{ template \"x\" }}",
	"two calls of itself":        "{{ define \"x\" }}\n{{ template \"x\" }}{{ template \"x\" }}{{ end }}{{ template \"x\" }}",
	"a value that doubles":       "{{ $x := \"12345678\" }}\n{{ range 60 }}{{ $x = print $x $x }}{{ end }}",
	"the same by printf":         "{{ $x := \"12345678\" }}\n{{ range 60 }}{{ $x = printf \"%[1]s%[1]s\" $x }}{{ end }}",
	"the same by html":           "{{ $x := \"<<<<<<<<\" }}\n{{ range 60 }}{{ $x = html $x $x }}{{ end }}",
	"numbers of a million signs": "{{ $f := \"%0999999d\" }}\n{{ range 20 }}{{ $f = print $f $f }}{{ end }}{{ printf $f 1 }}",
}

func TestATemplateThatNeverEndsIsRefusedWithItsLine(t *testing.T) {
	t.Parallel()
	for name, text := range endless {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, err := fillWithin(newBudget(300*time.Millisecond), "c.yaml.tmpl", []byte(text), inventory.Node{Name: "n1"}, nil, Config{})
			var at atLine
			if !errors.As(err, &at) || at.line != 2 || !strings.Contains(hintOf(err), "loop") {
				t.Errorf("%d bytes, %v; want it refused in line 2", len(out), err)
			}
		})
	}
}

func TestWhatATemplateMakesMayBeAsLargeAsTalosTakesIt(t *testing.T) {
	t.Parallel()
	for size, want := range map[int]bool{maxConfig: true, maxConfig + 1: false} {
		text := "{{ range 4 }}" + strings.Repeat("#", size/4) + "{{ end }}" + strings.Repeat("#", size%4)
		out, err := fill("c.yaml.tmpl", []byte(text), inventory.Node{Name: "n1"})
		if (err == nil) != want || want && len(out) != size {
			t.Errorf("%d bytes: %d came out, %v", size, len(out), err)
		}
	}
}

// The remedy must fit the reason why the file could not be read.
func TestAFileThatIsNotReadIsToldWithWhatHelps(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	large := filepath.Join(dir, "large.yaml")
	if err := os.WriteFile(large, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		large:                        "4 MiB; specify the path of a smaller file",
		dir:                          "regular file; specify the path of the file itself",
		filepath.Join(dir, "absent"): "no such file or directory; create",
	} {
		_, _, err := Source{}.Read(inventory.Node{Name: "n1", MachineConfig: file})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", file, err, want)
		}
	}
}

// The functions with a limit must return the same as those of the library.
func TestFunctionsOfTemplatesMakeWhatTheyAreKnownFor(t *testing.T) {
	t.Parallel()
	const text = `{{ printf "%s-%03d %v %*d" .name 7 .macs 4 1 }} {{ print "a" 1 2 }} {{ html "<b>" }} {{ js "'" }} {{ urlquery "a b" }} {{ println "x" }}`
	out, err := fill("x", []byte(text), inventory.Node{Name: "n1", MACs: []string{"52:54:00:00:00:01"}})
	if want := "n1-007 [52:54:00:00:00:01]    1 a1 2 &lt;b&gt; \\' a+b x\n"; err != nil || string(out) != want {
		t.Errorf("%q, %v; want %q", out, err, want)
	}
}

// FuzzTemplate checks that every template ends within the limits, and that its error does not
// repeat its text (I9).
func FuzzTemplate(f *testing.F) {
	for _, text := range endless {
		f.Add(text)
	}
	f.Add("{{ with .labels }}{{ .role }}{{ end }}{{ range $i, $m := .macs }}{{ $i }}{{ $m }}{{ break }}{{ end }}")
	f.Add("{{ slice .name 1 }}{{ index .macs 0 }}{{ len .name }}{{ block \"x\" . }}{{ .id }}{{ end }}")
	n := inventory.Node{Name: "n1", Cluster: "k8s", MACs: []string{"52:54:00:00:00:01"}, Labels: map[string]string{"role": "x"}}
	f.Fuzz(func(t *testing.T, text string) {
		took := stopwatch.CPU(t, func() {
			out, err := fillWithin(newBudget(20*time.Millisecond), "x", []byte(text+"\n{{/* hunter2 */}}"), n, nil, Config{})
			if len(out) > maxConfig || err != nil && strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%d bytes, %v", len(out), err)
			}
		})
		if took > 10*time.Second {
			t.Errorf("it took %s of a processor", took)
		}
	})
}
