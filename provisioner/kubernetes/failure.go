package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// The errors that callers look for with errors.Is. Each says what to do.
var (
	// ErrKubeconfig means that the text is no kubeconfig, or is incomplete.
	ErrKubeconfig = errors.New("not a valid kubeconfig with a server, a CA and a user: fetch it from a control plane again")
	// ErrUnreachable means that the server of the kubeconfig does not answer.
	ErrUnreachable = errors.New("the Kubernetes API is unreachable: check that this host can reach its address and that a control plane is up")
	// ErrUnauthorized means that the API does not know the user of the kubeconfig.
	ErrUnauthorized = errors.New("the Kubernetes API rejects the kubeconfig's credentials: they have expired or belong to another cluster; fetch the kubeconfig from a control plane again")
	// ErrForbidden means that the user has no permission.
	ErrForbidden = errors.New("the kubeconfig's user does not have permission: use an admin kubeconfig from a control plane")
	// ErrWrongAuthority means that the certificate of the server does not match the kubeconfig.
	ErrWrongAuthority = errors.New("the server's certificate does not match the kubeconfig: it belongs to another cluster, or does not contain the address; fetch the kubeconfig from a control plane again")
	// ErrNoNode means that the Node object does not exist.
	ErrNoNode = errors.New("there is no Node object with that name: check `kubectl get nodes`")
	// ErrBusy means that others changed the Node object during every attempt.
	ErrBusy = errors.New("something else keeps modifying the Node object: find it with `kubectl get node -o yaml --show-managed-fields`, and retry")
)

// failure adds to the error of a request what the request was for, and one of the errors above if it
// applies. Of an answer, it only keeps fields and reasons (I9).
func (c *Cluster) failure(ctx context.Context, what string, err error) error {
	return c.publicFailure(ctx, what, withoutValues(err))
}

// publicFailure is failure with the whole answer. It is for a request that neither sends nor changes an object that may have a secret.
func (c *Cluster) publicFailure(ctx context.Context, what string, err error) error {
	switch status := apierrors.APIStatus(nil); {
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%s: %w (%w)", what, ErrUnauthorized, err)
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%s: %w (%w)", what, ErrForbidden, err)
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("%s: %w (%w)", what, ErrUnreachable, err)
	case ctx.Err() != nil:
		return fmt.Errorf("%s: interrupted: %w", what, context.Cause(ctx))
	case wrongAuthority(err):
		return fmt.Errorf("%s: %w (%w)", what, ErrWrongAuthority, err)
	case errors.As(err, &status):
		return fmt.Errorf("%s: the Kubernetes API returned: %w", what, err)
	case unreachable(err):
		return fmt.Errorf("%s: %w (%w)", what, ErrUnreachable, err)
	}
	return fmt.Errorf("%s: %w", what, err)
}

func wrongAuthority(err error) bool {
	var (
		unknown     x509.UnknownAuthorityError
		name        x509.HostnameError
		invalid     x509.CertificateInvalidError
		certificate *tls.CertificateVerificationError
	)
	return errors.As(err, &unknown) || errors.As(err, &name) || errors.As(err, &invalid) || errors.As(err, &certificate)
}

func unreachable(err error) bool {
	var network net.Error // *url.Error also implements it, for every request without an answer
	return errors.As(err, &network)
}
