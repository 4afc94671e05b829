package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
)

// readyFile appears in the folder of a fleet that runs, and scripts wait for it. It has the URL of the ground truth.
const readyFile = "ready"

// writeReady renames the file into place, so that nobody finds it empty.
func writeReady(dir, truthURL string) error {
	path := filepath.Join(dir, readyFile)
	if err := os.WriteFile(path+".new", []byte(truthURL+"\n"), 0o644); err != nil {
		return err
	}

	return os.Rename(path+".new", path)
}

// hardwareRequest is the command line of `fleetsim hardware`.
type hardwareRequest struct {
	dir   string
	event fleet.HardwareEvent
	// nodes is empty for the whole site.
	nodes []string
}

// causeHardwareEvent lets an event happen to some machines of a fleet that another process runs.
func causeHardwareEvent(ctx context.Context, args []string, out io.Writer) error {
	request, err := parseHardwareRequest(args, out)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}

	if err == nil {
		err = request.send(ctx)
	}

	if err != nil {
		return fmt.Errorf("hardware: %w", err)
	}

	subject := "every machine"
	if len(request.nodes) > 0 {
		subject = strings.Join(request.nodes, ", ")
	}

	_, err = fmt.Fprintf(out, "%s: %s\n", subject, request.event.Summary)

	return err
}

func parseHardwareRequest(args []string, out io.Writer) (request hardwareRequest, err error) {
	flags := flag.NewFlagSet("fleetsim hardware", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.Usage = func() { printHardwareUsage(flags) }
	flags.StringVar(&request.dir, "dir", defaultDir, "directory of the running fleet")
	all := flags.Bool("all", false, "every machine of the site, in place of nodes")

	words, err := parseInterspersed(flags, args)
	if err != nil {
		return request, err
	}

	if len(words) == 0 {
		return request, errors.New("no event is named: `fleetsim hardware --help` lists them")
	}

	events := fleet.HardwareEvents()
	i := slices.IndexFunc(events, func(e fleet.HardwareEvent) bool { return e.Name == words[0] })
	if i < 0 {
		return request, fmt.Errorf("there is no event %q: `fleetsim hardware --help` lists them", words[0])
	}

	request.event = events[i]

	for _, hostlist := range words[1:] {
		names, err := inventory.ParseHostlist(hostlist)
		if err != nil {
			return request, err
		}

		request.nodes = append(request.nodes, names...)
	}

	namesNodes := len(request.nodes) > 0
	if namesNodes == *all {
		return request, errors.New("an event needs either nodes or --all")
	}

	return request, nil
}

// parseInterspersed returns the arguments between the flags, at the first of which package flag would stop.
func parseInterspersed(flags *flag.FlagSet, args []string) (words []string, err error) {
	for {
		if err := flags.Parse(args); err != nil || flags.NArg() == 0 {
			return words, err
		}

		words = append(words, flags.Arg(0))
		args = flags.Args()[1:]
	}
}

func printHardwareUsage(flags *flag.FlagSet) {
	var text strings.Builder
	text.WriteString("Usage: fleetsim hardware EVENT {NODE... | --all}\n\nEvents:\n")

	for _, event := range fleet.HardwareEvents() {
		fmt.Fprintf(&text, "  %-18s%s\n", event.Name, event.Summary)
	}

	_, _ = fmt.Fprintf(flags.Output(), "%s\nFlags:\n", &text) // like the lines of PrintDefaults
	flags.PrintDefaults()
}

func (r hardwareRequest) send(ctx context.Context) error {
	truthURL, err := os.ReadFile(filepath.Join(r.dir, readyFile))
	if err != nil {
		return fmt.Errorf("no fleet runs in %s, so start one or name its directory with --dir: %w", r.dir, err)
	}

	target, err := url.Parse(strings.TrimSpace(string(truthURL)))
	if err != nil {
		return err
	}

	target.Path = "/hardware/" + r.event.Name
	target.RawQuery = url.Values{"node": r.nodes}.Encode()

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), http.NoBody)
	if err != nil {
		return err
	}

	client := http.Client{Timeout: time.Minute}
	response, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("the fleet of %s does not respond: %w", r.dir, err)
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode == http.StatusOK {
		return nil
	}

	reason, err := io.ReadAll(io.LimitReader(response.Body, maxReason))

	return errors.Join(errors.New(strings.TrimSpace(string(reason))), err)
}

// maxReason limits how much of a refusal is read, in bytes.
const maxReason = 4096
