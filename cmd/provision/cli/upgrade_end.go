package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// tellResult prints how the nodes ended.
func (s *session) tellResult(result api.UpgradeInfo, done string) {
	counts := map[lifecycle.State]int{}
	var cordoned []string
	for _, n := range result.Nodes {
		counts[lifecycle.State(n.State)]++
		if n.Cordoned {
			cordoned = append(cordoned, n.Node)
		}
	}
	ended := counts[lifecycle.Upgraded] + counts[lifecycle.Failed] + counts[lifecycle.Held]
	say(s.out, "\n%d %s, %d failed, %d held", counts[lifecycle.Upgraded], done, counts[lifecycle.Failed], counts[lifecycle.Held])
	if open := len(result.Nodes) - ended; open > 0 {
		say(s.out, ", %d in progress", open)
	}
	say(s.out, "\n")
	for _, n := range result.Nodes {
		if !lifecycle.State(n.State).GivenUp() {
			continue
		}
		reason := strings.TrimPrefix(n.Message, n.Node+" ")
		if !strings.Contains(reason, n.Error) {
			reason += ": " + n.Error
		}
		say(s.out, "\n%s %s: %s\n  -> %s\n", n.Node, strings.ToLower(n.State), reason, n.Hint)
	}
	for _, f := range result.Findings {
		isShown := slices.ContainsFunc(result.Nodes, func(n api.UpgradeNode) bool {
			return lifecycle.State(n.State) == lifecycle.Held && strings.Contains(f, n.Node+": "+n.Error)
		})
		if !isShown {
			say(s.out, "\n%s\n", lines(f))
		}
	}
	if len(cordoned) > 0 {
		say(s.out, "\nleft cordoned: %s\n", strings.Join(cordoned, ", "))
	}
}

// abandonUpgrade ends the unfinished upgrade, and prints in which state that leaves its nodes.
func (s *session) abandonUpgrade(ctx context.Context, d daemonClient, r api.UpgradeRequest) (err error) {
	var info api.UpgradeInfo
	kind, _ := r.Kind()
	if !kinds.Of(kind).Versioned() { // `upgrade --abandon` ends every kind
		info, err = d.AbandonKind(ctx, s.flags.cluster, kind)
	} else {
		info, err = d.AbandonUpgrade(ctx, s.flags.cluster)
	}
	if err != nil {
		return err
	}
	return s.tellAbandonedRollout(info)
}

func (s *session) tellAbandonedRollout(info api.UpgradeInfo) error {
	var answer any = info.Abandoned
	if info.Abandoned == nil { // it had not reached a node, so there are only the fields that both types have
		info.Findings = nil
		answer = info
	}
	result, err := decode[rollout.Result](answer)
	if err != nil {
		return err
	}
	if s.asJSON {
		return s.printJSON(result)
	}
	say(s.out, "%s: the %s was abandoned.\n", result.Run, titleOf(result.Cluster, result.Software, result.Target))
	for _, n := range result.Nodes {
		if n.State != lifecycle.Upgraded && n.State != lifecycle.Held {
			say(s.out, "%s was left in state %s (%s); check it\n", n.Node, kinds.Of(result.Software).Label(string(n.State), n.Message), n.Message)
		}
		if n.Cordoned {
			say(s.out, "%s stays cordoned: uncordon it with %s\n", n.Node, wording.InlineCommand("kubectl", "uncordon", n.KubernetesName))
		}
	}
	return nil
}

// titleOf names a rollout, such as "upgrade of k8s-prod to Talos v1.14.1".
func titleOf(cluster string, software rollout.Software, target release.Version) string {
	return kinds.Fill(kinds.Of(software).Title, "{cluster}", cluster, "{to}", target.String())
}
