package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
)

// describers word each cause of Diagnose, and choose its steps.
var describers = map[causes.Cause]func(examination, []Node) Diagnosis{
	causes.HoldBlocksQuorum: examination.describeHold,
	causes.FirmwareUpdate:   examination.describeFirmwareUpdate,
	causes.InPOST:           examination.describeInPOST,
	causes.VolumeFailed:     examination.describeVolumeFailed,
	causes.NoTimeSync:       examination.describeNoTimeSync,
	causes.PullFailed:       examination.describePullFailed,
	causes.PoweredOff:       examination.describePoweredOff,
	causes.BMCKey:           examination.describeBMCKey,
	causes.BMCLogin:         examination.describeBMCLogin,
	causes.OldMAC:           examination.describeOldMAC,
	causes.Starting:         examination.describeStarting,
	causes.NoNetwork:        examination.describeNoNetwork,
	causes.UpgradeNotBooted: examination.describeUpgradeNotBooted,
	causes.NoPowerState:     examination.describeNoPowerState,
	causes.NoResponse:       examination.describeNoResponse,
	causes.TalosUnreachable: examination.describeTalosUnreachable,
	causes.NoQuorum:         examination.describeNoQuorum,
	causes.StaleEtcd:        examination.describeStaleEtcd,
	causes.Wiped:            examination.describeWiped,
	causes.NoConfig:         examination.describeNoConfig,
	causes.NewHardware:      examination.describeNewHardware,
	causes.OtherMachine:     examination.describeOtherMachine,
	causes.HoldBlocksJob:    examination.describeHold,
	causes.OnHold:           examination.describeHold,
}

func (e examination) describe(cause causes.Cause, nodes []Node) Diagnosis {
	d := describers[cause](e, nodes)
	d.Cause = cause
	d.Nodes = listNames(nodes)

	for _, n := range nodes {
		if d.Since.IsZero() || !n.Since.IsZero() && n.Since.Before(d.Since) {
			d.Since = n.Since
		}
		if d.Seen.IsZero() || !n.Seen.IsZero() && n.Seen.Before(d.Seen) {
			d.Seen = n.Seen
		}
	}

	d.Evidence = append(d.Evidence, e.describeEffects(nodes)...)

	return d
}

// describeEffects says what the nodes mean for etcd and for the open job.
func (e examination) describeEffects(nodes []Node) (sentences []string) {
	if slices.ContainsFunc(nodes, Node.isMissingMember) && nodes[0].Reach != Isolated && !e.awaitsBootstrap() {
		text := fmt.Sprintf("etcd has %d of %d members", e.planes.all-e.planes.down, e.planes.all)
		if e.Quorum == api.QuorumLost {
			text += ", and no quorum"
		}

		sentences = append(sentences, text+".")
	}

	switch {
	case e.Waiting == "", !slices.ContainsFunc(nodes, func(n Node) bool { return n.Job != NoJob }):
	case !slices.ContainsFunc(nodes, func(n Node) bool { return n.ControlPlane || !n.NeverReady }): // no other node waits for a new worker
		sentences = append(sentences, choose(nodes, "This holds up its installation.", "This holds up their installation."))
	default:
		sentences = append(sentences, "This holds up "+e.Waiting+".")
	}

	return sentences
}

func (e examination) describeHold(nodes []Node) Diagnosis {
	hold := nodes[0].Hold
	d := Diagnosis{Summary: say(nodes, "is on hold", "are on hold")}

	if slices.ContainsFunc(nodes, Node.isDown) {
		d.Summary = say(nodes, "is on hold, and down", "are on hold, and down")
	}

	text := cmp.Or(hold.By, "An operator") + " has put " + nodes[0].Name + " on hold"
	d.Evidence = []string{strings.TrimSuffix(text+": "+advice.Quote(hold.Reason), ": ") + "."}
	d.Next = ReleaseNodes(e.Cluster, listNames(nodes))

	mayBeSwapped := func(n Node) bool { return n.isSilent() && n.BMC != "" }
	d.Instead = offer(nodes, mayBeSwapped, "has a new mainboard or NIC, or is another server", e.discover)

	return d
}

