package install_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/store"
)

const (
	keepSnapshots  = 2
	maxRuns        = 200
	backupInterval = 10 * time.Minute
)

// site runs the real daemon, or one real command after the other, on an inventory, a state and backups in a folder.
type site struct {
	t     *testing.T
	world *install.EtcdWorld
	dir   string
	key   *age.X25519Identity
	// serves means that a daemon does the work. It starts when it is next needed.
	serves     bool
	generation source.Generation
	commits    int
	runs       atomic.Int64
	// process is nil while none runs.
	process *process
}

// process is a daemon or a command.
type process struct {
	*daemon.Daemon
	state  *store.Store
	cancel context.CancelFunc
	ended  chan struct{}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) path(names ...string) string { return filepath.Join(s.dir, filepath.Join(names...)) }

func (s *site) write(path, text string) {
	s.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)))
}

// newCA returns a certificate, and its section of a machine config.
func (s *site) newCA(name string) (certificate []byte, section string) {
	public, private, err := ed25519.GenerateKey(nil)
	s.must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().AddDate(10, 0, 0), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	s.must(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	s.must(err)
	certificate, key = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "ED25519 PRIVATE KEY", Bytes: key})
	return certificate, fmt.Sprintf("{crt: %s, key: %s}", base64.StdEncoding.EncodeToString(certificate), base64.StdEncoding.EncodeToString(key))
}

// addCluster makes the machines of a cluster and its directory. All clusters have the same node names.
func (s *site) addCluster(label, name string, size int, seed uint64) {
	_, talosCA := s.newCA("talos")
	certificate, kubernetesCA := s.newCA("kubernetes")
	nodes := s.world.AddCluster(label, size, certificate, seed)
	for _, n := range nodes {
		s.write(s.path("nodes", name, n.Name+".yaml"), fmt.Sprintf("ip: %s\nbmc: {address: %s}\nmachineConfig: _configs/%s.yaml\n", n.IP, n.BMC.Address, n.Name))
		s.write(s.path("nodes", name, "_configs", n.Name+".yaml"), fmt.Sprintf(`version: v1alpha1
machine: {type: controlplane, ca: %s, network: {hostname: %s}, install: {disk: /dev/vda, image: installer}}
cluster: {id: %s, secret: %[3]s, ca: %s, controlPlane: {endpoint: "https://%s:6443"}}
`, talosCA, n.Name, label, kubernetesCA, nodes[0].IP))
	}
	s.write(s.path("nodes", name, "_configs", "cni.yaml"), "{apiVersion: v1, kind: ConfigMap, metadata: {name: cni}}")
	s.setInstall(name, true)
}

func (s *site) setInstall(name string, install bool) {
	s.write(s.path("nodes", name, "_defaults.yaml"), fmt.Sprintf(`install: %t
talosVersion: v1.13.9
schematicID: %s
kernelArgs: talos.platform=metal slab_nomerge pti=on
netmask: 255.255.0.0
gateway: 10.0.0.1
interface: eth0
bmc: {username: admin, passwordEnv: BMC_PASSWORD}
labels: {role: controlplane}
bootstrap: [{name: cni, manifests: _configs/cni.yaml}]
`, install, strings.Repeat("a", 64)))
}

// commit loads the inventory, and lets a running daemon finish what it does about it.
func (s *site) commit() {
	tree, findings, err := inventory.Load(s.path("nodes"))
	if s.must(err); findings.HasErrors() {
		s.t.Fatal(findings)
	}
	s.commits++
	s.generation = source.Generation{ID: fmt.Sprint(s.commits), Folder: s.path("nodes"), Tree: tree, Loaded: time.Now()}
	if s.process != nil {
		s.process.Apply(s.generation)
		s.settle(s.t.Context(), s.process.Daemon)
	}
}

// start runs a new process.
func (s *site) start(duty daemon.Duty) {
	open := store.Open
	if !duty.Writes() {
		open = store.OpenReadOnly
	}
	state, err := open(s.path("state.db"))
	if errors.Is(err, store.ErrNoState) {
		state, err = store.None(), nil
	}
	s.must(err)
	ctx, cancel := context.WithCancel(s.t.Context())
	p := &process{state: state, cancel: cancel, ended: make(chan struct{})}
	options := daemon.Options{Store: state, Host: siteHost{site: s, state: state}, Settings: daemon.Settings{AutoInstall: s.serves, Budgets: budgets()}}
	run := func() error { return p.Run(ctx, fixedSource{s.generation}) }
	if s.serves {
		p.Daemon, err = daemon.New(options)
		s.must(err)
	} else {
		own, err := daemon.NewOwn(options, "ada")
		s.must(err)
		own.Apply(s.generation)
		p.Daemon, run = own.Daemon, func() error {
			return own.Attend(ctx, duty, func(ctx context.Context) error { <-ctx.Done(); return nil })
		}
	}
	s.process = p
	go func() {
		defer close(p.ended)
		if err := run(); ctx.Err() == nil {
			s.t.Errorf("the process has ended: %v", err)
		}
	}()
	s.settle(ctx, p.Daemon)
}

// kill ends the process like kill -9: it reaches neither a machine nor the state any more.
func (s *site) kill() {
	if p := s.process; p != nil {
		s.world.Kill()
		s.must(p.state.Close())
		p.cancel()
		<-p.ended
		s.process = nil
	}
}

