package qemu

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
)

// startTimeout is how long QEMU may take to answer on its control channel.
const startTimeout = 20 * time.Second

// run is one power-on: a QEMU process and its control channel.
type run struct {
	process *Process
	control *os.File
	monitor *monitor
}

// startRun starts QEMU in the namespace and waits for its greeting, which proves that it accepted
// its arguments.
func startRun(ctx context.Context, network *Network, program, errPath string, args []string) (*run, error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer func() { _ = theirs.Close() }()
	stderr, err := os.Create(errPath)
	if err != nil {
		_ = ours.Close()
		return nil, fmt.Errorf("making the error log of QEMU: %w", err)
	}
	defer func() { _ = stderr.Close() }()

	// The process outlives this call. It ends with the machine or with this program.
	cmd := network.Command(context.WithoutCancel(ctx), program, args...)
	cmd.Stdout, cmd.Stderr = stderr, stderr
	cmd.ExtraFiles = []*os.File{theirs} // becomes file descriptor 3
	process, err := startProcess(cmd)
	if err != nil {
		_ = ours.Close()
		return nil, err
	}
	r := &run{process: process, control: ours, monitor: newMonitor(ours)}
	_ = theirs.Close() // otherwise the channel would stay open after the end of QEMU
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := r.monitor.greet(ctx, ours); err != nil {
		_ = r.stop()
		text, _ := os.ReadFile(errPath)
		return nil, fmt.Errorf("QEMU did not start: %w: %s", err, tail(string(text), 5))
	}
	return r, nil
}

// awaitShutdown returns when the machine has stopped. reset means that it wants to restart.
func (r *run) awaitShutdown() (reset bool) {
	reset, err := r.monitor.shutdown()
	if err != nil && !errors.Is(err, io.EOF) {
		<-r.process.Done()
	}
	return reset
}

func (r *run) stop() error {
	err := r.process.Kill()
	_ = r.control.Close()
	return err
}

// socketPair makes the two ends of the control channel.
func socketPair() (ours, theirs *os.File, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("making a control channel for QEMU: %w", err)
	}
	return os.NewFile(uintptr(fds[0]), "qmp"), os.NewFile(uintptr(fds[1]), "qmp-peer"), nil
}
