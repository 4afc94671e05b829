package startcmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// clusterAnswers has the answers to the questions of `cluster init`.
type clusterAnswers struct {
	*layout.Layout
	inputs *layout.Inputs // nil for a cluster with whole configs
	site   layout.Site
	pool   layout.Pool // zero if no addresses are given
	// hasEndpoint and hasDisk mean that a flag or the configs answer that question already.
	hasEndpoint, hasDisk bool
	// replacesDisks means that nodes which have an install disk get the answer too.
	replacesDisks bool
	// asked means that a person sees the proposals, so a disk that is gone may get one.
	asked       bool
	bondMembers []string
	bondGiven   bool
}

const (
	diskFlag = "install-disk"
	// autoDisk is the answer that takes the proposed disk of each node.
	autoDisk = "auto"
)

// clusterQuestions are only asked for what the inventory does not say yet.
var clusterQuestions = []session.Question[clusterAnswers]{
	{
		Flag: "control-planes", Help: "nodes that become control planes, such as node-[01-03]; all others become workers",
		Ask: "Which nodes are the control planes?", Required: true,
		Known:   func(c *clusterAnswers) bool { return len(c.Where((*layout.Node).IsControlPlane)) > 0 },
		Propose: func(c *clusterAnswers) string { return session.FoldNames(layout.Names(c.LikelyControlPlanes())) },
		Set:     func(c *clusterAnswers, answer string) error { return c.SetControlPlanes(answer) },
	},
	{
		Flag: "addresses", Help: "free addresses for the nodes: FIRST-LAST, or FIRST-LAST/BITS outside the provisioning network",
		Ask: "Which addresses are free for the nodes? (FIRST-LAST)", Required: true,
		Known: func(c *clusterAnswers) bool {
			_, hasRoom := c.PoolWithRoom(c.site)
			return hasRoom || len(c.Where((*layout.Node).LacksAddress)) == 0
		},
		Propose: func(c *clusterAnswers) string { return c.LikelyPool(c.site) },
		Set: func(c *clusterAnswers, answer string) (err error) {
			c.pool, err = c.ParsePool(answer, c.site)
			return err
		},
	},
	{
		Flag: "gateway", Help: "gateway of those addresses, or none (default: from the inventory)",
		Ask: "What is the gateway of those addresses? (none for a network without one)", Required: true,
		Known: func(c *clusterAnswers) bool { return !c.NeedsGateway(c.pool) },
		Set: func(c *clusterAnswers, answer string) error {
			if err := c.pool.CheckShared(answer); err != nil && answer != noneAnswer {
				return err
			}
			return setPending(func(n *layout.Node) *string { return &n.Gateway })(c, answer)
		},
	},
	{
		Flag: "vip", Help: "VIP that the control planes share for the Kubernetes API, or none",
		Ask: "Which free address is the VIP for the Kubernetes API? (with none, the API depends on the first control plane)",
		Known: func(c *clusterAnswers) bool {
			planes := c.Where((*layout.Node).IsControlPlane)
			return c.hasEndpoint || len(planes) < 2 || planes[0].VIP != ""
		},
		Propose: func(*clusterAnswers) string { return noneAnswer },
		Set:     func(c *clusterAnswers, answer string) error { return c.SetVIP(unlessNone(answer), c.pool, c.site) },
	},
	{Flag: "vlan", Help: "tagged VLAN of the nodes' addresses, or none", Set: setPending(func(n *layout.Node) *string { return &n.VLAN })},
	{Flag: "mtu", Help: "MTU of the nodes' network, or none", Set: setPending(func(n *layout.Node) *string { return &n.MTU })},
	{
		Flag: "bond-members", Help: "bond members, such as ens1f0,ens1f1 (default: the two NICs with a link)",
		Set: func(c *clusterAnswers, answer string) error {
			if answer == noneAnswer {
				return errors.New("a bond needs NICs: to remove it, pass --bond none")
			}
			c.bondMembers = strings.Fields(strings.ReplaceAll(answer, ",", " "))
			return c.bond((*layout.Node).IsPending, cmp.Or(c.Bond().Mode, "802.3ad"))
		},
	},
	{
		Flag: "bond", Help: "bond the NICs in this mode, such as 802.3ad or active-backup, or none",
		Set: func(c *clusterAnswers, answer string) error {
			return c.bond((*layout.Node).IsPending, unlessNone(answer))
		},
	},
	{
		Flag: diskFlag, Help: "disk to install on: a path such as /dev/sda or /dev/disk/by-id/…, or auto for the smallest disk that each node has reported (default auto)",
		Ask:     "Which disk should Talos OVERWRITE? (a path, or auto for the proposed ones)",
		Known:   func(c *clusterAnswers) bool { return len(c.needingDisk()) == 0 },
		Explain: (*clusterAnswers).proposedDisks,
		Propose: func(*clusterAnswers) string { return autoDisk },
		Set:     (*clusterAnswers).setDisks,
	},
}

