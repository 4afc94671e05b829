package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// repair removes what a snapshot has brought back of retired secrets.
//
// The current bootstrap token needs none. Its Secret is a bootstrap manifest, which Talos creates as soon as etcd is healthy, and
// which the restored inventory of manifests does not list (controllers/k8s/manifest_apply.go).
type repair struct {
	// It is due if the snapshot has the remnant of this name.
	remnant string
	what    string
	do      func(context.Context, kubernetesAPI) error
	// byHand is the remedy if it fails. Only one that revokes a credential keeps the restore unfinished then.
	byHand  string
	revokes bool
}

// repairs are in their order. Admission webhooks may refuse the writes of the last one until their pods have restarted.
func (r *Restore) repairs() []repair {
	kubectl := func(args ...string) string {
		return "run `" + wording.Command(append([]string{"kubectl", "--namespace", "kube-system", "delete", "--ignore-not-found"}, args...)...) + "`"
	}
	var all []repair
	if ids := r.retiredTokens(); len(ids) > 0 {
		secrets := make([]string, 0, len(ids))
		for _, id := range ids {
			secrets = append(secrets, "secret/"+tokenSecret(id))
		}
		all = append(all, repair{
			rotation.BootstrapToken, "delete the Secrets of retired bootstrap tokens",
			func(ctx context.Context, api kubernetesAPI) error { return r.deleteTokens(ctx, api, ids) }, kubectl(secrets...), true,
		})
	}
	return append(all, repair{
		extensionCAs, "remove retired CAs from the ConfigMap " + extensionCAs,
		func(ctx context.Context, api kubernetesAPI) error { return r.retry(ctx, api.ResetExtensionCAs) }, kubectl("configmap/" + extensionCAs), true,
	}, repair{
		rotation.ServiceAccountKey, "renew the service account token Secrets",
		r.renewTokens, "delete the Secrets of the type kubernetes.io/service-account-token, and create them again", false,
	}, repair{
		rotation.KubernetesCA, "restart the pods, which may have read the old Kubernetes CA, under their disruption budgets",
		r.restartPods, "run " + advice.Reboot.Of(r.Request.Cluster).Inline(), false,
	}, repair{
		rotation.EncryptionKey, "rewrite the Secrets with the current encryption key",
		r.rewriteSecrets, "run `kubectl get secrets --all-namespaces --output json | kubectl replace --filename -`", false,
	})
}

func (r *Restore) repairSteps() (steps []restoreStep) {
	for _, one := range r.repairs() {
		if slices.Contains(r.record.Rotated, one.remnant) {
			steps = append(steps, restoreStep{lifecycle.Verifying, one.what, func(ctx context.Context) error { return r.runRepair(ctx, one) }})
		}
	}
	return steps
}

// runRepair does not fail for a host without a route to the Kubernetes API, like verifyWrite.
func (r *Restore) runRepair(ctx context.Context, one repair) error {
	api, err := r.reachKubernetes(ctx)
	if err == nil {
		if err = one.do(ctx, api); err != nil && one.revokes {
			return fmt.Errorf("%w; or %s, and end the restore with %s", err, one.byHand, advice.Restore.Of(r.cluster.Name).With("--abandon").Inline())
		}
	}
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return r.tell(lifecycle.Verifying, fmt.Sprintf("NOT DONE: %s: %v; %s", one.what, err, one.byHand))
}

// retiredTokens returns their IDs. A rotation that is replacing a token deletes its Secret itself, once no worker has it.
func (r *Restore) retiredTokens() (ids []string) {
	for _, retired := range r.bundle.Former() {
		inUse := retired.Time.IsZero() && retired.Reverted || retired.BootstrapTokenID == rotation.TokenID(r.bundle.Value(rotation.BootstrapToken))
		if retired.BootstrapTokenID != "" && !inUse {
			ids = append(ids, retired.BootstrapTokenID)
		}
	}
	return ids
}

func (r *Restore) deleteTokens(ctx context.Context, api kubernetesAPI, ids []string) error {
	for _, id := range ids {
		if err := r.retry(ctx, func(ctx context.Context) error { return api.DeleteBootstrapToken(ctx, id) }); err != nil {
			return err
		}
	}
	return r.tell(lifecycle.Verifying, "the retired bootstrap tokens are revoked")
}

func (r *Restore) renewTokens(ctx context.Context, api kubernetesAPI) error {
	names, err := api.RenewTokenSecrets(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	return r.tell(lifecycle.Verifying, "replace any copies of the tokens in "+strings.Join(names, ", "))
}

func (r *Restore) rewriteSecrets(ctx context.Context, api kubernetesAPI) error {
	return r.retry(ctx, func(ctx context.Context) error {
		_, err := api.RewriteSecrets(ctx, r.progress)
		return err
	})
}

// progress ignores an error of the state, which fails the next step.
func (r *Restore) progress(line string) { _ = r.tell(lifecycle.Verifying, line) }

// restartPods is for the pods that the kubelets have started from the snapshot, before the controller manager replaced
// kube-root-ca.crt. Those that read it once, such as kube-proxy and CoreDNS, keep running and never reach the API.
func (r *Restore) restartPods(ctx context.Context, api kubernetesAPI) error {
	if err := r.retry(ctx, func(ctx context.Context) error { return r.checkPublishedCA(ctx, api) }); err != nil {
		return err
	}
	published, err := api.ServerTime(ctx)
	if err != nil {
		return err
	}
	running := r.runningNodes(ctx)
	left, err := api.RestartPods(ctx, published, kubernetes.RestartOptions{Progress: r.progress, Skip: func(node string) bool { return !running[node] }})
	if err != nil || len(left) == 0 {
		return err
	}
	return r.tell(lifecycle.Verifying, fmt.Sprintf("%d pods were not restarted, such as %s: they have no controller, run to completion, or are on a node whose kubelet does not follow the API", len(left), left[0]))
}

// checkPublishedCA accepts the issuing CA of any control plane, because they differ in the middle of a rotation.
func (r *Restore) checkPublishedCA(ctx context.Context, api kubernetesAPI) error {
	var failures []error
	for _, p := range r.taking() {
		cas, err := r.cluster.Talos(p.Node).KubernetesCAs(ctx, p.Host)
		if err == nil {
			err = api.PublishesCA(ctx, cas) // it reads the first, which issues
		}
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}
	return cmp.Or(append(failures, errors.ErrUnsupported)...)
}