func (e examination) describePoweredOff(nodes []Node) Diagnosis {
	return Diagnosis{
		Summary:  say(nodes, "is powered off", "are powered off"),
		Evidence: append([]string{choose(nodes, "Its BMC reports that.", "Their BMCs report that.")}, quoteBMCs(nodes)...),
		Next:     advice.PowerOn.Of(e.Cluster, listNames(nodes)...).Run(),
		Instead:  slices.Concat(e.offerHold(nodes, "is off for a repair", "are off for a repair"), e.offerDeadRemoval(nodes)),
	}
}

const whyKeysChange = "A firmware update, a reset or a new mainboard changes a key. So does somebody who intercepts the connection."

func (e examination) describeBMCKey(nodes []Node) Diagnosis {
	evidence := quoteNodes(nodes, func(n Node) []string { return []string{n.BMCKey} })
	evidence = append(evidence, whyKeysChange)

	return Diagnosis{
		Summary:  say(nodes, "does not respond, and its BMC has an unknown key", "do not respond, and their BMCs have unknown keys"),
		Evidence: evidence,
		Next:     advice.PinKeys(e.Cluster, listNames(nodes)...).Run(),
		Instead:  e.offerDeadRemoval(nodes),
	}
}

const whenLoginsRepeat = "The probes only log in again with another password, so that the account is not locked."

func (e examination) describeBMCLogin(nodes []Node) Diagnosis {
	return Diagnosis{
		Summary:  say(nodes, "does not respond, and its BMC rejects the password", "do not respond, and their BMCs reject the password"),
		Evidence: append(quoteNodes(nodes, func(n Node) []string { return []string{n.BMCLogin} }), whenLoginsRepeat),
		Next:     e.correctLogin(),
		Instead:  slices.Concat([]advice.Step{e.retryLogin(nodes)}, offerBootMenu(nodes), e.offerDeadRemoval(nodes)),
	}
}

// describeOldMAC leaves the wipe to the operator, because the config on the disk cannot be read while the node is silent.
func (e examination) describeOldMAC(nodes []Node) Diagnosis {
	n := nodes[0]
	evidence := "It was installed with " + strings.Join(n.OldMACs, ", ") + ", which the machine no longer has. " +
		"So Talos cannot set its address, and only a reinstallation brings it a new config."

	d := Diagnosis{
		Summary:  "the config on the disk of " + n.Name + " names a NIC by its old MAC",
		Evidence: []string{evidence},
		Next:     e.openConsole(nodes),
		Instead:  offer(nodes, e.acceptsReinstall, "has booted without its address", func(Node) advice.Step { return e.reinstall(nodes) }),
	}

	if d.Instead == nil {
		d.Next = e.checkAgain("reinstall it once it has install: true, and the other control planes are healthy")
		d.Instead = e.offerDeadRemoval(nodes)
	}

	return d
}

func (e examination) describeStarting(nodes []Node) Diagnosis {
	console := e.openConsole(nodes).If("if that takes longer than a boot")

	return Diagnosis{
		Summary:  say(nodes, "is starting", "are starting"),
		Evidence: append([]string{"The power came on a short time ago, and Talos does not respond yet."}, quoteBMCs(nodes)...),
		Next:     e.awaitHealth(),
		Instead:  append([]advice.Step{console}, e.offerRepairs(nodes)...),
	}
}

func (e examination) describeNoNetwork(nodes []Node) Diagnosis {
	d := Diagnosis{Summary: "no node of the site responds", Next: e.checkAgain("check this host's network, and then the site's power")}

	if slices.ContainsFunc(nodes, func(n Node) bool { return n.Power == On }) {
		d.Evidence = []string{"BMCs respond, and report the power as on."}
		d.Next = e.checkAgain("unless the nodes are still booting, check their switch and this host's route to them")
	}

	return d
}

