package main

import (
	"net/url"
	"regexp"
	"slices"
)

// entrances are the pages to which no other page has to link.
var entrances = []string{"index.html", "404.html"}

// check returns everything that is wrong with the site.
func (s *site) check() (found []problem) {
	for name, p := range s.pages {
		for _, text := range p.problems {
			found = append(found, problemf(name, "%s", text))
		}
		found = append(found, checkLinks(name, p)...)
		found = append(found, s.checkFetched(name, p.fetched)...)
	}
	for name, text := range s.styles {
		found = append(found, s.checkStyle(name, text)...)
	}
	return append(found, s.orphans()...)
}

// checkLinks returns the links that readers cannot use, whatever they lead to.
func checkLinks(name string, p *page) (found []problem) {
	for _, link := range p.links {
		if _, _, err := resolve(name, link); err != nil {
			found = append(found, problemf(name, "link %s: %v", link, err))
		}
	}
	return found
}

// checkFetched returns the files that a browser would not find, or would get from another host.
func (s *site) checkFetched(name string, targets []string) (found []problem) {
	for _, target := range targets {
		file, outside, err := resolve(name, target)
		u, parseErr := url.Parse(target)
		switch {
		case parseErr == nil && u.Scheme == "data":
		case err != nil, outside:
			found = append(found, problemf(name, "it loads %s from another host: put the file beside the page", target))
		case !s.files[file]:
			found = append(found, problemf(name, "it needs %s, but there is no %s", target, file))
		}
	}
	return found
}

// fetchedByStyle matches the files that a style sheet loads.
var fetchedByStyle = regexp.MustCompile(`(?:url\(\s*|@import\s+)["']?([^"')\s;]+)`)

func (s *site) checkStyle(name, text string) []problem {
	matches := fetchedByStyle.FindAllStringSubmatch(text, -1)
	targets := make([]string, 0, len(matches))
	for _, match := range matches {
		targets = append(targets, match[1])
	}
	return s.checkFetched(name, targets)
}

// orphans returns the pages that readers cannot reach from the first page.
func (s *site) orphans() (found []problem) {
	reached := map[string]bool{}
	next := slices.Clone(entrances)
	for len(next) > 0 {
		name := next[0]
		next = next[1:]
		if reached[name] || s.pages[name] == nil {
			continue
		}
		reached[name] = true
		for _, link := range s.pages[name].links {
			if file, outside, err := resolve(name, link); err == nil && !outside {
				next = append(next, file)
			}
		}
	}
	for name := range s.pages {
		if !reached[name] {
			found = append(found, problemf(name, "no page leads here: add it to nav in mkdocs.yml, or link to it"))
		}
	}
	return found
}
