package main

import (
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// site is a site that mkdocs has built.
type site struct {
	pages  map[string]*page // by their path in the site
	files  map[string]bool  // all files, with the pages
	styles map[string]string
}

// page is one HTML file.
type page struct {
	ids      map[string]bool
	links    []string // of all <a>, as they are written
	fetched  []string // what a browser loads by itself
	problems []string
}

// load reads every file of a site.
func load(dir fs.FS) (*site, error) {
	s := &site{pages: map[string]*page{}, files: map[string]bool{}, styles: map[string]string{}}
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		s.files[name] = true
		switch path.Ext(name) {
		case ".html":
			return s.loadPage(dir, name)
		case ".css":
			text, err := fs.ReadFile(dir, name)
			s.styles[name] = string(text)
			return err
		}
		return nil
	})
	if err == nil && s.pages["index.html"] == nil {
		err = fmt.Errorf("there is no index.html: build the site by `make docs`")
	}
	return s, err
}

func (s *site) loadPage(dir fs.FS, name string) error {
	file, err := dir.Open(name)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // read only
	root, err := html.Parse(file)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	p := &page{ids: map[string]bool{}}
	for node := range root.Descendants() {
		if node.Type == html.ElementNode {
			p.read(node)
		}
	}
	s.pages[name] = p
	return nil
}

// read notes the links, files and problems of an element.
func (p *page) read(node *html.Node) {
	has := map[string]string{}
	for _, attribute := range node.Attr {
		has[attribute.Key] = attribute.Val
	}
	if id, found := has["id"]; found {
		if p.ids[id] && id != "" {
			p.problems = append(p.problems, fmt.Sprintf("two elements have the id %q", id))
		}
		p.ids[id] = true
	}
	if host := asksHost(has); host != "" {
		p.problems = append(p.problems, "an element makes the theme's script ask "+host)
	}
	switch node.Data {
	case "a":
		if target, found := has["href"]; found {
			p.links = append(p.links, target)
		}
	case "link":
		// A browser does not load the others, such as canonical.
		if slices.ContainsFunc(strings.Fields(has["rel"]), loadedRel) {
			p.fetched = append(p.fetched, has["href"])
		}
	case "img", "script", "iframe", "source", "video", "audio", "embed":
		if target, found := has["src"]; found {
			p.fetched = append(p.fetched, target)
		}
		if node.Data == "img" && strings.TrimSpace(has["alt"]) == "" {
			p.problems = append(p.problems, "the image "+has["src"]+" has no alternative text")
		}
	}
}

// asksHost returns which other host the theme's script asks because of an element, or "" if it asks none.
func asksHost(attributes map[string]string) string {
	switch {
	case attributes["data-md-component"] == "source":
		return "the forge for numbers about the repository"
	case slices.Contains(strings.Fields(attributes["class"]), "mermaid"):
		return "another host for a program that draws diagrams"
	}
	return ""
}

func loadedRel(rel string) bool {
	switch rel {
	case "stylesheet", "icon", "preload", "prefetch", "preconnect", "modulepreload", "manifest":
		return true
	}
	return false
}

// resolve returns the file to which a link leads. Links to other hosts and to mail addresses, for
// example, are outside.
func resolve(from, link string) (file string, outside bool, err error) {
	u, err := url.Parse(link)
	if err != nil {
		return "", false, err
	}
	if u.Scheme != "" || u.Host != "" {
		return "", true, checkOutside(u)
	}
	file = from
	if u.Path != "" {
		file = path.Join(path.Dir(from), u.Path)
		if strings.HasPrefix(u.Path, "/") {
			file = strings.TrimPrefix(path.Clean(u.Path), "/")
		}
	}
	if strings.HasSuffix(u.Path, "/") || file == "." || file == "" {
		file = path.Join(file, "index.html")
	}
	return file, false, nil
}

// hostName matches the names of hosts on the internet. Ports and IP addresses belong into examples, not links.
var hostName = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)+[a-z]{2,}$`)

// checkOutside returns an error if a link to another host is not written correctly.
func checkOutside(u *url.URL) error {
	switch u.Scheme {
	case "mailto", "data":
		return nil
	case "https", "http":
	case "":
		return fmt.Errorf("it has a host but no scheme")
	default:
		return fmt.Errorf("readers cannot open the scheme %s", u.Scheme)
	}
	if !hostName.MatchString(u.Host) {
		return fmt.Errorf("%q is not the name of a host on the internet", u.Host)
	}
	return nil
}
