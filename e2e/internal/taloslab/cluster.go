package taloslab

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// StartTimeout limits each step of starting a cluster, on a busy host.
const StartTimeout = 15 * time.Minute

// Spec describes a cluster that talosctl configures.
type Spec struct {
	// Name is also the folder, in the user's, with the cluster's talosconfig, kubeconfig and machine configs.
	Name                   string
	ControlPlanes, Workers int
	// Containers are nodes as `talosctl cluster create` makes them: without the proxy, a BMC or a VIP,
	// and with hostname and address from outside. Otherwise the nodes are the machines of the lab's rack.
	Containers bool
	// TwoNetworks gives each machine a second address, which etcd advertises. The controller cannot reach it.
	TwoNetworks bool
	// Contract is the version contract of the machine configs. The default is that of the lab's Talos.
	Contract string
	// Patch is a further config patch for all nodes, and ControlPlanePatch one for the control planes.
	Patch, ControlPlanePatch string
	// OwnCNI leaves the CNI's setting to the test's patches. The nodes still have the lab's bridge.
	OwnCNI bool
	// PatchFiles are further patches. Each is for the nodes that its folder names: all, controlplane or worker.
	PatchFiles []patches.File
}

// Cluster is a cluster that has been Ready. It runs OldKubernetes.
type Cluster struct {
	Spec
	// Nodes has the control planes first.
	Nodes []*Node
	// Endpoint is the address of the Kubernetes API: the VIP, or the first container.
	Endpoint netip.Addr
	// Rack is nil for containers.
	Rack *Rack
	// Talosconfig and Kubeconfig are the paths of the administrator's credentials.
	Talosconfig, Kubeconfig string
	// Stop cuts the power of all nodes. The end of the test calls it too.
	Stop func()

	lab *Lab
}

// StartCluster follows Talos' guide: talosctl generates the configs, applies them and bootstraps etcd.
func (l *Lab) StartCluster(spec Spec) *Cluster {
	l.t.Helper()
	spec.Contract = cmp.Or(spec.Contract, l.Contract())
	folder := filepath.Join(lab.Folder, spec.Name)
	c := &Cluster{Spec: spec, lab: l, Talosconfig: folder + "/talosconfig", Kubeconfig: folder + "/kubeconfig"}
	if spec.Containers {
		c.startContainers()
	} else {
		c.startMachines()
	}
	first := c.Nodes[0].Address.String()
	c.retry("talosctl -n " + first + " bootstrap")
	c.retry("talosctl -n " + first + " kubeconfig --merge=false kubeconfig")
	l.AwaitReady(c.Kubeconfig, spec.ControlPlanes, spec.Workers)
	return c
}

// BootImage writes Talos to the empty disk of a machine that is off, and starts it into maintenance mode.
func (c *Cluster) BootImage(m *fleet.Machine) {
	c.lab.check(c.lab.writeImage(m, fleet.VanillaSchematic))
	c.lab.check(m.PowerOn(c.lab.t.Context(), redfishtest.Boot{}))
}

func (c *Cluster) startMachines() {
	c.Rack = c.lab.StartRack(c.ControlPlanes + c.Workers)
	c.Nodes, c.Endpoint = c.Rack.Nodes, netip.MustParseAddr("10.40.0.10")
	c.Stop = c.Rack.stop
	for _, m := range c.Rack.Machines() {
		c.BootImage(m)
	}
	c.generate()
	for i, n := range c.Nodes {
		role, vip := c.role(i), ""
		if role == "controlplane" {
			vip = fmt.Sprintf("vip: {ip: %s}", c.Endpoint)
		}
		addresses, etcd := n.Address.String()+"/24", ""
		if c.TwoNetworks {
			addresses += fmt.Sprintf(", 10.41.0.%d/24", n.Address.As4()[3])
		}
		if c.TwoNetworks && role == "controlplane" {
			etcd = "cluster: {etcd: {advertisedSubnets: [10.41.0.0/24]}}"
		}
		c.lab.WriteFile(c.Name+"/"+n.Name+".patch.yaml", fmt.Sprintf(machinePatch, NIC, addresses, router, vip, etcd, n.Name))
		c.retry(fmt.Sprintf("talosctl apply-config --insecure -n %s -f %s.yaml -p @%s.patch.yaml", n.Address, role, n.Name))
	}
}

