package session

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// Session has what a command reads before it does anything: the flags, provision.yaml, and the inventory
// if the command works on nodes.
type Session struct {
	*App
	AsJSON   bool
	Log      *slog.Logger
	Config   settings.File
	Tree     *inventory.Tree
	Selected []inventory.Node
	// Judged is the inventory that WithInventory has chosen.
	Judged  InventoryRead
	telling sync.Mutex // held while an event is printed; they come from several goroutines
	// LiftsSuspensions is true for resume, which does so after the job that it continues.
	LiftsSuspensions bool
}

// Open reads the configuration and the flags that every session has.
func (a *App) Open() (*Session, error) {
	s := &Session{App: a, AsJSON: a.PrintsData()}
	var err error
	if s.Log, err = a.Logger(); err != nil {
		return nil, err
	}
	if s.Config, err = a.LoadConfig(); err != nil {
		return s, err
	}
	for _, file := range s.Config.SecretFiles() {
		a.WarnOfMode(file)
	}
	keepReadOutOfGit(context.Background(), a, s.Config.SecretFiles())
	return s, nil
}

// OpenForCluster is like open, for a command that works on one cluster.
func (a *App) OpenForCluster(ctx context.Context) (*Session, error) {
	s, err := a.Open()
	if err == nil {
		err = a.NeedCluster(ctx)
	}
	return s, err
}

// ReadNodes reads the inventory, and selects the nodes that match a hostlist and the other flags for
// selection. An empty hostlist matches all.
func (s *Session) ReadNodes(hostlist string) (err error) {
	if s.Tree, err = s.LoadInventory(s.Config); err != nil {
		return err
	}
	s.Selected, err = s.ChosenFrom(s.Tree, hostlist)
	return err
}

// ToInstall returns the nodes that are marked install: true.
func ToInstall(nodes []inventory.Node) []inventory.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n inventory.Node) bool { return !n.Install })
}

// Reading returns what a command needs that only reads: whether its output is JSON, and the configuration.
func (a *App) Reading() (asJSON bool, c settings.File, err error) {
	c, err = a.LoadConfig()
	return a.PrintsData(), c, err
}

// LoadConfig reads provision.yaml. Flags have priority over it.
func (a *App) LoadConfig() (settings.File, error) {
	f := a.Flags
	c, err := settings.Load(a.ConfigFile(), settings.Overrides{Inventory: f.Inventory, State: f.State, Server: f.Server, TokenFile: f.TokenFile})
	if err != nil {
		return c, err
	}
	copyEditedSecrets(a, c.Inventory)
	if a.Rule.followsDaemon() {
		if own := findOwnInventory(a, &c); own != "" {
			c.Inventory = own
		} else {
			useDaemonCommit(a, &c)
		}
	}
	if a.Rule.works("server") {
		routeToNamedDaemon(a, &c)
	}
	a.Loaded.CompareAndSwap(nil, &c)
	return c, nil
}

// ConfigFile returns the path of provision.yaml, or "" if there is none.
func (a *App) ConfigFile() string { return cmp.Or(a.Flags.Config, settings.Find()) }

// OpenCluster reads the inventory, and the talosconfig that it names for the cluster.
func (a *App) OpenCluster(ctx context.Context) (*health.Cluster, error) {
	return a.openCluster(ctx, func(nodes []inventory.Node) []inventory.Node { return nodes })
}

// OpenControlPlanes is OpenCluster without the workers whose configs are generated, so that those are not rendered.
func (a *App) OpenControlPlanes(ctx context.Context) (*health.Cluster, error) {
	return a.openCluster(ctx, func(nodes []inventory.Node) []inventory.Node {
		isWorker := func(n inventory.Node) bool { return n.GeneratesConfig() && n.MachineType() == "worker" }
		if others := slices.DeleteFunc(slices.Clone(nodes), isWorker); len(others) > 0 {
			return others
		}
		return nodes
	})
}

func (a *App) openCluster(ctx context.Context, narrow func([]inventory.Node) []inventory.Node) (*health.Cluster, error) {
	if err := a.NeedCluster(ctx); err != nil {
		return nil, err
	}
	c, err := a.LoadConfig()
	if err != nil {
		return nil, err
	}
	tree, err := a.LoadInventory(c)
	if err != nil {
		return nil, err
	}
	nodes, err := a.Chosen(tree)
	if err != nil {
		return nil, err
	}
	r, err := health.Open(a.Flags.Cluster, narrow(nodes), ConfigsOf(&c))
	if err != nil {
		return nil, err // like every error without a status, it ends the command as one of configuration
	}
	r.SetPeers(tree.Nodes)
	return r, nil
}

// ProposeInit returns the remedy for a host without settings, or "" if init is none.
func ProposeInit(a *App) string {
	if a.ConfigFile() != "" || system.CanBoot() != nil {
		return ""
	}
	return fmt.Sprintf("there is no %s: run `%s`, which keeps an existing inventory, or pass --config", settings.DefaultFile, a.Flags.Propose("init"))
}

// BlameMissingSettings puts that remedy before an error of the boot services, which only names the first thing that they lack.
func BlameMissingSettings(a *App, err error) error {
	remedy := ProposeInit(a)
	if err == nil || remedy == "" {
		return err
	}
	return fmt.Errorf("%s\nwith the default settings: %w", remedy, err)
}