func (e examination) describeUpgradeNotBooted(nodes []Node) Diagnosis {
	n := nodes[0]
	state := "It is powered on, and Talos does not respond."
	if n.Reach == Maintenance {
		state = "It is in maintenance mode."
	}

	d := Diagnosis{
		Summary:  n.Name + " has not come back from its upgrade",
		Evidence: slices.Concat([]string{state}, quoteBMCs(nodes), []string{"A network boot brings Talos " + n.Fallback + " back, and keeps its data."}),
		Next:     e.bootFallback(n),
		Instead:  []advice.Step{e.openConsole(nodes).If("to see why it does not boot")},
	}

	if n.Reach == Maintenance {
		d.Instead = append(d.Instead, advice.Install.Of(e.Cluster, n.Name).Run().If("if its disk is there, and only its config is lost"))
	}

	d.Instead = slices.Concat(d.Instead, e.offerReinstall(nodes), e.offerDeadRemoval(nodes))

	return d
}

func (e examination) describeNoPowerState(nodes []Node) Diagnosis {
	d := Diagnosis{
		Summary: say(nodes, "does not respond, and no BMC reports its power", "do not respond, and no BMC reports their power"),
		Detail:  nodes[0].Detail,
		Next:    e.checkAgain("check the power of the server, and the network and the password of its BMC"),
		Instead: slices.Concat(offerBootMenu(nodes), e.offerDeadRemoval(nodes)),
	}

	if nodes[0].BMC == "" {
		d.Next = e.checkAgain("check the power, the console and the network of the server")
	}

	return d
}

func (e examination) describeNoResponse(nodes []Node) Diagnosis {
	evidence := quoteBMCs(nodes)
	if nodes[0].report().Stage != bmcreport.NoBootDevice {
		evidence = append(evidence, "A server that is still booting, hangs, or has lost its network looks like this.")
	}

	return Diagnosis{
		Summary:  say(nodes, "is powered on, but does not respond", "are powered on, but do not respond"),
		Evidence: evidence,
		Next:     e.openConsole(nodes),
		Instead:  e.offerRepairs(nodes),
	}
}

func (e examination) describeTalosUnreachable(nodes []Node) Diagnosis {
	const checkPath = "check the route and the firewall from this host to port 50000"

	d := Diagnosis{
		Summary:  "the Talos API of " + fold(nodes) + " does not respond",
		Evidence: []string{"Kubernetes still reports the Node as Ready. It takes a minute to notice a dead one."},
		Next:     e.checkAgain("if this lasts, " + checkPath),
	}

	if !nodes[0].PortClosed {
		return d
	}

	d.Evidence = append(d.Evidence, "Connections to port 50000 are refused, as they are until apid has started.")
	if slices.ContainsFunc(nodes, func(n Node) bool { return !n.ControlPlane }) {
		d.Evidence = append(d.Evidence, "After a boot, the apid of a worker waits for a certificate from a control plane.")
	}

	d.Next = e.awaitHealth()
	d.Instead = []advice.Step{advice.ByHand(checkPath).If("if the machine has not just booted")}

	if nodes[0].BMC != "" {
		d.Instead = slices.Insert(d.Instead, 0, e.openConsole(nodes).If("to see what apid waits for"))
	}

	return d
}

func (e examination) describeNoQuorum(nodes []Node) Diagnosis {
	if !e.HadEtcd && !slices.ContainsFunc(nodes, func(n Node) bool { return n.ControlPlane && !n.AwaitsEtcd }) {
		return Diagnosis{
			Summary:  "etcd has not started on any control plane",
			Evidence: []string{"The state knows no etcd of this cluster. An installation bootstraps one if no control plane has data."},
			Next:     advice.Install.Of(e.Cluster).Run(),
			Instead:  []advice.Step{e.restoreEtcd().If("if the cluster has run before")},
		}
	}

	if empty := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.EmptyEtcd }); 2*len(empty) > e.planes.all {
		return Diagnosis{
			Summary:  "etcd has lost its data",
			Evidence: []string{say(empty, "has no data of etcd", "have no data of etcd") + ", so no quorum can return."},
			Next:     e.restoreEtcd(),
		}
	}

	logs := advice.ByHand("check `talosctl logs etcd` on the control planes, and the network between them").If("if it stays so")
	repair := advice.ConfigApply.Of(e.Cluster).Run().After("revert it in the inventory").If("if a change of their network came before")
	restore := e.restoreEtcd().If("if most of them have lost their data")

	evidence := []string{"No control plane reports a leader. After a cold start, the election takes some minutes."}
	if workers := slices.DeleteFunc(slices.Clone(nodes), Node.Responds); len(workers) > 0 {
		evidence = append(evidence, say(workers, "does not respond", "do not respond")+". After a boot, a worker waits for the control planes.")
	}

	return Diagnosis{
		Summary:  "etcd has no quorum",
		Evidence: evidence,
		Next:     e.awaitHealth(),
		Instead:  []advice.Step{logs, repair, restore},
	}
}

