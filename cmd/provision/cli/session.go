package cli

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
)

// session has what a command reads before it does anything: the flags, provision.yaml, and the inventory
// if the command works on nodes.
type session struct {
	*app
	asJSON   bool
	log      *slog.Logger
	config   settings.File
	tree     *inventory.Tree
	selected []inventory.Node
	// judged is the inventory that withInventory has chosen.
	judged  inventoryRead
	telling sync.Mutex // held while an event is printed; they come from several goroutines
	// liftsSuspensions is true for resume, which does so after the job that it continues.
	liftsSuspensions bool
}

// open reads the configuration and the flags that every session has.
func (a *app) open() (*session, error) {
	s := &session{app: a, asJSON: a.printsData()}
	var err error
	if s.log, err = a.logger(); err != nil {
		return nil, err
	}
	if s.config, err = a.loadConfig(); err != nil {
		return s, err
	}
	for _, file := range s.config.SecretFiles() {
		a.warnOfMode(file)
	}
	a.keepReadOutOfGit(context.Background(), s.config.SecretFiles())
	return s, nil
}

// openForCluster is like open, for a command that works on one cluster.
func (a *app) openForCluster(ctx context.Context) (*session, error) {
	s, err := a.open()
	if err == nil {
		err = a.needCluster(ctx)
	}
	return s, err
}

// readNodes reads the inventory, and selects the nodes that match a hostlist and the other flags for
// selection. An empty hostlist matches all.
func (s *session) readNodes(hostlist string) (err error) {
	if s.tree, err = s.loadInventory(s.config); err != nil {
		return err
	}
	s.selected, err = s.chosenFrom(s.tree, hostlist)
	return err
}

// choose reads the inventory, selects the nodes of a run, and checks their machine configs.
func (s *session) choose() error {
	if err := s.readNodes(s.flags.nodes); err != nil {
		return err
	}
	if s.flags.noExec {
		if findings := allowlist.Programs(s.config.Inventory, s.tree.Nodes); len(findings) > 0 {
			s.printFindings(findings)
			return usageError("the inventory needs programs: nothing was done")
		}
	}
	if err := s.checkConfigs(); err != nil {
		return err
	}
	_, err := s.chosenFrom(s.tree, s.flags.reinstall) // a mistyped name is found before any port is opened
	return err
}

// checkConfigs checks the machine configs of the selected nodes, before the command contacts any
// machine.
func (s *session) checkConfigs() error {
	if s.flags.until == string(api.UntilMaintenance) {
		return nil
	}
	findings, err := s.checkMachineConfigs(s.config, toInstall(s.selected))
	if err != nil {
		return err
	}
	if s.printFindings(findings); findings.HasErrors() {
		return usageError("the machine configs have errors: nothing was done")
	}
	return nil
}

// toInstall returns the nodes that are marked install: true.
func toInstall(nodes []inventory.Node) []inventory.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n inventory.Node) bool { return !n.Install })
}

// reading returns what a command needs that only reads: whether its output is JSON, and the configuration.
func (a *app) reading() (asJSON bool, c settings.File, err error) {
	c, err = a.loadConfig()
	return a.printsData(), c, err
}

// loadConfig reads provision.yaml. Flags have priority over it.
func (a *app) loadConfig() (settings.File, error) {
	f := a.flags
	c, err := settings.Load(a.configFile(), settings.Overrides{Inventory: f.inventory, State: f.state, Server: f.server, TokenFile: f.tokenFile})
	if err != nil {
		return c, err
	}
	a.copyEditedSecrets(c.Inventory)
	if a.rule.followsDaemon() {
		if own := a.findOwnInventory(&c); own != "" {
			c.Inventory = own
		} else {
			a.useDaemonCommit(&c)
		}
	}
	if a.rule.works("server") {
		a.routeToNamedDaemon(&c)
	}
	a.loaded.CompareAndSwap(nil, &c)
	return c, nil
}

// configFile returns the path of provision.yaml, or "" if there is none.
func (a *app) configFile() string { return cmp.Or(a.flags.config, settings.Find()) }
