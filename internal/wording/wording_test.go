package wording

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestATimeIsToldInTheUnitsThatMatter(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 0: "0s", 59*time.Second + 999*time.Millisecond: "59s", time.Minute: "1m00s", 151 * time.Second: "2m31s",
		time.Hour - time.Second: "59m59s", time.Hour + 2*time.Minute: "1h02m", 24 * time.Hour: "1d00h", 124 * time.Hour: "5d04h",
	} {
		if got := Span(d); got != want {
			t.Errorf("%v is %q, want %q", d, got, want)
		}
	}
}

func TestDiff(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, before, after, want string }{
		{"new", "", "a\nb\n", "--- /dev/null\n+++ f\n@@ -0,0 +1,2 @@\n+a\n+b\n"},
		{"in the middle", "1\n2\n3\n4\n5\n6\n7\n8\n", "1\n2\n3\n4\nx\n5\n6\n7\n8\n", "--- f\n+++ f\n@@ -2,6 +2,7 @@\n 2\n 3\n 4\n+x\n 5\n 6\n 7\n"},
		{"no line break", "a", "a\nb\n", "--- f\n+++ f\n@@ -1 +1,2 @@\n-a\n\\ No newline at end of file\n+a\n+b\n"},
		{"two far apart", "1\n2\n3\n4\n5\n6\n7\n8\n9\n", "x\n1\n2\n3\n4\n5\n6\n7\n8\n9\ny\n", "--- f\n+++ f\n@@ -1,3 +1,4 @@\n+x\n 1\n 2\n 3\n@@ -7,3 +8,4 @@\n 7\n 8\n 9\n+y\n"},
		{"two near", "1\n2\n3\n", "x\n1\n2\n3\ny\n", "--- f\n+++ f\n@@ -1,3 +1,5 @@\n+x\n 1\n 2\n 3\n+y\n"},
	} {
		if diff := cmp.Diff(tc.want, Diff("f", tc.before, tc.after, UsualContext)); diff != "" {
			t.Errorf("%s: %s", tc.name, diff)
		}
	}
}

func TestClipSplitsNoCharacter(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "", "abcd": "abcd", "abcde": "abcd…", "abcé": "abc…"} {
		if got := Clip(text, 4); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}