// command gives a request to the daemon, or to a process of its own with the duty of that command.
func (s *site) command(duty daemon.Duty, request func(context.Context, *daemon.Daemon)) {
	if !s.serves {
		s.start(duty)
		defer s.kill()
	} else if s.process == nil {
		s.start(daemon.Boots)
	}
	request(s.t.Context(), s.process.Daemon)
}

// settle waits until no job is active, or ctx ends.
func (s *site) settle(ctx context.Context, d *daemon.Daemon) {
	for began := time.Now(); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-time.After(3 * time.Second): // the daemon looks for work every two
		}
		synctest.Wait()
		jobs, err := d.Jobs(s.t.Context(), "")
		if s.must(err); !slices.ContainsFunc(jobs, func(j api.Job) bool { return j.Active }) {
			return
		}
		if time.Since(began) > time.Hour {
			s.t.Fatalf("a job does not end: %+v", jobs)
		}
	}
}

func budgets() install.Budgets {
	return install.Budgets{Attempts: 1, MinRebootInterval: time.Second, BootTimeout: 3 * time.Minute, InstallTimeout: 3 * time.Minute, ReadyTimeout: 2 * time.Minute}
}

// siteHost has the world's clients where package host has those that need a network.
type siteHost struct {
	daemon.Host // is nil, because no history probes a node, plans a commit, verifies a file or wipes data disks
	*site
	state *store.Store
}

func (h siteHost) Inventory(g source.Generation) install.Inventory {
	i := host.New(host.Options{Store: h.state, Upgrades: host.Upgrades{Backup: h.BackupConfig()}, Log: slog.New(slog.DiscardHandler)}).Inventory(g)
	i.Access, i.Guards = h.world.Access(), nil
	return i
}

func (h siteHost) Controller(i install.Inventory, onEvent func(store.Event)) (*install.Controller, error) {
	return h.world.Controller(i, h.state, budgets(), onEvent)
}

func (h siteHost) BackupConfig() backup.Config {
	return backup.Config{Recipients: []string{h.key.Recipient().String()}, Folder: h.path("backups"), Keep: keepSnapshots, Interval: backupInterval}
}

func (h siteHost) options(name string, g source.Generation) cluster.Options {
	o := optionsOf(install.ClusterJob{State: h.state, Clients: h.world.Clients(g.Folder)}, h.path("absent"))
	o.Request.Cluster, o.Inventory, o.Tree, o.Backup = name, g.Folder, g.Tree, h.BackupConfig()
	return o
}

func (h siteHost) Backups(ctx context.Context, name string, g source.Generation) (*cluster.Backups, error) {
	return cluster.NewBackups(ctx, h.options(name, g))
}

func (h siteHost) Restore(ctx context.Context, r api.RestoreRequest, by string, g source.Generation, _ func(store.Event)) (*cluster.Restore, error) {
	return cluster.NewRestore(ctx, h.options(r.Cluster, g), r, by)
}

func (siteHost) Upgrade(context.Context, api.UpgradeRequest, source.Generation, *install.Controller, func(store.Event)) (daemon.Upgrade, error) {
	return nil, errors.ErrUnsupported
}

func (siteHost) Removal(context.Context, api.RemovalRequest, string, source.Generation, func(store.Event)) (daemon.Removal, error) {
	return nil, errors.ErrUnsupported
}

func (siteHost) Fingerprint(source.Generation, inventory.Node) (string, error) {
	return "", errors.ErrUnsupported
}

func (siteHost) AskedValues(source.Generation, inventory.Node, []string) ([]string, error) {
	return nil, errors.ErrUnsupported
}

func (siteHost) ControllerLeases(context.Context, string, source.Generation) (controllers.API, error) {
	return nil, errors.ErrUnsupported
}

// Prepare ends a daemon's busy loop of runs, in which the virtual clock would stand still for ever.
func (h siteHost) Prepare(ctx context.Context, plan install.Plan) error {
	if h.runs.Add(1) == maxRuns {
		h.t.Errorf("the daemon keeps starting a run of %s with %d nodes", plan.Cluster, len(plan.Nodes))
		<-ctx.Done()
	}
	return ctx.Err()
}

func (siteHost) Services(*install.Controller, source.Generation) (daemon.Services, error) {
	return noServices{}, nil
}

// noServices do nothing, because the machines of a world ask the controller directly.
type noServices struct{}

func (noServices) Listen(context.Context) error   { return nil }
func (noServices) Run(context.Context) error      { return nil }
func (noServices) Close()                         {}
func (noServices) Follow(source.Generation) error { return nil }

// fixedSource has the first generation of a daemon. A site announces its later commits itself.
type fixedSource struct{ first source.Generation }

func (s fixedSource) Load(context.Context) (source.Generation, error) { return s.first, nil }
func (fixedSource) Run(context.Context) error                         { return nil }
func (fixedSource) Status() source.Status                             { return source.Status{} }
func (fixedSource) Reload()                                           {}
func (fixedSource) Name() string                                      { return "the model" }

func (fixedSource) Inspect(context.Context, string, func(source.Proposal) error) error {
	return source.ErrNoProposal
}
