// Command sbom writes the bill of materials of an image, as CycloneDX JSON. It lists the Go modules in a program, and
// the packages that dpkg has installed. The same input gives the same bytes. The public cyclonedx-gomod lists no
// Debian packages, and syft writes different bytes at each run.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

func main() {
	if err := run(os.Args[1:], os.Stderr); err != nil {
		fmt.Fprintf(os.Stderr, "sbom: %v\n", err)
		os.Exit(2)
	}
}

// options has the flags.
type options struct {
	binary, version string
	beside          string
	epoch           int64 // seconds since 1970
	dpkg, osRelease string
	sources         []string
	out             string
}

func run(args []string, errOut io.Writer) error {
	var o options
	f := flag.NewFlagSet("sbom", flag.ContinueOnError)
	f.SetOutput(errOut)
	f.StringVar(&o.binary, "binary", "", "a program that Go built")
	f.StringVar(&o.version, "version", "", "its version")
	f.StringVar(&o.beside, "beside", "", "another program that Go built")
	f.Int64Var(&o.epoch, "epoch", 0, "when it was made, in seconds since 1970")
	f.StringVar(&o.dpkg, "dpkg", "", "dpkg's status file, where there is one")
	f.StringVar(&o.osRelease, "os-release", "", "os-release of the same system")
	f.Func("source", "something built from source: NAME@COMMIT=URL", func(s string) error {
		o.sources = append(o.sources, s)
		return nil
	})
	f.StringVar(&o.out, "out", "", "file to write")
	if err := f.Parse(args); err != nil {
		return fmt.Errorf("read the arguments: %w", err)
	}
	if o.binary == "" || o.out == "" {
		return errors.New("-binary or -out is missing: name the program and the file to write")
	}
	raw, err := o.document()
	if err != nil {
		return err
	}
	if err := os.WriteFile(o.out, raw, 0o644); err != nil {
		return fmt.Errorf("write the SBOM: %w", err)
	}
	return nil
}

// document returns the bill of materials.
func (o *options) document() ([]byte, error) {
	program, components, err := modules(o.binary, o.version)
	if err != nil {
		return nil, err
	}
	if o.beside != "" {
		other, linked, err := modules(o.beside, "")
		if err != nil {
			return nil, err
		}
		components = append(components, linked...)
		if other.Name != program.Name { // the emulator is of the program's own module
			components = append(components, other)
		}
	}
	for _, s := range o.sources {
		c, err := fromSource(s)
		if err != nil {
			return nil, err
		}
		components = append(components, c)
	}
	if o.dpkg != "" {
		packages, err := o.packages()
		if err != nil {
			return nil, err
		}
		components = append(components, packages...)
	}
	slices.SortFunc(components, func(a, b component) int { return strings.Compare(a.Ref, b.Ref) })
	components = slices.CompactFunc(components, func(a, b component) bool { return a.Ref == b.Ref }) // both programs may link a module
	return encode(program, components, time.Unix(o.epoch, 0).UTC())
}

// packages returns the installed Debian packages.
func (o *options) packages() ([]component, error) {
	status, err := os.ReadFile(o.dpkg)
	if err != nil {
		return nil, fmt.Errorf("read dpkg's status: %w", err)
	}
	distribution := ""
	if o.osRelease != "" {
		release, err := os.ReadFile(o.osRelease)
		if err != nil {
			return nil, fmt.Errorf("read os-release: %w", err)
		}
		distribution = codename(string(release))
	}
	return debian(string(status), distribution), nil
}
