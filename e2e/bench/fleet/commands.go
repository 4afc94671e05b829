package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The circumstances of a command, as its name begins.
const (
	withoutDaemon = ""
	withDaemon    = "daemon: "
	withSilent    = "silent: "
)

// command is one row of the result.
type command struct {
	circumstance string
	// line has the arguments, or the path of a route. NODE stands for a worker, and SILENT for the silent server.
	line string
	// flags are left out of the name. undo is a line that lets the command be repeated.
	flags, undo string
}

func (c command) name() string  { return c.circumstance + c.line }
func (c command) isRoute() bool { return strings.HasPrefix(c.line, "/") }

const inCluster = "--cluster " + cluster

// listCommands returns all rows in their order.
func listCommands() []command {
	hold := command{line: "hold NODE", flags: inCluster + " --reason benchmark", undo: "release NODE " + inCluster}
	holdWithDaemon := hold
	holdWithDaemon.circumstance = withDaemon

	return slices.Concat(
		rowsOf(withoutDaemon, "", "--help", "version", "completion bash", "__complete hold node-", "inventory list", "inventory validate"),
		rowsOf(withoutDaemon, inCluster, "config render NODE", "config diff NODE", "config diff", "plan NODE", "plan", "cluster health"),
		rowsOf(withoutDaemon, inCluster+" --out -", "cluster kubeconfig"),
		rowsOf(withoutDaemon, inCluster, "status", "describe NODE", "bmc power status NODE", "events", "history"),
		[]command{hold},
		rowsOf(withDaemon, inCluster, "status", "describe NODE", "plan NODE", "plan", "cluster health"),
		rowsOf(withDaemon, "",
			"/api/v1/conditions", "/api/v1/nodes", "/api/v1/statuses", "/api/v1/cluster-health", "/api/v1/nodes/"+cluster+"/NODE",
			"/api/v1/holds", "/api/v1/machines", "/api/v1/inventory", "/api/v1/inventory/nodes", "/api/v1/collisions", "/api/v1/jobs",
			"/api/v1/runs", "/api/v1/history", "/api/v1/upgrades", "/api/v1/comparisons", "/api/v1/suspensions", "/metrics",
			"/", "/nodes", "/clusters/"+cluster, "/nodes/"+cluster+"/NODE", "/inventory", "/runs", "/collisions"),
		[]command{holdWithDaemon},
		rowsOf(withSilent, inCluster,
			"status", "describe SILENT", "config diff", "bmc power status SILENT", "plan NODE", "plan", "cluster health"),
	)
}

func rowsOf(circumstance, flags string, lines ...string) []command {
	rows := make([]command, 0, len(lines))
	for _, line := range lines {
		rows = append(rows, command{circumstance: circumstance, line: line, flags: flags})
	}

	return rows
}

// benchCommands measures each command with each program, on one fleet of each size.
func benchCommands(ctx context.Context, o options, dir string) error {
	commands := slices.DeleteFunc(listCommands(), func(c command) bool { return !o.commands.MatchString(c.name()) })
	if len(commands) == 0 {
		return fmt.Errorf("-commands %s matches no name, such as `plan NODE` or `daemon: status`", o.commands)
	}
	if slices.Min(o.sizes) < controlPlanes+2 {
		return fmt.Errorf("-nodes: the commands need at least %d machines", controlPlanes+2)
	}

	programs, err := listPrograms(ctx, o, dir)
	if err != nil {
		return err
	}

	var all results

	for _, nodes := range o.sizes {
		rows, err := measureCommands(ctx, o, filepath.Join(dir, strconv.Itoa(nodes)), nodes, programs, commands)
		if err != nil {
			return fmt.Errorf("the commands on %d nodes: %w", nodes, errors.Join(context.Cause(ctx), err))
		}

		all = append(all, rows...)
	}

	if o.json {
		return json.NewEncoder(os.Stdout).Encode(commandReport{Load: load(), Rows: all, Targets: all.listTargets()})
	}

	_, err = os.Stdout.WriteString(all.format())

	return err
}

// listPrograms returns the program to measure, and then the baseline if there is one.
func listPrograms(ctx context.Context, o options, dir string) (programs []string, err error) {
	programs = []string{o.program}

	switch info, errFile := os.Stat(o.baseline); {
	case o.baseline == "none":
	case errFile == nil && info.Mode().IsRegular():
		programs = append(programs, o.baseline)
	default:
		baseline, err := buildCommit(ctx, o.baseline, filepath.Join(dir, "baseline"))
		if err != nil {
			return nil, err
		}

		programs = append(programs, baseline)
	}

	for i := 0; i < len(programs) && err == nil; i++ { // each runs in a folder of its own
		programs[i], err = filepath.Abs(programs[i])
	}

	return programs, err
}

// buildCommit builds the program of a commit of this repository.
func buildCommit(ctx context.Context, commit, dir string) (string, error) {
	fmt.Fprintf(os.Stderr, "building %s\n", commit)

	const export = `mkdir "$1" && git -C "$(git rev-parse --show-toplevel)" archive -o "$1.tar" "$0" && tar -xf "$1.tar" -C "$1"`
	if out, err := exec.CommandContext(ctx, "sh", "-c", export, commit, dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("export the commit %s, which a shallow clone may lack: %w\n%s", commit, err, out)
	}

	return build(ctx, dir, dir)
}
