package main

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// goodSite has one of everything, and nothing wrong.
func goodSite() map[string]string {
	return map[string]string{
		"index.html": `<link rel="stylesheet" href="a.css"><link rel="canonical" href="https://example.com/">
			<a href="how/to.html#step">go</a> <a href="https://example.com/x#y">out</a> <a href="#top">up</a><h1 id="top">Hi</h1>`,
		"how/to.html": `<a href="../index.html">back</a><h2 id="step">Step</h2><img src="../shot.png" alt="a screen"><script src="/a.js"></script>`,
		"404.html":    `<a href="/index.html">home</a>`,
		"a.css":       `b { background: url("data:image/svg+xml;x") } @import "b.css";`,
		"b.css":       ``, "a.js": ``, "shot.png": ``,
	}
}

// Each mistake in a site is reported once, with its page.
func TestWhatIsWrongWithASiteIsTold(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		file, add string // appended to a file, which may be new
		want      string // "" is nothing
	}{
		"nothing":                {"index.html", "", ""},
		"a page nobody links to": {"lost.html", `<a href="index.html">x</a>`, "lost.html: no page leads here: add it to nav in mkdocs.yml, or link to it"},
		"an image that lacks":    {"index.html", `<img src="no.png" alt="x">`, "index.html: it needs no.png, but there is no no.png"},
		"an image without text":  {"index.html", `<img src="shot.png" alt=" ">`, "index.html: the image shot.png has no alternative text"},
		"a script of others":     {"index.html", `<script src="https://cdn.example.com/x.js"></script>`, "index.html: it loads https://cdn.example.com/x.js from another host: put the file beside the page"},
		"a host without scheme":  {"index.html", `<script src="//cdn.example.com/x.js"></script>`, "index.html: it loads //cdn.example.com/x.js from another host: put the file beside the page"},
		"fonts of others":        {"a.css", `@font-face { src: url(https://fonts.example.com/a.woff) }`, "a.css: it loads https://fonts.example.com/a.woff from another host: put the file beside the page"},
		"a style that lacks":     {"b.css", `i { background: url(no.svg) }`, "b.css: it needs no.svg, but there is no no.svg"},
		"a preconnect":           {"index.html", `<link rel="preconnect" href="https://fonts.example.com">`, "index.html: it loads https://fonts.example.com from another host: put the file beside the page"},
		"a diagram":              {"index.html", `<pre class="x mermaid">a</pre>`, "index.html: an element makes the theme's script ask another host for a program that draws diagrams"},
		"a repository":           {"index.html", `<a data-md-component="source" href="https://example.com/">x</a>`, "index.html: an element makes the theme's script ask the forge for numbers about the repository"},
		"the root":               {"index.html", `<a href="/.">x</a>`, ""},
		"an id twice":            {"index.html", `<p id="top">`, `index.html: two elements have the id "top"`},
		"an address as a link":   {"index.html", `<a href="http://192.168.42.10:8080/">x</a>`, `index.html: link http://192.168.42.10:8080/: "192.168.42.10:8080" is not the name of a host on the internet`},
		"a file of one's own":    {"index.html", `<a href="file:///etc/passwd">x</a>`, "index.html: link file:///etc/passwd: readers cannot open the scheme file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files := goodSite()
			files[tc.file] += tc.add
			s, err := load(filesystem(files))
			if err != nil {
				t.Fatal(err)
			}
			var want []string
			if tc.want != "" {
				want = []string{tc.want}
			}
			if got := lines(s.check()); !slices.Equal(got, want) {
				t.Errorf("told %q, want %q", got, want)
			}
		})
	}
}

// A folder without a site must not pass the check.
func TestAFolderWithoutAFirstPageIsNoSite(t *testing.T) {
	t.Parallel()
	if _, err := load(filesystem(map[string]string{"a.html": ""})); err == nil || !strings.Contains(err.Error(), "index.html") {
		t.Errorf("error %v, want one about index.html", err)
	}
}

// filesystem holds files by path.
func filesystem(files map[string]string) fstest.MapFS {
	dir := fstest.MapFS{}
	for name, text := range files {
		dir[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return dir
}

func lines(problems []problem) (told []string) {
	slices.SortFunc(problems, problem.compare)
	for _, p := range problems {
		told = append(told, p.String())
	}
	return told
}
