package system

import (
	"context"
	"os/exec"
	"syscall"
	"time"
)

// Command is a program with its arguments, without a shell. When ctx ends, it ends, and with it
// whatever it has started. There must be a first argument.
func Command(ctx context.Context, argv []string) *exec.Cmd {
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	// A group of its own, so that what the program started ends with it.
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	endWithParent(command.SysProcAttr)
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	// A process that it leaves behind may keep its output open. Wait then returns exec.ErrWaitDelay.
	command.WaitDelay = 3 * time.Second
	return command
}