func (e examination) describeStaleEtcd(nodes []Node) Diagnosis {
	n := nodes[0]
	d := Diagnosis{Summary: n.Name + " has stale etcd data", Detail: n.StaleEtcd}
	d.Next = e.reinstall(nodes).Noting("keep it powered off until it is wiped")

	if e.Quorum == api.QuorumLost {
		d.Next = advice.ByHand("keep it powered off, and bring the other control planes back before you reinstall it")
	}

	return d
}

func (e examination) describeWiped(nodes []Node) Diagnosis {
	n := nodes[0]
	d := Diagnosis{
		Summary:  n.Name + " was told to wipe its system disk, and has not run since",
		Evidence: []string{"The reinstallation " + n.WipedBy + " has not finished it."},
		Next:     e.reinstall(nodes),
	}

	if !e.acceptsReinstall(n) {
		d.Next = e.checkAgain("reinstall it once it has a BMC and install: true, and the other control planes are healthy")
	}

	return d
}

func (e examination) describeNoConfig(nodes []Node) Diagnosis {
	d := Diagnosis{
		Summary:  say(nodes, "is in maintenance mode", "are in maintenance mode"),
		Evidence: []string{"Talos has found no machine config. An installation sends it again, and keeps the volumes that it finds."},
		Next:     advice.Install.Of(e.Cluster, listNames(nodes)...).Run(),
		Instead: offer(nodes, e.acceptsRemoval, "is to leave the cluster", func(n Node) advice.Step {
			return advice.Remove.Of(e.Cluster, n.Name).Run()
		}),
	}

	if slices.ContainsFunc(nodes, func(n Node) bool { return !n.Install }) {
		d.Next = d.Next.After("set install: true in the inventory")
	}

	return d
}

func (e examination) describeNewHardware(nodes []Node) Diagnosis {
	n := nodes[0]
	d := Diagnosis{Summary: n.Name + " has other hardware than its file names", Detail: cmp.Or(n.Swapped, n.Detail)}

	switch {
	case n.BMC == "":
		d.Next = e.checkAgain("write its new uuid and MACs into its file")
	case n.Hold != nil:
		d.Next = e.discover(n)
	default:
		d.Next = advice.Hold.Of(e.Cluster, n.Name).With("--reason", "new hardware").Run()
		d.Next.Text = "after a swap of the server or its mainboard, hold it, so that its file can be updated"
		d.Instead = []advice.Step{e.discover(n).If("after that"), advice.ByHand("correct bmc.address or the cabling").If("if nothing was swapped")}
	}

	return d
}

func (e examination) describeOtherMachine(nodes []Node) Diagnosis {
	return Diagnosis{
		Summary: "another machine responds at the address of " + fold(nodes),
		Detail:  nodes[0].Detail,
		Next:    e.checkAgain("check the ip and the identity in the inventory"),
	}
}

func listNames(nodes []Node) []string {
	names := make([]string, 0, len(nodes))
	for _, n := range nodes {
		names = append(names, n.Name)
	}

	return names
}

// fold counts the nodes if their names would fill the line. The command has them all.
func fold(nodes []Node) string {
	const longest = 48

	names := wording.FoldNames(listNames(nodes))
	if len(nodes) > 1 && len(names) > longest {
		return fmt.Sprintf("%d nodes", len(nodes))
	}

	return names
}

func say(nodes []Node, ofOne, ofSeveral string) string {
	return fold(nodes) + " " + choose(nodes, ofOne, ofSeveral)
}

func choose(nodes []Node, ofOne, ofSeveral string) string {
	if len(nodes) == 1 {
		return ofOne
	}

	return ofSeveral
}
