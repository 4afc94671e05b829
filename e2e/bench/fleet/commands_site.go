package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/generated"
)

const controlPlanes = 3

var patches = map[string]string{
	// With discovery, each emulated node would keep a resource for every other one.
	"discovery.yaml":  "cluster: {discovery: {enabled: false}}\n",
	"names.yaml.tmpl": "machine: {certSANs: ['{{ .name }}.example.com']}\n",
	"sysctls.yaml":    "machine: {sysctls: {vm.max_map_count: '262144'}}\n",
}

// site is one program with a running fleet. Its folder has its own settings and state, because two versions cannot share those.
type site struct {
	fleet           *fleet.Fleet
	program, folder string
	// daemon is nil unless one runs.
	daemon *daemon
}

// measureCommands starts a fleet that is installed and Ready, and returns a row for each command.
func measureCommands(
	ctx context.Context, o options, dir string, nodes int, programs []string, commands []command,
) (all results, err error) {
	fmt.Fprintf(os.Stderr, "starting %d nodes\n", nodes)

	f, err := fleet.Start(ctx, fleet.Config{
		Dir: dir, Network: o.network, Seed: 1, PerChassis: 1, TalosVersion: generated.TalosVersion, Installed: true, Kubernetes: true,
		Clusters: []fleet.Cluster{{Name: cluster, ControlPlanes: controlPlanes, Workers: nodes - controlPlanes}},
		Supply:   generated.Supply(cluster, patches),
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	if err := f.AwaitReady(ctx); err != nil {
		return nil, err
	}

	all = make(results, len(commands))
	for i, c := range commands {
		all[i] = row{Name: c.name(), Nodes: nodes}
	}

	for i, program := range programs {
		s := &site{fleet: f, program: program, folder: filepath.Join(dir, "program-"+strconv.Itoa(i))}

		costs, err := s.measureAll(ctx, o, commands)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", program, err)
		}

		for j, c := range commands {
			if measured := costs[c.name()]; i == 0 {
				all[j].cost = measured
			} else {
				all[j].Baseline = &measured
			}
		}

		o.perf = "" // the baseline gets no profile
	}

	return all, nil
}

// measureAll returns the costs by the names of the commands.
func (s *site) measureAll(ctx context.Context, o options, commands []command) (map[string]cost, error) {
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}

	costs := map[string]cost{}

	for _, circumstance := range []string{withoutDaemon, withDaemon, withSilent} {
		due := slices.DeleteFunc(slices.Clone(commands), func(c command) bool { return c.circumstance != circumstance })
		if len(due) == 0 {
			continue
		}

		leave, err := s.enter(ctx, circumstance)
		if err != nil {
			return nil, err
		}

		for i := 0; i < len(due) && err == nil; i++ {
			costs[due[i].name()], err = s.measure(ctx, o, due[i])
		}

		if err := errors.Join(err, leave()); err != nil {
			return nil, err
		}
	}

	return costs, nil
}

// prepare writes the settings, and lets an installation that finds nothing to do fill the state.
func (s *site) prepare(ctx context.Context) error {
	settings, err := os.ReadFile(s.fleet.ConfigFile())
	if err != nil {
		return err
	}

	// Without further probes, the daemon's time is that of the requests.
	fleetState := filepath.Join(filepath.Dir(s.fleet.ConfigFile()), "state")
	text := strings.Replace(string(settings), fleetState, filepath.Join(s.folder, "state"), 1)
	text += "serve:\n  probeInterval: 1h\nadmin:\n  listen: none\n"

	err = errors.Join(os.Mkdir(s.folder, 0o700), os.WriteFile(filepath.Join(s.folder, "provision.yaml"), []byte(text), 0o600))
	if err == nil {
		_, err = s.run(ctx, "install --yes "+inCluster)
	}

	return err
}

// enter brings about a circumstance, and returns what ends it.
func (s *site) enter(ctx context.Context, circumstance string) (leave func() error, err error) {
	switch circumstance {
	case withDaemon:
		return s.startDaemon(ctx)
	case withSilent:
		return s.silence(ctx)
	}

	return func() error { return nil }, nil
}

// silence makes the last machine drop the packets for its Talos API, and its BMC hang.
func (s *site) silence(ctx context.Context) (restore func() error, err error) {
	m := s.silentMachine()
	if err := m.Cut(ctx, fleet.CutTalos); err != nil {
		return nil, err
	}

	hole, err := dropPackets(ctx, netip.AddrPortFrom(m.IP, constants.ApidPort))
	if err != nil {
		return nil, err
	}

	m.BMC().Inject(redfishtest.Fault{Action: redfishtest.Delay(time.Hour)})

	return func() error {
		m.BMC().ClearFaults()

		return errors.Join(hole.Close(), m.Cut(ctx, fleet.CutNothing))
	}, nil
}

