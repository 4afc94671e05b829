package servicecmd

import (
	"context"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/notify/metrics"
	"github.com/talos-provision/provision/provisioner/notify/webhook"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// webhooks returns the sender that tells the configured receivers about events.
func webhooks(s *session.Session, state *store.Store, d *daemon.Daemon, count *metrics.Set) (*webhook.Sender, error) {
	receivers := make([]webhook.Receiver, 0, len(s.Config.Webhooks))
	for _, w := range s.Config.Webhooks {
		receivers = append(receivers, webhook.Receiver{
			Name: w.Name, URL: w.URL, URLFile: w.URLFile, Format: webhook.Format(w.Format), SecretFile: w.SecretFile, SecretEnv: w.SecretEnv,
			Clusters: w.Clusters, States: w.States, Causes: w.Causes, CAFile: w.CAFile, Timeout: w.Timeout,
		})
	}
	sender, err := webhook.New(webhook.Options{Store: state, Receivers: receivers, Site: s.Config.Site, Ours: nodesOfSite(s, d), OnAttempt: count.Webhook, Log: s.Log})
	if err != nil {
		return nil, session.UsageError("%v", err)
	}
	return sender, nil
}

// nodesOfSite returns a function that reads the inventory in use. The result says whether a node belongs
// to the site of this controller.
func nodesOfSite(s *session.Session, d *daemon.Daemon) func(context.Context) (func(cluster, node string) bool, error) {
	return func(ctx context.Context) (func(cluster, node string) bool, error) {
		nodes, err := d.Fleet(ctx, "")
		if err != nil {
			return nil, err
		}
		ours := make(map[string]bool, len(nodes))
		for _, n := range nodes {
			ours[n.Cluster+"/"+n.Node] = n.Labels[install.SiteLabel] == s.Config.Site
		}
		return func(cluster, node string) bool { return ours[cluster+"/"+node] }, nil
	}
}
