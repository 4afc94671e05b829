package kubernetes

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// rewriteReport is the number of Secrets between two lines of progress: two seconds at the client's rate limit.
	rewriteReport = 100
	// tokenTimeout limits the wait for the token controller, which may have to win an election first.
	tokenTimeout = 2 * time.Minute
	// bootstrapTokenPrefix and the ID of a token are the name of its Secret.
	bootstrapTokenPrefix = "bootstrap-token-"
)

// RewriteSecrets has the API server store every Secret with the key of its first encryption provider. It changes no Secret, so
// it also works for immutable ones. It returns the number of Secrets that are done. progress may be nil.
func (c *Cluster) RewriteSecrets(ctx context.Context, progress func(string)) (count int, err error) {
	// The list is read to its end first, because its continue token expires after five minutes.
	var all []types.NamespacedName
	err = eachPage(ctx, secrets.in(c, ""), metav1.ListOptions{}, func(page []unstructured.Unstructured) error {
		for i := range page {
			all = append(all, types.NamespacedName{Namespace: page[i].GetNamespace(), Name: page[i].GetName()})
		}
		return nil
	})
	if err != nil {
		return 0, c.failure(ctx, "list the Secrets", err)
	}
	for i, secret := range all {
		if progress != nil && i%rewriteReport == 0 {
			progress(fmt.Sprintf("rewriting Secrets: %d of %d", i, len(all)))
		}
		// The server skips an update without changes, unless another provider had to decrypt the object (k8s.io/apiserver,
		// pkg/storage/etcd3/store.go: GuaranteedUpdate). It repeats a patch after a conflict.
		if err := c.patchSecret(ctx, secret.Namespace, secret.Name, `{}`); err != nil {
			return i, c.failure(ctx, "rewrite the Secret "+secret.String(), err)
		}
	}
	return len(all), nil
}

// patchSecret sends a merge patch. It is no error if the Secret is gone.
func (c *Cluster) patchSecret(ctx context.Context, namespace, name, patch string) error {
	_, err := secrets.in(c, namespace).Patch(ctx, name, types.MergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: manager})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

func (c *Cluster) tokenSecrets(ctx context.Context) ([]corev1.Secret, error) {
	found, err := secrets.list(ctx, c, fields.OneTermEqualSelector("type", string(corev1.SecretTypeServiceAccountToken)).String())
	if err != nil {
		return nil, c.failure(ctx, "list the Secrets with service account tokens", err)
	}
	return found, nil
}

// RenewTokenSecrets has the token controller issue the tokens in Secrets of the type kubernetes.io/service-account-token again,
// and waits for it. That revokes the former tokens, so it keeps those that the current key has signed. It returns all these
// Secrets as namespace/name, including the ones that an earlier call has renewed.
func (c *Cluster) RenewTokenSecrets(ctx context.Context) (names []string, err error) {
	all, err := c.tokenSecrets(ctx)
	if err != nil {
		return nil, err
	}
	for i := range all {
		if err := c.renewToken(ctx, &all[i]); err != nil {
			return names, err
		}
		names = append(names, nameOf(&all[i]))
	}
	return names, nil
}

func (c *Cluster) renewToken(ctx context.Context, secret *corev1.Secret) error {
	what := "renew the token in the Secret " + nameOf(secret)
	key, err := c.signingKeyID(ctx, secret.Namespace, secret.Annotations[corev1.ServiceAccountNameKey])
	switch {
	case apierrors.IsNotFound(err), apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil // the token ends with its service account
	case err != nil:
		return c.failure(ctx, what, err)
	case keyIDOf(string(secret.Data[corev1.ServiceAccountTokenKey])) == key:
		return nil
	case secret.Immutable != nil && *secret.Immutable:
		return fmt.Errorf("%s: it is immutable: delete it, and create it again", what)
	}
	// The controller fills in a missing token (kubernetes, pkg/controller/serviceaccount/tokens_controller.go: secretUpdateNeeded).
	if err := c.patchSecret(ctx, secret.Namespace, secret.Name, `{"data":{"token":null}}`); err != nil {
		return c.failure(ctx, what, err)
	}
	err = wait.PollUntilContextTimeout(ctx, conflictPause, tokenTimeout, false, func(ctx context.Context) (bool, error) {
		now, err := secrets.get(ctx, c, secret.Namespace, secret.Name)
		return apierrors.IsNotFound(err) || err == nil && keyIDOf(string(now.Data[corev1.ServiceAccountTokenKey])) == key, nil
	})
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return c.failure(ctx, what, err)
	}
	return fmt.Errorf("%s: it has no token from the current key after %v: check that kube-controller-manager runs, and retry", what, tokenTimeout)
}

// signingKeyID returns the ID of the key with which the API server signs the tokens of a service account. The list of its
// public keys does not say which one that is, so it requests a token.
func (c *Cluster) signingKeyID(ctx context.Context, namespace, account string) (string, error) {
	request := &unstructured.Unstructured{}
	request.SetAPIVersion("authentication.k8s.io/v1")
	request.SetKind("TokenRequest")
	request.SetName(account)
	answer, err := serviceAccounts.in(c, namespace).Create(ctx, request, metav1.CreateOptions{}, "token")
	if err != nil {
		return "", err
	}
	token, _, _ := unstructured.NestedString(answer.Object, "status", "token")
	return keyIDOf(token), nil
}

// keyIDOf returns the ID of the key in the header of a JWT, or "".
func keyIDOf(token string) string {
	encoded, _, _ := strings.Cut(token, ".")
	var header struct {
		KeyID string `json:"kid"`
	}
	if text, err := base64.RawURLEncoding.DecodeString(encoded); err != nil || json.Unmarshal(text, &header) != nil {
		return ""
	}
	return header.KeyID
}

// HasBootstrapToken reports whether the cluster has the Secret of a bootstrap token. The ID is the part before the dot.
func (c *Cluster) HasBootstrapToken(ctx context.Context, id string) (bool, error) {
	_, err := secrets.get(ctx, c, metav1.NamespaceSystem, bootstrapTokenPrefix+id)
	if err != nil && !apierrors.IsNotFound(err) {
		return false, c.failure(ctx, "read the Secret of a bootstrap token", err)
	}
	return err == nil, nil
}

// DeleteBootstrapToken revokes a bootstrap token. It is no error if the token is gone already.
func (c *Cluster) DeleteBootstrapToken(ctx context.Context, id string) error {
	err := secrets.in(c, metav1.NamespaceSystem).Delete(ctx, bootstrapTokenPrefix+id, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return c.failure(ctx, "delete the Secret of a bootstrap token", err)
	}
	return nil
}
