package session

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"time"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// Need says what the daemon must be able to do if a command has to start it.
type Need struct {
	Duty daemon.Duty
	// Read reads the inventory and selects nodes. It is nil if the state is enough.
	Read func() error
	// Kubeconfig is the value of --kubeconfig.
	Kubeconfig string
	// InUse is the exit status if another process uses the state. 0 means ExitFailed.
	InUse int
	// StateOptional lets a clone that is not connected to its daemon go on with a warning.
	StateOptional bool
	// Detached lets other commands write to the state meanwhile. The daemon then has no events, and sees no later change.
	Detached bool
	// stateCopy is a file that replaces the configured state.
	stateCopy string
	// Rewrites is a file that the command changes, and that may therefore differ from the daemon's.
	Rewrites string
}

// OptionalState is the need of a command that only adds details from the state.
var OptionalState = Need{Duty: daemon.Reads, StateOptional: true}

// withOwnDaemon calls command with a daemon that lasts until it returns. Everything that can fail
// without touching a machine is tried first.
func (s *Session) withOwnDaemon(ctx context.Context, n Need, command func(context.Context, Daemon) error) (err error) {
	warnOfStaleCloneWithoutDaemon(s.App, &s.Config)
	if n.Read != nil {
		if err := n.Read(); err != nil {
			return err
		}
	}
	if err := s.checkLeasedAddresses(n.Duty); err != nil {
		return err
	}
	state, err := s.OpenState(ctx, n)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	own, err := s.newOwnDaemon(state, n)
	if err != nil {
		return err
	}
	return WebStatus(own.Attend(ctx, n.Duty, func(ctx context.Context) error {
		if n.Duty.ChangesMachines() {
			defer InBackground(ctx, func(ctx context.Context) { s.serveGuests(ctx, own) })()
		}
		return s.explainManaged(command(ctx, Daemon{DaemonAPI: own}))
	}))
}

// OpenState opens the state. Only a duty that writes creates it.
func (s *Session) OpenState(ctx context.Context, n Need) (*store.Store, error) {
	if err := system.CanBoot(); err != nil && n.Duty == daemon.Boots { // before advice about rights, which would not help
		return nil, UsageError("%v", err)
	}
	options := s.Config.StoreOptions(s.Log)
	options.ReadOnly = !n.Duty.Writes()
	if n.Duty.Writes() {
		system.CreateOwned(LocalFolder(&s.Config), 0o700)
		defer RestoreOwners(s.App)
	}
	state, err := store.Connect(ctx, cmp.Or(n.stateCopy, s.Config.StateLocation()), options)
	switch {
	case errors.Is(err, store.ErrNoState):
		return store.None(), nil
	case errors.Is(err, store.ErrInUse):
		return nil, ExitWith(cmp.Or(n.InUse, ExitFailed), inUse(err))
	case errors.Is(err, fs.ErrPermission):
		return nil, causedError{&StatusError{ExitFailed, err.Error()}, err}
	case err == nil && n.Detached && !s.Config.SharesState(): // a reader of etcd blocks nobody
		state, err = state.Detach()
	}
	return state, WebStatus(err)
}

// inUse returns the message for a state that another process uses.
func inUse(err error) string {
	return err.Error() + "; if it is `provision serve`, stop the daemon until this command has finished"
}

func (s *Session) newOwnDaemon(state *store.Store, n Need) (*daemon.Own, error) {
	h, err := s.ownHost(state, n)
	if err != nil {
		return nil, err
	}
	o, err := s.DaemonOptions(h)
	if err != nil {
		return nil, err
	}
	own, err := daemon.NewOwn(o, UserName())
	if err != nil {
		return nil, err
	}
	own.Apply(source.Generation{ID: "read by a command", Tree: s.Tree, Folder: s.Config.Inventory, Loaded: time.Now()})
	return own, nil
}

// ownHost returns only the options that a duty needs, so that a mistake in the others does not keep
// anybody from seeing or holding nodes.
func (s *Session) ownHost(state *store.Store, n Need) (host.Options, error) {
	if !n.Duty.ReachesMachines() {
		return host.Options{Store: state}, nil
	}
	o, err := s.HostOptions(state)
	o.Upgrades.Kubeconfig = n.Kubeconfig
	if n.Duty == daemon.Plans {
		o.Planned = s.Selected
	}
	if n.Duty == daemon.Boots && err == nil {
		o.Cache, err = s.AssetCache(s.Selected, nil)
	}
	return o, err
}

// serveGuests lets other commands watch, hold and stop the work of this one, until ctx ends. If the
// socket cannot be opened, the work continues without it: the name of a folder can be too long for a
// socket.
func (s *Session) serveGuests(ctx context.Context, own *daemon.Own) {
	server, err := web.New(own.Guests(ctx, s.Flags.Cluster), web.Options{Socket: s.Config.Socket(), Version: BuildVersion(), Log: s.Log})
	if err == nil {
		err = server.Listen(ctx)
	}
	if err == nil {
		RestoreOwners(s.App)
		err = server.Run(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.Log.Warn("`provision status` cannot see this job", "error", err)
	}
}

// Hold shows which nodes are on hold, if there is a board.
func (s *Screen) Hold(holds []store.Hold) {
	held := make(map[string]string, len(holds))
	for _, h := range holds {
		held[h.Cluster+"/"+h.Node] = h.Text(h.Cluster, h.Node)
	}
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.Board != nil {
		s.Board.Hold(held)
	}
}

// UserName returns the name of the user who runs this program, so that others know whom to ask.
func UserName() string {
	u, err := user.Current()
	if err != nil {
		return "somebody"
	}
	return system.CallerName(os.Getuid(), u.Username, system.SudoCaller())
}
