package fleet

import (
	"context"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/clock"
)

// PausePOST keeps the machine in its self-test, on every boot, until resume is called. A test that
// acts during a self-test uses it instead of a long Config.POST, which a busy host outlasts. A kexec waits too.
func (m *Machine) PausePOST() (resume func()) { return m.post.pause() }

// PauseKernel does the same between the start of the kernel and the start of the Talos API.
func (m *Machine) PauseKernel() (resume func()) { return m.kernel.pause() }

// PauseDiskBoot is PauseKernel for the boots from its disk.
func (m *Machine) PauseDiskBoot() (resume func()) { return m.diskBoot.pause() }

// PauseEtcdPull keeps the image of etcd from arriving. Meanwhile the service is Preparing, whether
// it has data, was told to bootstrap, or neither.
func (m *Machine) PauseEtcdPull() (resume func()) { return m.etcdPull.pause() }

// PauseKubeletPull keeps the kubelet of a control plane with Talos 1.15 from starting. The node still accepts a bootstrap.
func (m *Machine) PauseKubeletPull() (resume func()) { return m.kubeletPull.pause() }

// PauseInstaller keeps the installer of an upgrade running, before it has written anything.
func (m *Machine) PauseInstaller() (resume func()) { return m.installer.pause() }

// Installers returns how many installers have begun an upgrade of the machine.
func (m *Machine) Installers() int { return int(m.installers.Load()) }

func (m *Machine) runInstaller(ctx context.Context) error {
	m.installers.Add(1)
	return m.installer.pass(ctx, 0)
}

// PausePOST keeps all machines in their self-tests until resume is called.
func (f *Fleet) PausePOST() (resume func()) {
	machines := f.Machines()
	for _, m := range machines {
		m.post.pause()
	}
	return func() {
		for _, m := range machines {
			m.post.resume()
		}
	}
}

// gate is the end of a stage of a boot. The zero value is open.
type gate struct {
	mu     sync.Mutex
	opened chan struct{} // nil unless the stage is paused
}

func (g *gate) pause() (resume func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
	return g.resume
}

func (g *gate) resume() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// pass waits for the duration of the stage, and then for as long as the stage is paused.
func (g *gate) pass(ctx context.Context, duration time.Duration) error {
	if err := clock.Sleep(ctx, duration); err != nil {
		return err
	}
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened != nil {
		select {
		case <-opened:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
