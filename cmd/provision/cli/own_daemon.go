package cli

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// need says what the daemon must be able to do if a command has to start it.
type need struct {
	duty daemon.Duty
	// read reads the inventory and selects nodes. It is nil if the state is enough.
	read func() error
	// kubeconfig is the value of --kubeconfig.
	kubeconfig string
	// inUse is the exit status if another process uses the state. 0 means exitFailed.
	inUse int
	// stateOptional lets a clone that is not connected to its daemon go on with a warning.
	stateOptional bool
	// stateCopy is a file that replaces the configured state.
	stateCopy string
	// rewrites is a file that the command changes, and that may therefore differ from the daemon's.
	rewrites string
}

// optionalState is the need of a command that only adds details from the state.
var optionalState = need{duty: daemon.Reads, stateOptional: true}

// unlessDry returns the duty of a command that has --dry-run.
func (s *session) unlessDry(duty daemon.Duty) daemon.Duty {
	if s.flags.dryRun {
		return daemon.Plans
	}
	return duty
}

// withOwnDaemon calls command with a daemon that lasts until it returns. Everything that can fail
// without touching a machine is tried first.
func (s *session) withOwnDaemon(ctx context.Context, n need, command func(context.Context, daemonClient) error) (err error) {
	s.warnOfStaleCloneWithoutDaemon(&s.config)
	if n.read != nil {
		if err := n.read(); err != nil {
			return err
		}
	}
	if err := s.checkLeasedAddresses(n.duty); err != nil {
		return err
	}
	state, err := s.openState(ctx, n)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	own, err := s.newOwnDaemon(state, n)
	if err != nil {
		return err
	}
	return webStatus(own.Attend(ctx, n.duty, func(ctx context.Context) error {
		if n.duty.ChangesMachines() {
			defer inBackground(ctx, func(ctx context.Context) { s.serveGuests(ctx, own) })()
		}
		return s.explainManaged(command(ctx, daemonClient{daemonAPI: own}))
	}))
}

// openState opens the state. Only a duty that writes creates it.
func (s *session) openState(ctx context.Context, n need) (*store.Store, error) {
	if err := system.CanBoot(); err != nil && n.duty == daemon.Boots { // before advice about rights, which would not help
		return nil, usageError("%v", err)
	}
	options := s.config.StoreOptions(s.log)
	options.ReadOnly = !n.duty.Writes()
	if n.duty.Writes() {
		system.CreateOwned(localFolder(&s.config), 0o700)
		defer s.restoreOwners()
	}
	state, err := store.Connect(ctx, cmp.Or(n.stateCopy, s.config.StateLocation()), options)
	switch {
	case errors.Is(err, store.ErrNoState):
		return store.None(), nil
	case errors.Is(err, store.ErrInUse):
		return nil, &statusError{cmp.Or(n.inUse, exitFailed), inUse(err)}
	case errors.Is(err, fs.ErrPermission):
		return nil, causedError{&statusError{exitFailed, err.Error()}, err}
	}
	return state, webStatus(err)
}

// inUse returns the message for a state that another process uses.
func inUse(err error) string {
	return err.Error() + "; if it is `provision serve`, stop the daemon until this command has finished"
}

func (s *session) newOwnDaemon(state *store.Store, n need) (*daemon.Own, error) {
	h, err := s.ownHost(state, n)
	if err != nil {
		return nil, err
	}
	o, err := s.daemonOptions(h)
	if err != nil {
		return nil, err
	}
	own, err := daemon.NewOwn(o, userName())
	if err != nil {
		return nil, err
	}
	own.Apply(source.Generation{ID: "read by a command", Tree: s.tree, Folder: s.config.Inventory, Loaded: time.Now()})
	return own, nil
}

// ownHost returns only the options that a duty needs, so that a mistake in the others does not keep
// anybody from seeing or holding nodes.
func (s *session) ownHost(state *store.Store, n need) (host.Options, error) {
	if !n.duty.ReachesMachines() {
		return host.Options{Store: state}, nil
	}
	o, err := s.hostOptions(state)
	o.Upgrades.Kubeconfig = n.kubeconfig
	if n.duty == daemon.Plans {
		o.Planned = s.selected
	}
	if n.duty == daemon.Boots && err == nil {
		o.Cache, err = s.assetCache(s.selected, nil)
	}
	return o, err
}

// serveGuests lets other commands watch, hold and stop the work of this one, until ctx ends. If the
// socket cannot be opened, the work continues without it: the name of a folder can be too long for a
// socket.
func (s *session) serveGuests(ctx context.Context, own *daemon.Own) {
	server, err := web.New(own.Guests(s.flags.cluster), web.Options{Socket: s.config.Socket(), Version: buildVersion(), Log: s.log})
	if err == nil {
		err = server.Listen(ctx)
	}
	if err == nil {
		s.restoreOwners()
		err = server.Run(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.log.Warn("`provision status` cannot see this job", "error", err)
	}
}
