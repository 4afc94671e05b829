package talos

import (
	"context"
	"errors"
	"fmt"
)

// Kubeconfig returns an administrator's kubeconfig from a control plane node. It is a secret. The
// caller must not log it, and may only store it where the user asked for it (I9). On a worker, the
// error is an ErrNotSupported.
func (a Admin) Kubeconfig(ctx context.Context, host string) ([]byte, error) {
	kubeconfig, err := askOnce(ctx, a, host, "kubeconfig", func(ctx context.Context, c *session) ([]byte, error) {
		kubeconfig, err := c.Kubeconfig(ctx)
		if err != nil {
			return nil, callError(ctx, "fetching the kubeconfig", host, err)
		}
		if len(kubeconfig) == 0 {
			return nil, errors.New("is empty")
		}
		return kubeconfig, nil
	})
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	return kubeconfig, nil
}
