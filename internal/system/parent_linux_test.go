package system_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/talos-provision/provision/internal/system"
)

// The test starts itself as the daemon. Its program keeps a pipe open, whose end shows that the program is gone.
func TestAProgramEndsWithTheProcessThatStartedIt(t *testing.T) {
	if os.Getenv("AS_DAEMON") != "" {
		hook := system.Command(t.Context(), []string{"sh", "-c", "echo runs; read -r _; echo outlives"})
		hook.Stdin, hook.Stdout = os.Stdin, os.Stdout
		t.Fatal(hook.Run())
	}
	daemon := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
	daemon.Env = append(os.Environ(), "AS_DAEMON=1")
	in, errIn := daemon.StdinPipe()
	out, pipe, errOut := os.Pipe()
	if daemon.Stdout = pipe; errIn != nil || errOut != nil || daemon.Start() != nil {
		t.Fatal("cannot start the daemon", errIn, errOut)
	}
	_ = pipe.Close()
	lines := bufio.NewReader(out)
	if line, err := lines.ReadString('\n'); line != "runs\n" {
		t.Fatalf("the program wrote %q, %v", line, err)
	}
	_ = daemon.Process.Kill()
	_, _ = daemon.Process.Wait()
	_ = in.Close() // a program that still runs now writes its last line
	if rest, err := io.ReadAll(lines); len(rest) > 0 || err != nil {
		t.Errorf("the program wrote %q, %v", rest, err)
	}
}
