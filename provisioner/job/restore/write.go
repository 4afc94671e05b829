package restore

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// kubernetesAPI has the requests of a restore. *kubernetes.Cluster implements it.
type kubernetesAPI interface {
	ServerVersion(ctx context.Context) (string, error)
	CheckWrite(ctx context.Context) error
	// The others follow a snapshot from before a rotation.
	DeleteBootstrapToken(ctx context.Context, id string) error
	ResetExtensionCAs(ctx context.Context) error
	RenewTokenSecrets(ctx context.Context) ([]string, error)
	RewriteSecrets(ctx context.Context, progress func(string)) (int, error)
	PublishesCA(ctx context.Context, certificate []byte) error
	ServerTime(ctx context.Context) (time.Time, error)
	RestartPods(ctx context.Context, before time.Time, o kubernetes.RestartOptions) ([]kubernetes.StalePod, error)
}

// reachPolls is how many polls the Kubernetes API gets to answer this host. The control planes have reached it already.
const reachPolls = 6

// verifyWrite proves that the cluster stores changes again. A restore needs only the Talos API, so a host without a route to
// the Kubernetes API does not fail it.
func (r *Restore) verifyWrite(ctx context.Context) error {
	api, err := r.reachKubernetes(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		return cmp.Or(r.tell(lifecycle.Verifying, fmt.Sprintf("writes were not verified: %v", err)), r.awaitNoAlarm(ctx))
	}
	err = r.retry(ctx, func(ctx context.Context) error {
		refused := api.CheckWrite(ctx)
		alarm := r.clearAlarms(ctx) // even a write that succeeds may have raised one
		return cmp.Or(onlyReturned(alarm), refused, alarm)
	})
	if err != nil && onlyReturned(err) == nil {
		return fmt.Errorf("%w; to end the restore without that, run %s", err, advice.Restore.Of(r.cluster.Name).With("--abandon").Inline())
	}
	return err
}

func (r *Restore) reachKubernetes(ctx context.Context) (api kubernetesAPI, _ error) {
	err := r.cluster.Await(ctx, min(reachPolls*r.cluster.Poll, r.VerifyTimeout), func(ctx context.Context) (_ string, err error) {
		if api, err = r.connect(ctx); err == nil {
			_, err = api.ServerVersion(ctx)
		}
		return "", err
	})
	return api, err
}
