package kubeapi

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
)

// process is a program that ends with this process.
type process struct {
	log     string
	command *exec.Cmd
	done    chan struct{}
	err     error // how it ended, once done is closed
}

// start runs a program and writes its output to a file. Pdeathsig takes the thread that starts a
// child for its parent, so this thread is kept until the child ends.
func start(dir, program string, args ...string) (*process, error) {
	p := &process{log: filepath.Join(dir, filepath.Base(program)+".log"), done: make(chan struct{})}
	out, err := os.Create(p.log)
	if err != nil {
		return nil, fmt.Errorf("make a log: %w", err)
	}
	p.command = exec.Command(program, args...) //nolint:noctx // it is stopped by stop
	p.command.Dir, p.command.Stdout, p.command.Stderr = dir, out, out
	p.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer func() { _ = out.Close() }()
		err := p.command.Start()
		started <- err
		if err == nil {
			p.err = p.command.Wait()
			close(p.done)
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", program, err)
	}
	return p, nil
}

// keepLog copies the log out of its directory, which the caller deletes after a failure, and says where it is.
func (p *process) keepLog() string {
	text, err := os.ReadFile(p.log)
	var kept *os.File
	if err == nil {
		kept, err = os.CreateTemp("", "provision-*-"+filepath.Base(p.log))
	}
	if err == nil {
		_, err = kept.Write(text)
		err = errors.Join(err, kept.Close())
	}
	if err != nil {
		return fmt.Sprintf("its log could not be saved (%v)", err)
	}
	return "see " + kept.Name()
}

// stop kills the program, because its data is thrown away, and a graceful shutdown would wait for every open watch.
// It is no error if the program never started, or has ended.
func (p *process) stop() error {
	if p == nil {
		return nil
	}
	if err := p.command.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s: %w", p.command.Path, err)
	}
	<-p.done
	return nil
}
