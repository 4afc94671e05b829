package clustercmd

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// tellResult prints how the nodes ended.
func tellResult(s *session.Session, result api.UpgradeInfo, done string) {
	counts := map[lifecycle.State]int{}
	var cordoned []string
	for _, n := range result.Nodes {
		counts[lifecycle.State(n.State)]++
		if n.Cordoned {
			cordoned = append(cordoned, n.Node)
		}
	}
	ended := counts[lifecycle.Upgraded] + counts[lifecycle.Failed] + counts[lifecycle.Held]
	session.Say(s.Out, "\n%d %s, %d failed, %d held", counts[lifecycle.Upgraded], done, counts[lifecycle.Failed], counts[lifecycle.Held])
	if open := len(result.Nodes) - ended; open > 0 {
		session.Say(s.Out, ", %d in progress", open)
	}
	session.Say(s.Out, "\n")
	for _, n := range result.Nodes {
		if !lifecycle.State(n.State).GivenUp() {
			continue
		}
		reason := strings.TrimPrefix(n.Message, n.Node+" ")
		if !strings.Contains(reason, n.Error) {
			reason += ": " + n.Error
		}
		session.Say(s.Out, "\n%s %s: %s\n  -> %s\n", n.Node, strings.ToLower(n.State), reason, n.Hint)
	}
	for _, f := range result.Findings {
		isShown := slices.ContainsFunc(result.Nodes, func(n api.UpgradeNode) bool {
			return lifecycle.State(n.State) == lifecycle.Held && strings.Contains(f, n.Node+": "+n.Error)
		})
		if !isShown {
			session.Say(s.Out, "\n%s\n", session.Lines(f))
		}
	}
	if len(cordoned) > 0 {
		session.Say(s.Out, "\nleft cordoned: %s\n", strings.Join(cordoned, ", "))
	}
}

// abandonUpgrade ends the unfinished upgrade, and prints in which state that leaves its nodes.
func abandonUpgrade(ctx context.Context, s *session.Session, d session.Daemon, r api.UpgradeRequest) (err error) {
	var info api.UpgradeInfo
	kind, _ := r.Kind()
	if !kinds.Of(kind).Versioned() { // `upgrade --abandon` ends every kind
		info, err = d.AbandonKind(ctx, s.Flags.Cluster, kind)
	} else {
		info, err = d.AbandonUpgrade(ctx, s.Flags.Cluster)
	}
	if err != nil {
		return err
	}
	return tellAbandonedRollout(s, info)
}

func tellAbandonedRollout(s *session.Session, info api.UpgradeInfo) error {
	var answer any = info.Abandoned
	if info.Abandoned == nil { // it had not reached a node, so there are only the fields that both types have
		info.Findings = nil
		answer = info
	}
	result, err := decode[rollout.Result](answer)
	if err != nil {
		return err
	}
	if s.AsJSON {
		return s.PrintJSON(result)
	}
	session.Say(s.Out, "%s: the %s was abandoned.\n", result.Run, titleOf(result.Cluster, result.Software, result.Target))
	for _, n := range result.Nodes {
		if n.State != lifecycle.Upgraded && n.State != lifecycle.Held {
			session.Say(s.Out, "%s was left in state %s (%s); check it\n", n.Node, kinds.Of(result.Software).Label(string(n.State), n.Message), n.Message)
		}
		if n.Cordoned {
			session.Say(s.Out, "%s stays cordoned: uncordon it with %s\n", n.Node, wording.InlineCommand("kubectl", "uncordon", n.KubernetesName))
		}
	}
	return nil
}

// titleOf names a rollout, such as "upgrade of k8s-prod to Talos v1.14.1".
func titleOf(cluster string, software rollout.Software, target release.Version) string {
	return kinds.Fill(kinds.Of(software).Title, "{cluster}", cluster, "{to}", target.String())
}