// setPending returns a function that gives the answer to each node that is to be installed. The
// validation of the inventory checks the value.
func setPending(field func(*layout.Node) *string) func(*clusterAnswers, string) error {
	return func(c *clusterAnswers, answer string) error {
		if len(strings.Fields(answer)) != 1 {
			return fmt.Errorf("%q is not a single value", answer)
		}
		for _, n := range c.Where((*layout.Node).IsPending) {
			*field(n) = unlessNone(answer)
		}
		return nil
	}
}

func (c *clusterAnswers) bond(which func(*layout.Node) bool, mode string) error {
	c.bondGiven = true
	for _, n := range c.Where(which) {
		if err := n.SetBond(mode, c.bondMembers); err != nil {
			return err
		}
	}
	return nil
}

// withoutDisk returns the nodes that cannot be installed, because nothing names their disk.
func (c *clusterAnswers) withoutDisk() []*layout.Node {
	return c.Where(func(n *layout.Node) bool { return n.IsPending() && !n.NamesDisk() && !c.hasDisk })
}

// needingDisk returns the nodes that the question about the disk is for. The smallest disk of a machine that
// has lost its own may be one with data, so a script gets that only with the flag.
func (c *clusterAnswers) needingDisk() []*layout.Node {
	if !c.asked {
		return c.withoutDisk()
	}
	return append(c.withoutDisk(), c.Where((*layout.Node).LostDisk)...)
}

// proposedDisks returns a line for each group of nodes with the same proposal.
func (c *clusterAnswers) proposedDisks() []string {
	groups := session.Grouped(c.needingDisk(), diskProposal, func(n *layout.Node) string { return n.Name })
	texts := make([]string, len(groups))
	for i, g := range groups {
		texts[i] = session.FoldNames(g.Names) + ": " + g.Key
	}
	return texts
}

func diskProposal(n *layout.Node) (text string) {
	if n.LostDisk() {
		text = "its install disk " + n.NamedDisk() + " was not found; "
	}
	if disk, found := n.LikelyDisk(); found {
		text += disk.Summary() + " is proposed"
		if disk.Contents != "" {
			text += ", and has " + disk.Contents
		}
		return fmt.Sprintf("%s; other disks: %d", text, len(n.Hardware.Disks)-1)
	}
	return text + "no suitable disk was reported"
}

// setDisks changes all nodes or none, because a person may answer again.
func (c *clusterAnswers) setDisks(answer string) error {
	nodes := c.needingDisk()
	if c.replacesDisks {
		nodes = c.Where((*layout.Node).IsPending)
	}
	if answer == autoDisk {
		answer = ""
	}
	disks := make([]string, len(nodes))
	for i, n := range nodes {
		trial := *n
		if err := trial.SetDisk(answer); err != nil {
			return err
		}
		disks[i] = trial.InstallDisk
	}
	for i, n := range nodes {
		n.InstallDisk = disks[i]
	}
	if open := len(c.withoutDisk()); open > 0 && open == len(c.Where((*layout.Node).IsPending)) {
		return errors.New("no node has reported a suitable disk: specify a path such as /dev/sda, or boot the nodes first with `provision install --until maintenance`")
	}
	return nil
}

// finish decides what depends on several answers. New nodes become workers with the bond of the others.
func (c *clusterAnswers) finish() error {
	if err := c.SetControlPlanes(strings.Join(layout.Names(c.Where((*layout.Node).IsControlPlane)), ",")); err != nil {
		return err
	}
	if bond := c.Bond(); !c.bondGiven && bond.Mode != "" {
		c.bondMembers = bond.Members
		if err := c.bond(func(n *layout.Node) bool { return n.IsNew() && len(n.Bond.Members) == 0 }, bond.Mode); err != nil {
			return err
		}
	}
	if c.pool.Network.IsValid() {
		if err := c.Assign(c.pool, c.site); err != nil {
			return err
		}
	} else if pool, hasRoom := c.PoolWithRoom(c.site); hasRoom {
		if err := c.AssignLacking(pool, c.site); err != nil {
			return err
		}
	}
	return c.CheckVIP()
}

// noneAnswer is the answer for a value that is left out.
const noneAnswer = "none"

func unlessNone(answer string) string {
	if answer == noneAnswer {
		return ""
	}
	return answer
}