func (s *site) silentMachine() *fleet.Machine { return s.fleet.Machines()[len(s.fleet.Machines())-1] }

// fill puts the names of nodes into a line.
func (s *site) fill(line string) string {
	machines := s.fleet.Machines()
	worker := slices.IndexFunc(machines, func(m *fleet.Machine) bool { return m.Role == fleet.RoleWorker })

	return strings.NewReplacer("NODE", machines[worker].Name, "SILENT", s.silentMachine().Name).Replace(line)
}

func (s *site) countConnections() (sum int) {
	for _, m := range s.fleet.Machines() {
		accepted := m.Connections()
		sum += accepted.Talos + accepted.BMC
	}

	return sum
}

// A quick command is repeated for this long in each round, or this often, because one run of it says little.
const (
	repeatFor   = time.Second
	mostRepeats = 20
)

// measure returns the medians of several runs.
func (s *site) measure(ctx context.Context, o options, c command) (cost, error) {
	var runs []cost

	for range o.rounds {
		for i, began := 0, time.Now(); i < mostRepeats && time.Since(began) < repeatFor; i++ {
			one, err := s.measureOnce(ctx, c)
			if err != nil {
				return cost{}, fmt.Errorf("%s: %w", c.name(), err)
			}

			runs = append(runs, one)
		}
	}

	usual := medianCost(runs)
	fmt.Fprintf(os.Stderr, "%s, %s: %.3f s of CPU\n", filepath.Base(s.folder), c.name(), usual.CPU.Seconds())

	if o.perf == "" || c.isRoute() || c.undo != "" {
		return usual, nil
	}

	return usual, s.profile(ctx, o.perf, c)
}

func (s *site) measureOnce(ctx context.Context, c command) (one cost, err error) {
	connections, daemonCPU := s.countConnections(), s.daemon.cpu()

	if c.isRoute() {
		one, err = s.daemon.get(ctx, s.fill(c.line))
	} else {
		one, err = s.run(ctx, c.line+" "+c.flags)
	}

	one.Connections = s.countConnections() - connections
	one.CPU += s.daemon.cpu() - daemonCPU

	if err != nil || c.undo == "" {
		return one, err
	}

	if _, err := s.run(ctx, c.undo); err != nil {
		return one, err
	}

	return one, s.daemon.awaitRest(ctx) // a hold makes it compare the cluster
}

// command runs in the site's folder, and gets nothing of the user's settings and keys.
func (s *site) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = s.folder, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.folder}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second

	return cmd
}

// run measures one process. An exit status is part of the result, because a silent server causes one.
func (s *site) run(ctx context.Context, line string) (cost, error) {
	var (
		out      firstWrite
		problems bytes.Buffer
	)

	cmd := s.command(ctx, s.program, strings.Fields(s.fill(line))...)
	cmd.Stdout, cmd.Stderr = &out, &problems

	began := time.Now()
	if err := cmd.Start(); err != nil {
		return cost{}, err
	}

	peak := watchMemory(cmd.Process.Pid)
	failure := cmd.Wait()
	ended := time.Now()

	one := cost{
		CPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), PeakRSS: peak(),
		Wall: ended.Sub(began), FirstOutput: cmp.Or(out.at, ended).Sub(began),
	}
	if failure != nil {
		one.Failure = failure.Error()
		fmt.Fprintf(os.Stderr, "%s: %v\n%.1000s\n", line, failure, problems.Bytes())
	}

	return one, context.Cause(ctx)
}

// firstWrite discards what it gets, and keeps when that began.
type firstWrite struct{ at time.Time }

// Write implements io.Writer.
func (w *firstWrite) Write(data []byte) (int, error) {
	if w.at.IsZero() {
		w.at = time.Now()
	}

	return len(data), nil
}

// profile runs a command once more, so that perf adds nothing to its figures.
func (s *site) profile(ctx context.Context, folder string, c command) error {
	name := strings.NewReplacer(": ", "-", " ", "-").Replace(c.name())

	file, err := filepath.Abs(filepath.Join(folder, fmt.Sprintf("%d-%s.perf", len(s.fleet.Machines()), name)))
	if err != nil {
		return err
	}

	record := []string{"record", "-q", "-F", "499", "-g", "-o", file, "--", s.program}
	cmd := s.command(ctx, "perf", slices.Concat(record, strings.Fields(s.fill(c.line+" "+c.flags)))...)

	var problems bytes.Buffer
	cmd.Stderr = &problems

	failure := cmd.Run() // it ends with the status of the command
	if _, err := os.Stat(file); err != nil {
		return fmt.Errorf("profile %s: %w\n%s", c.name(), errors.Join(err, failure), problems.Bytes())
	}

	return nil
}
