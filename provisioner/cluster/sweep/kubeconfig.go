package sweep

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// ErrNoIssuer means that no control plane could be asked for a kubeconfig.
var ErrNoIssuer = errors.New("no control plane responds")

// Issuer is a node that may be a control plane.
type Issuer struct {
	Host      string
	Directory Directory
}

// FetchKubeconfig returns the first kubeconfig that an issuer gives, with its address, or else the errors of all. The next one
// is asked as soon as one has failed or hesitates, so that a silent one costs no timeout. The result is a secret (I9).
func FetchKubeconfig(ctx context.Context, issuers []Issuer) (kubeconfig []byte, host string, err error) {
	if len(issuers) == 0 {
		return nil, "", ErrNoIssuer
	}

	asking, stop := context.WithCancel(ctx)
	defer stop()

	kubeconfigs := make([][]byte, len(issuers))
	failures := make([]error, len(issuers))

	var tries sync.WaitGroup

	for i, issuer := range issuers {
		hasFailed := make(chan struct{})

		tries.Go(func() {
			kubeconfig, err := issuer.Directory.Kubeconfig(asking, issuer.Host)
			if err != nil {
				failures[i] = fmt.Errorf("%s: %w", issuer.Host, err)
				close(hasFailed)

				return
			}

			kubeconfigs[i] = kubeconfig
			stop()
		})

		if !awaitTurn(asking, hasFailed, headStart) {
			break
		}
	}

	tries.Wait()

	for i, kubeconfig := range kubeconfigs {
		if kubeconfig != nil {
			return kubeconfig, issuers[i].Host, nil
		}
	}

	return nil, "", errors.Join(failures...)
}