const machinePatch = `machine:
  network:
    interfaces:
    - interface: %s
      addresses: [%s]
      routes: [{network: 0.0.0.0/0, gateway: %s}]
      %s
%s
---
apiVersion: v1alpha1
kind: HostnameConfig
auto: "off"
hostname: %s
`

func (c *Cluster) startContainers() {
	l := c.lab
	for i := range c.ControlPlanes + c.Workers {
		name := fmt.Sprintf("%s-%s-%d", c.Name, c.role(i), i+1)
		c.Nodes = append(c.Nodes, l.newNode(name, net.HardwareAddr{2, 0, 10, 40, 0, byte(len(l.nodes) + 1)}))
	}
	c.Endpoint = c.Nodes[0].Address
	c.generate()
	power, cut := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	c.Stop = func() {
		cut()
		running.Wait()
	}
	l.t.Cleanup(c.Stop)
	for i, n := range c.Nodes {
		config, err := os.ReadFile(filepath.Join(lab.Folder, c.Name, c.role(i)+".yaml"))
		l.check(err)
		running.Go(func() {
			for again := true; again && power.Err() == nil; {
				var err error
				if again, err = n.run(power, boot{hostname: n.Name, address: n.Address, config: config}); err != nil {
					l.t.Errorf("running Talos on %s: %v", n.Name, err)
				}
			}
		})
	}
}

func (c *Cluster) role(i int) string {
	if i < c.ControlPlanes {
		return "controlplane"
	}
	return "worker"
}

// generate writes controlplane.yaml, worker.yaml and the talosconfig.
func (c *Cluster) generate() {
	needed := c.lab.Patches(c.Contract)
	if c.OwnCNI {
		needed.CNI = ""
	}
	flags := c.patchFlag("--config-patch", "container", needed.Container) +
		c.patchFlag("--config-patch", "test", c.Patch) +
		c.patchFlag("--config-patch-control-plane", "controlplane", needed.ControlPlane) +
		c.patchFlag("--config-patch-control-plane", "cni", needed.CNI) +
		c.patchFlag("--config-patch-control-plane", "test-controlplane", c.ControlPlanePatch) +
		c.writePatchFiles()
	endpoints := make([]string, 0, c.ControlPlanes)
	for _, n := range c.Nodes[:c.ControlPlanes] {
		endpoints = append(endpoints, n.Address.String())
	}
	c.Type(fmt.Sprintf("talosctl gen config %s https://%s:6443 --talos-version %s --kubernetes-version %s --install-disk %s --install-image %s%s && talosctl config endpoint %s",
		c.Name, c.Endpoint, c.Contract, OldKubernetes, Disk, InstallerImage(c.lab.Talos), flags, strings.Join(endpoints, " ")), StartTimeout)
}

// writePatchFiles writes the spec's files into the cluster's folder, and returns the flags for them.
func (c *Cluster) writePatchFiles() string {
	flagOf := map[string]string{"all": "--config-patch", "controlplane": "--config-patch-control-plane", "worker": "--config-patch-worker"}
	var flags strings.Builder
	for _, file := range c.PatchFiles {
		folder, name, _ := strings.Cut(file.Path, "/")
		flag := c.patchFlag(flagOf[folder], folder+"-"+name, file.Text)
		flags.WriteString(flag)
	}
	return flags.String()
}

// patchFlag writes a patch into the cluster's folder, and returns the flag for it. An empty patch has none.
func (c *Cluster) patchFlag(flag, name, patch string) string {
	if patch == "" {
		return ""
	}
	file := name + ".patch.yaml"
	c.lab.WriteFile(c.Name+"/"+file, patch)
	return " " + flag + " @" + file
}

// Type enters a line in the cluster's folder, with its talosconfig, and returns what the terminal showed.
func (c *Cluster) Type(line string, limit time.Duration) string {
	c.lab.t.Helper()
	return c.lab.Type(fmt.Sprintf("cd %s && export TALOSCONFIG=talosconfig && %s", c.Name, line), limit, func(string) string { return "" })
}

// retry repeats a command until the node is ready for it.
func (c *Cluster) retry(line string) {
	c.lab.t.Helper()
	c.Type("until "+line+"; do sleep 2; done", StartTimeout)
}
