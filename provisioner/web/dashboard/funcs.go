package dashboard

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"html/template"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/bmcaddr"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// maxText is how many characters a line shows of a text from a machine or a URL.
const maxText = 300

// maxError is the same for the error on the page of its node, which may list a hundred disks.
const maxError = 20_000

// funcs returns the functions for the templates.
func funcs(o Options, files checksums) template.FuncMap {
	return template.FuncMap{
		"static":      files.url,
		"nodeURL":     nodeURL,
		"runURL":      runURL,
		"clusterURL":  clusterURL,
		"bmcURL":      bmcURL,
		"docs":        func(page string) string { return o.Docs + page },
		"group":       groupOf,
		"jobState":    jobState,
		"health":      healthOutcome,
		"healthEvent": func(h string) outcome { return healthOutcome(lifecycle.Health(h)) },
		"sync":        syncOutcome,
		"isGitDown":   isGitDown,
		"sources":     func() [sourceCount]string { return sourceNames },
		"columns":     nodeColumns,
		"words":       func(s string) []string { return strings.Split(s, " ") },
		"split":       func(id string) []string { return strings.SplitN(id, "/", 2) },

		"number": number,
		"plural": plural,
		"text":   func(s string) string { return sanitize(s, maxText) },
		"whole":  func(s string) string { return sanitize(s, maxError) },
		"prose":  func(s string) template.HTML { return prose(commands(o.Flags).completeInline(sanitize(s, maxText))) },
		"long":   func(s string) template.HTML { return prose(commands(o.Flags).completeInline(sanitize(s, maxError))) },
		"first":  func(s string) string { line, _, _ := strings.Cut(s, "\n"); return line },
		"rest":   func(s string) string { _, rest, _ := strings.Cut(s, "\n"); return rest },
		"short":  func(s string) string { return firstOf(s, 12) },

		"iso":     func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"utc":     func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05") + " UTC" },
		"clock":   func(t time.Time) string { return t.UTC().Format(time.TimeOnly) },
		"minute":  func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04") },
		"brief":   func(t time.Time) string { return brief(t, o.Now()) },
		"ago":     func(t time.Time) string { return ago(o.Now().Sub(t)) },
		"took":    func(from, to time.Time) string { return took(to.Sub(from)) },
		"usually": usually,
	}
}

// prose returns a message as HTML, with what stands between backticks as code.
func prose(message string) template.HTML {
	var b strings.Builder
	for i, part := range strings.Split(message, "`") {
		if part = template.HTMLEscapeString(part); i%2 == 1 {
			part = "<code>" + part + "</code>"
		}
		b.WriteString(part)
	}
	return template.HTML(b.String()) //nolint:gosec // each part is escaped
}

// nodeURL returns the URL of a node's page. The names may contain any character.
func nodeURL(cluster, node string) string {
	return "/nodes/" + url.PathEscape(cluster) + "/" + url.PathEscape(node)
}

func clusterURL(cluster string) string { return "/clusters/" + url.PathEscape(cluster) }

func runURL(id string) string { return "/runs/" + url.PathEscape(id) }

// elementID returns an id in HTML for names with any characters.
func elementID(kind string, names ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(names, "/")))
	return kind + "-" + hex.EncodeToString(sum[:6])
}

// brief returns the time of day in UTC if t is today, and otherwise the date.
func brief(t, now time.Time) string {
	t, now = t.UTC(), now.UTC()
	if t.Year() == now.Year() && t.YearDay() == now.YearDay() {
		return t.Format("15:04:05")
	}
	return t.Format(time.DateOnly)
}

// number returns a number with commas, such as 1,000.
func number(n int) string {
	text := strconv.Itoa(n)
	for at := len(text) - 3; at > 0 && text[at-1] != '-'; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func ago(d time.Duration) string {
	if d < 0 {
		return "just now"
	}
	return wording.Duration(d) + " ago"
}

// took returns how long something took. Below an hour, it includes the seconds.
func took(d time.Duration) string {
	if d < time.Minute || d >= time.Hour {
		return wording.Duration(d)
	}
	return strings.TrimSuffix(fmt.Sprintf("%d min %d s", d/time.Minute, d%time.Minute/time.Second), " 0 s")
}

// usually returns a median duration.
func usually(seconds int) string { return wording.Estimate(time.Duration(seconds) * time.Second) }

// bmcURL returns the URL of a BMC's web page, or "" if its address has none.
func bmcURL(address string) string {
	a, err := bmcaddr.Parse(address)
	if err != nil || a.Scheme == bmcaddr.IPMI {
		return ""
	}
	return a.String() + "/"
}

// firstOf returns the first characters of a text.
func firstOf(s string, most int) string {
	n := 0
	for at := range s {
		if n == most {
			return s[:at]
		}
		n++
	}
	return s
}

// sanitize makes a text from a machine safe to show. It shortens the text, and replaces invisible
// characters and those that change the direction of writing.
func sanitize(s string, most int) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) || unicode.IsControl(r) && r != '\n' && r != '\t' {
			return '\uFFFD'
		}
		return r
	}, wording.Clip(s, len(firstOf(s, most))))
}
