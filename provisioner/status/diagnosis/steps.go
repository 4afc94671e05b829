package diagnosis

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
)

// ReleaseNodes returns the step that ends some holds.
func ReleaseNodes(cluster string, nodes []string) advice.Step {
	return advice.Release.Of(cluster, nodes...).Run().Noting("wait until the work on the machine is done")
}

// OfferDeadRemoval returns that alternative for some nodes which a job has given up, if it would be accepted.
func OfferDeadRemoval(f Facts, names []string) []advice.Step {
	nodes := slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool { return !slices.Contains(names, n.Name) })

	return examine(f).offerDeadRemoval(nodes)
}

// OfferReinstall returns that alternative for a control plane whose etcd fails, if the other members can spare it.
func OfferReinstall(f Facts, name string) []advice.Step {
	e := examine(f)
	nodes := slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool { return n.Name != name })

	return offer(nodes, e.acceptsReinstall, "has a corrupt etcd database", func(n Node) advice.Step { return e.reinstall([]Node{n}) })
}

// AwaitHealth returns the step for whatever ends by itself.
func AwaitHealth(cluster string) advice.Step {
	return advice.Health.Of(cluster).With("--timeout", "10m").Run().As(advice.StepWait)
}

func (e examination) awaitHealth() advice.Step { return AwaitHealth(e.Cluster) }

// restoreEtcd names the silent control planes that may be on as lost, because the restore refuses to leave them out otherwise.
func (e examination) restoreEtcd() advice.Step {
	lost := slices.DeleteFunc(slices.Clone(e.Nodes), func(n Node) bool { return !n.isMissingMember() || n.Power == Off })
	command := advice.Restore.Of(e.Cluster).WithValue("--lost", strings.Join(listNames(lost), ","))

	var caveat string
	if len(lost) > 0 {
		caveat = "only if " + fold(lost) + " will never come back with the old data"
	}

	if e.NeedsBackupKey {
		work := advice.JoinHints(caveat, "replace FILE with the private key of one of backup.recipients")

		return command.With("--identity", "FILE").Run().After(work)
	}

	return command.Run().Noting(caveat)
}

func (e examination) checkAgain(work string) advice.Step {
	return advice.Health.Of(e.Cluster).Run().After(work)
}

func (e examination) correctLogin() advice.Step {
	work := "correct the BMC password, or bmc.username"
	if !e.IsOfCommand {
		work += "; restart the daemon if the password is in a variable"
	}

	return e.checkAgain(work)
}

// retryLogin returns the alternative that tries the same password once more.
func (e examination) retryLogin(nodes []Node) advice.Step {
	step := advice.Reload.Of(e.Cluster).Run().Noting("the daemon tries the same password once more, ten minutes after its rejection")
	if e.IsOfCommand {
		step = advice.PowerStatus.Of(e.Cluster, listNames(nodes)...).Run()
	}

	return step.If("if the account was corrected or unlocked on the BMC")
}

func (e examination) replaceDisk() advice.Step {
	return e.checkAgain("reattach or replace the disk of that volume")
}

func (e examination) correctDisk(nodes []Node, work string) advice.Step {
	return advice.ConfigApply.Of(e.Cluster, listNames(nodes)...).Run().After(work).If("if the machine config names the wrong disk")
}

func (e examination) openConsole(nodes []Node) advice.Step {
	return advice.Console.Of(e.Cluster, nodes[0].Name).Run().As(advice.StepInspect)
}

func (e examination) bootFallback(n Node) advice.Step {
	return advice.Upgrade.Of(e.Cluster, n.Name).With("--to", n.Fallback, "--method", "pxe").Run()
}

func (e examination) discover(n Node) advice.Step {
	if n.Pinned { // a new board has a new key
		return advice.PinKeys(e.Cluster, n.Name).Run()
	}

	return advice.Discover.Of(e.Cluster).With("--bmc", n.BMC, "--write").Run()
}

func (e examination) reinstall(nodes []Node) advice.Step {
	return advice.Install.Of(e.Cluster, nodes[0].Name).With("--reinstall", nodes[0].Name).Run()
}

