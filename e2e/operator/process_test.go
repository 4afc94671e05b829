package operator_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/talos-provision/provision/e2e/internal/undertest"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// process is a line that the operator has pasted into a shell in their clone.
type process struct {
	w      *world
	line   string
	cmd    *exec.Cmd
	output string // the path of a file
	ended  chan struct{}
}

// start answers yes to every question of the command.
func (w *world) start(line string) *process {
	output, err := os.CreateTemp(w.home, "output")
	if err != nil {
		w.t.Fatal(err)
	}

	terminal, person := undertest.OpenAgreeingTerminal(w.t)

	cmd := exec.CommandContext(context.WithoutCancel(w.t.Context()), "sh", "-c", line)
	cmd.Dir = w.repo.dir
	cmd.Stdin = terminal
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Env = []string{
		"PATH=" + w.home + ":" + os.Getenv("PATH"), "HOME=" + w.home, "GODEBUG=tlsmlkem=0", "GOGC=400", "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=operator", "GIT_AUTHOR_EMAIL=operator@example.com",
		"GIT_COMMITTER_NAME=operator", "GIT_COMMITTER_EMAIL=operator@example.com",
	}

	if err := errors.Join(cmd.Start(), output.Close(), terminal.Close()); err != nil {
		w.t.Fatal(err)
	}

	p := &process{w: w, line: line, cmd: cmd, output: output.Name(), ended: make(chan struct{})}
	go func() {
		defer close(p.ended)

		_ = cmd.Wait() // its status is in ProcessState
		_ = person.Close()
	}()
	w.t.Cleanup(p.kill)

	return p
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

func (p *process) hasSucceeded() bool { return p.cmd.ProcessState.Success() }

func (p *process) readOutput() string { return clitest.ReadFile(p.w.t, p.output) }

func (p *process) kill() {
	if !p.hasEnded() {
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // it may have ended just now
		<-p.ended
	}
}

// ask runs a command that changes nothing.
func (w *world) ask(line string) *process {
	p := w.start(line)
	w.await(line, p.hasEnded)

	return p
}

// run runs a command that changes something, to its end.
func (w *world) run(line string) {
	p := w.begin(line)
	w.await(line, p.hasEnded)
	w.conclude(p)
}

const resumeCommand = "provision resume --cluster prod"

// begin starts a command that changes something.
func (w *world) begin(line string) *process {
	line = w.acceptLosses(line)

	showsPlan := line == resumeCommand && w.story.hasDaemon && !w.pause.holdsJob()
	if showsPlan {
		w.settle()
	}

	w.disturb()
	if showsPlan {
		w.judge.openResumption(w.readPlan())
	}

	w.note("$ %s", line)

	return w.start(line)
}

// conclude remembers what a command has done, and pushes the files that it has written.
func (w *world) conclude(p *process) {
	output := p.readOutput()
	w.note("%s: %s\n%s", p.line, p.cmd.ProcessState, indent(output))
	w.history.add(p.line, p.hasSucceeded(), output)

	words := strings.Fields(p.line)
	for _, m := range w.fleet.Machines() {
		isChanged := p.hasSucceeded() && namesNode(p.line, m.Name)
		if isChanged && words[1] == "hold" {
			w.isHeld[m.Name] = true
		}
		if isChanged && words[1] == "release" {
			delete(w.isHeld, m.Name)
		}
	}

	if givesUp(p.line) {
		w.forgotten++
	}

	if w.repo.isDirty() {
		w.push()
	}
	w.awaitCommit()
}

func indent(text string) string {
	return "         | " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n         | ")
}

// startDaemon does nothing in a story without one.
func (w *world) startDaemon() {
	if !w.story.hasDaemon {
		return
	}

	if w.api == nil {
		api, err := client.New(client.Endpoint{Socket: w.repo.path("state/run.sock")})
		if err != nil {
			w.t.Fatal(err)
		}

		w.api = api
		w.t.Cleanup(api.Close)
	}

	w.daemon = w.start("exec provision serve --log-level info")
	w.awaitReadyDaemon()
}

func (w *world) awaitReadyDaemon() {
	w.await("the daemon to lead", func() bool {
		health, err := w.api.Ready(w.t.Context())

		return err == nil && health.OK
	})
}

// killPrograms kills the daemon and the running commands, as a power cut of their host does.
func (w *world) killPrograms() {
	w.disturb()

	if w.daemon != nil {
		w.daemon.kill()
		w.note("the daemon is killed; its log:\n%s", indent(w.daemon.readOutput()))
		w.daemon = nil
	}

	for _, t := range w.tasks {
		if t.running != nil {
			t.running.kill()
		}
	}
}
