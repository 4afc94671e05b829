package cli_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// The modes are those of Kubernetes' pkg/volume/volume_linux.go and pkg/volume/emptydir. fsGroup does not apply to a hostPath.
func TestTheDaemonStartsOnAVolumeThatRootOwns(t *testing.T) {
	t.Parallel()
	for name, mode := range map[string]fs.FileMode{"claim": fs.ModeSetgid | 0o775, "emptyDir": fs.ModeSetgid | 0o777, "hostPath": 0o777} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pod, root := personAndSudo(t)
			for _, volume := range []string{"state", "cache"} {
				folder := filepath.Join(folderOf(pod.f), volume)
				err := errors.Join(os.MkdirAll(folder, 0o700), os.Chown(folder, 0, int(pod.uid)), os.Chmod(folder, mode))
				if err != nil {
					t.Fatal(err)
				}
			}
			pod.serveUntilReady()
			pod.run("status").says(t, exitDone)
			// Another user cannot tell the daemon from somebody who has replaced its socket.
			root.run("healthz").says(t, exitFailed, "uid 4711")
		})
	}
}

// serveUntilReady starts a daemon, which the end of the test kills.
func (a account) serveUntilReady() {
	a.t.Helper()
	daemon := a.command("serve")
	daemon.Stderr = a.t.Output()
	if err := daemon.Start(); err != nil {
		a.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(a.t.Context(), 2*time.Minute)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = daemon.Wait() // the end of the test kills it
		cancel()
	}()
	a.t.Cleanup(func() { <-ended })
	for a.run("healthz --ready").status != exitDone {
		if clock.Sleep(ctx, 100*time.Millisecond) != nil {
			a.t.Fatal("the daemon did not become ready")
		}
	}
}
