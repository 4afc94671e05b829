// Command vuln prints the known vulnerabilities that a Go module calls. It runs govulncheck, and fails if a
// vulnerability is called.
//
// It asks the public database, because that is the newest. If the database does not answer, it reads the copy that this
// module requires and the Go proxy serves.
//
//	go run -C tools/vuln . -dir "$PWD" ./...
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"

	"golang.org/x/vuln/scan"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "vuln:", err)
		os.Exit(1) //nolint:gocritic // stop has nothing left to do
	}
}

// run scans the packages that the arguments name.
func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("vuln", flag.ContinueOnError)
	dir := flags.String("dir", ".", "folder of the module to look at")
	release := flags.Bool("release", false, "also fail on vulnerabilities of the standard library, which depend on the Go that builds the release")
	if err := flags.Parse(args); err != nil {
		return err
	}
	database, err := database(ctx)
	if err != nil {
		return err
	}
	return check(ctx, out, target{*dir, database, flags.Args()}, judgement{release: *release})
}

// target is what govulncheck scans, and with which database.
type target struct {
	dir      string
	database string
	patterns []string
}

// check builds the call graph, which takes minutes, only if an imported package has a vulnerability that could fail the check.
func check(ctx context.Context, out io.Writer, what target, by judgement) error {
	found, err := govulncheck(ctx, what, "package")
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(found.packages)), by.isFatal) {
		return reportImports(out, found)
	}
	found, err = govulncheck(ctx, what, "symbol")
	if err != nil {
		return err
	}
	return report(out, found, by)
}

// govulncheck scans a module's packages at one of govulncheck's scan levels.
func govulncheck(ctx context.Context, what target, level string) (findings, error) {
	version, err := goVersion(ctx, what.dir)
	if err != nil {
		return findings{}, err
	}
	var out, errOut bytes.Buffer
	command := scan.Command(ctx, append([]string{"-C", what.dir, "-db", what.database, "-scan", level, "-format", "json"}, what.patterns...)...)
	command.Stdout, command.Stderr = &out, &errOut
	command.Env = append(os.Environ(), "GOVERSION="+version)
	if err := errors.Join(command.Start(), command.Wait()); err != nil {
		return findings{}, fmt.Errorf("scan %s: %w\n%s", what.dir, err, errOut.String())
	}
	return parseFindings(&out)
}

// goVersion returns the version of Go that builds a module. Its go.mod may require another version than that of this
// module, and therefore another standard library.
func goVersion(ctx context.Context, dir string) (string, error) {
	command := exec.CommandContext(ctx, "go", "env", "GOVERSION")
	command.Dir = dir
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("ask which Go builds %s: %w", dir, err)
	}
	return strings.TrimSpace(string(out)), nil
}
