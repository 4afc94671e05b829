package system

import "syscall"

// endWithParent ends the program if this process is killed. The next process repeats the step, so the
// program must not go on unwatched.
func endWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }
