package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
)

// errBroken means that check has already printed the violations.
var errBroken = errors.New("the controller violated invariants: see the list above")

// check compares the status that a controller reports with the truth about the emulated fleet, and
// prints the violations.
func check(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("fleetsim check", flag.ContinueOnError)
	flags.SetOutput(out)
	truth := flags.String("truth", "", "`file or URL` of the ground truth: the --oracle file, or the URL that fleetsim prints; capture the status first")
	status := flags.String("status", "-", "`file` with the output of \"provision status -o json\", - for standard input")
	plan := flags.String("plan", "", "`nodes` of the run, as cluster/name,... (default every node with install: true)")
	since := flags.String("since", "", "`time` when the last controller was started, as 2026-01-02T15:04:05Z; older BMC sessions may be open, because a killed controller left them")
	reinstalled := flags.String("reinstall", "", "`nodes` that a run reinstalled with --reinstall, as cluster/name,...; no run may touch any other node that has had a machine config")
	safety := flags.Bool("safety", false, "check only the invariants that also hold while a run is in progress")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *truth == "" {
		return errors.New("check: pass the ground truth with --truth FILE or --truth URL")
	}
	seen, err := readStatus(*status, in)
	if err != nil {
		return err
	}
	oracle, err := readTruth(ctx, *truth)
	if err != nil {
		return err
	}
	if *since != "" {
		if oracle.Since, err = time.Parse(time.RFC3339, *since); err != nil {
			return fmt.Errorf("check --since: %w", err)
		}
	}
	if *reinstalled != "" {
		oracle.Reinstalled = strings.Split(*reinstalled, ",")
	}
	var planned []string
	if *plan != "" {
		planned = strings.Split(*plan, ",")
	}
	rules := fleet.Oracle.Check
	if *safety {
		rules = fleet.Oracle.Safety
	}
	violations := rules(oracle, seen, planned)
	for _, v := range violations {
		if _, err := fmt.Fprintln(out, v); err != nil {
			return err
		}
	}
	if len(violations) > 0 {
		return errBroken
	}
	_, err = fmt.Fprintf(out, "%d machines, no violations\n", len(oracle.Machines))
	return err
}

func readStatus(name string, in io.Reader) (map[string]fleet.Seen, error) {
	if name == "-" {
		return fleet.ReadStatus(in)
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	defer func() { _ = file.Close() }()
	return fleet.ReadStatus(file)
}

// readTruth reads the truth from a file, or from the URL of a running fleet.
func readTruth(ctx context.Context, from string) (oracle fleet.Oracle, err error) {
	source, err := openTruth(ctx, from)
	if err != nil {
		return oracle, fmt.Errorf("check: read the ground truth: %w", err)
	}
	defer func() { _ = source.Close() }()
	if err := json.NewDecoder(source).Decode(&oracle); err != nil {
		return oracle, fmt.Errorf("check: read the ground truth from %s, which must be an --oracle file or the URL of a running fleetsim: %w", from, err)
	}
	return oracle, nil
}

func openTruth(ctx context.Context, from string) (io.ReadCloser, error) {
	if !strings.HasPrefix(from, "http://") {
		return os.Open(from)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from, http.NoBody)
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: time.Minute}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("%s returned %s", from, response.Status), response.Body.Close())
	}
	return response.Body, nil
}

// writeTruth writes the truth to a file. If the name is empty, it does nothing.
func writeTruth(name string, oracle fleet.Oracle) error {
	if name == "" {
		return nil
	}
	text, err := json.MarshalIndent(oracle, "", "  ")
	if err != nil {
		return fmt.Errorf("write the ground truth: %w", err)
	}
	if err := os.WriteFile(name, append(text, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the ground truth: %w", err)
	}
	return nil
}
