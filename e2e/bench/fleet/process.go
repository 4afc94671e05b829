package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// sample is how often the memory of the process is read. The kernel keeps the peak, so only an
// increase right before the end is missed.
const sample = 10 * time.Millisecond

// process is the running controller.
type process struct {
	cmd     *exec.Cmd
	out     io.Reader
	problem bytes.Buffer
	began   time.Time
	perf    *exec.Cmd // nil without a profile

	told    map[string][]telling // its events by node, oldest first
	events  int
	planned time.Duration
	planCPU time.Duration
	wall    time.Duration
	cpu     time.Duration
	peak    int64
}

// telling is an event and the time when it was read.
type telling struct {
	store.Event
	heard time.Time
}

func start(ctx context.Context, o options, nodes int, args ...string) (*process, error) {
	p := &process{cmd: exec.CommandContext(ctx, o.program, args...), told: map[string][]telling{}, began: time.Now()}
	p.cmd.Cancel = func() error { return p.cmd.Process.Signal(syscall.SIGTERM) }
	p.cmd.WaitDelay = 30 * time.Second
	p.cmd.Stderr = &p.problem
	var err error
	if p.out, err = p.cmd.StdoutPipe(); err != nil {
		return nil, fmt.Errorf("start the controller: %w", err)
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the controller: %w", err)
	}
	if o.perf == "" {
		return p, nil
	}
	p.perf = exec.CommandContext(ctx, "perf", "record", "-q", "-F", "199", "-g", "-p", strconv.Itoa(p.cmd.Process.Pid), //nolint:gosec // of numbers and our own flag
		"-o", filepath.Join(o.perf, fmt.Sprintf("fleet-%d.perf", nodes)))
	if err := p.perf.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("profile the controller: %w", err), p.cmd.Process.Kill(), p.cmd.Wait())
	}
	return p, nil
}

// finish reads events until the process ends, and then records its costs.
func (p *process) finish(ctx context.Context) error {
	peak := watchMemory(p.cmd.Process.Pid)
	heard := p.listen()
	err := p.cmd.Wait()
	p.wall = time.Since(p.began)
	p.peak = peak()
	if p.perf != nil {
		_ = p.perf.Wait() // ends with the process
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil || heard != nil:
		return fmt.Errorf("%w: %s", errors.Join(err, heard), p.problem.Bytes())
	}
	p.cpu = p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
	return nil
}

// listen reads the events.
func (p *process) listen() error {
	lines := bufio.NewScanner(p.out)
	for lines.Scan() {
		t := telling{heard: time.Now()}
		if err := json.Unmarshal(lines.Bytes(), &t.Event); err != nil {
			_, _ = io.Copy(io.Discard, p.out)
			return fmt.Errorf("the controller says %q: %w", lines.Text(), err)
		}
		if p.events == 0 {
			p.planned, p.planCPU = t.heard.Sub(p.began), cpuTime(p.cmd.Process.Pid)
		}
		p.events++
		p.told[t.Node] = append(p.told[t.Node], t)
	}
	return lines.Err()
}

// watchMemory returns a function that ends the watch, and gives the peak. The usage that the kernel reports for a child
// would include the memory of this process.
func watchMemory(pid int) (end func() int64) {
	ended, result := make(chan struct{}), make(chan int64)
	go func() {
		ticks := time.NewTicker(sample)
		defer ticks.Stop()
		for peak := int64(0); ; {
			select {
			case <-ended:
				result <- peak
				return
			case <-ticks.C:
				peak = max(peak, peakMemory(pid))
			}
		}
	}()
	return func() int64 {
		close(ended)
		return <-result
	}
}

// seen returns the final states of the nodes, for the oracle.
func (p *process) seen() map[string]fleet.Seen {
	seen := make(map[string]fleet.Seen, len(p.told))
	for node, all := range p.told {
		last := all[len(all)-1]
		seen[cluster+"/"+node] = fleet.Seen{State: last.State, Cause: last.Cause}
	}
	return seen
}

// peakMemory returns the maximum resident memory of a process in bytes, or 0 if it has ended.
func peakMemory(pid int) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	fields := strings.Fields(rest)
	if len(fields) == 0 {
		return 0
	}
	kilobytes, _ := strconv.ParseInt(fields[0], 10, 64)
	return kilobytes << 10
}

// cpuTime returns the processor time of a process so far, or 0 if it has ended. /proc is too coarse for one request.
func cpuTime(pid int) time.Duration {
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid makes it on Linux
	var spent unix.Timespec
	if err := unix.ClockGettime(clock, &spent); err != nil {
		return 0
	}
	return time.Duration(spent.Nano())
}

func load() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	return strings.Join(strings.Fields(string(text))[:3], " ")
}