// offerRepairs returns the ways on for a server that is on and silent. Those that keep its data come first.
func (e examination) offerRepairs(nodes []Node) []advice.Step {
	cycle := e.offerPowerCycle(nodes, Node.acceptsPowerCycle)

	fallback := offer(nodes, e.acceptsNetworkBoot, "cannot boot its new Talos", e.bootFallback)
	if fallback == nil {
		fallback = offerBootMenu(nodes)
	}

	return slices.Concat(e.offerNewInstallation(nodes), cycle, fallback, e.offerReinstall(nodes), e.offerDeadRemoval(nodes))
}

// offerNewInstallation is for a node that has never worked. It has no previous Talos, and a network boot halts at its disk.
func (e examination) offerNewInstallation(nodes []Node) []advice.Step {
	accepts := func(n Node) bool {
		return n.NeverReady && !n.Heartbeat && !e.awaitsBootstrap() && e.acceptsReinstall(n)
	}

	return offer(nodes, accepts, "cannot boot its first installation", func(n Node) advice.Step { return e.reinstall([]Node{n}) })
}

func (e examination) offerPowerCycle(nodes []Node, accepts func(Node) bool) []advice.Step {
	return offer(nodes, accepts, "hangs", func(n Node) advice.Step { return advice.PowerCycle.Of(e.Cluster, n.Name).Run() })
}

func offerBootMenu(nodes []Node) []advice.Step {
	hasFallback := func(n Node) bool { return n.Fallback != "" }

	return offer(nodes, hasFallback, "cannot boot its new Talos", func(n Node) advice.Step {
		return advice.ByHand("select Talos " + n.Fallback + " in the boot menu of its disk; once it runs, make that the default with one `talosctl rollback`")
	})
}

func (e examination) offerReinstall(nodes []Node) []advice.Step {
	if e.awaitsBootstrap() {
		return offer(nodes, Node.canBoot, "has lost its system disk", func(n Node) advice.Step {
			// A silent control plane cannot show that it has no etcd data.
			step := advice.Install.Of(e.Cluster).With("--reinstall", n.Name, "--accept-data-loss").Run()

			return step.Noting("only if nobody has bootstrapped the cluster by other means")
		})
	}

	accepts := func(n Node) bool { return e.acceptsReinstall(n) && !n.Heartbeat }

	return offer(nodes, accepts, "has lost its system disk", func(n Node) advice.Step { return e.reinstall([]Node{n}) })
}

// offerDeadRemoval turns to the held control planes while there is no quorum, which a removal needs.
func (e examination) offerDeadRemoval(nodes []Node) []advice.Step {
	held := slices.DeleteFunc(slices.Clone(e.Nodes), func(n Node) bool { return !n.isMissingMember() || n.Hold == nil })
	if e.Quorum == api.QuorumLost && len(held) > 0 {
		return offer(nodes, Node.isMissingMember, "will not come back", func(Node) advice.Step {
			return ReleaseNodes(e.Cluster, listNames(held)).Noting("etcd needs " + fold(held) + " for its quorum")
		})
	}

	if e.Quorum == api.QuorumLost && !e.awaitsBootstrap() {
		return offer(nodes, Node.isMissingMember, "is lost for good, and with it the quorum", func(Node) advice.Step { return e.restoreEtcd() })
	}

	return offer(nodes, e.acceptsDeadRemoval, "will not come back", func(n Node) advice.Step {
		return advice.Remove.Of(e.Cluster, n.Name).With("--dead").Run()
	})
}

func (e examination) offerHold(nodes []Node, ofOne, ofSeveral string) []advice.Step {
	if e.Quorum == api.QuorumLost {
		return nil
	}

	hold := advice.Hold.Of(e.Cluster, listNames(nodes)...).With("--reason", "repair")

	return []advice.Step{hold.Run().If(choose(nodes, "if it "+ofOne, "if they "+ofSeveral))}
}

// offer returns an alternative for the first node that it is accepted for. Each machine needs its own decision.
func offer(nodes []Node, accepts func(Node) bool, predicate string, step func(Node) advice.Step) []advice.Step {
	i := slices.IndexFunc(nodes, accepts)
	if i < 0 {
		return nil
	}

	return []advice.Step{step(nodes[i]).If("if " + choose(nodes, "it", nodes[i].Name) + " " + predicate)}
}
