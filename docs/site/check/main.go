// Command check reads the site that mkdocs has built, and prints what a link checker does not find: pages without a link
// to them, images without an alternative text, links to addresses of examples, and everything that a browser would load
// from another host. `make docs` lets lychee check where links lead.
//
//	check SITE
//
// Exit status: 0 nothing is wrong; 1 something is wrong; 2 the files cannot be read.
package main

import (
	"fmt"
	"os"
	"slices"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: check SITE")
		os.Exit(2)
	}
	s, err := load(os.DirFS(os.Args[1]))
	if err != nil {
		fmt.Fprintf(os.Stderr, "check: read the site in %s: %v\n", os.Args[1], err)
		os.Exit(2)
	}
	problems := s.check()
	slices.SortFunc(problems, problem.compare)
	for _, p := range problems {
		fmt.Fprintln(os.Stderr, p)
	}
	fmt.Fprintf(os.Stderr, "%d pages; problems: %d\n", len(s.pages), len(problems))
	if len(problems) > 0 {
		os.Exit(1)
	}
}
