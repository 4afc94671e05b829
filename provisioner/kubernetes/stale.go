package kubernetes

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
)

// rootCA is the ConfigMap in which the controller manager publishes the Kubernetes CA in each namespace.
const rootCA = "kube-root-ca.crt"

// StalePod is a pod that has a service account token or the root CA mounted, and that started before a time.
type StalePod struct {
	Namespace, Name, Node string
	// Unmanaged means that no controller would recreate it, or that it runs to completion, like the pod of a Job.
	Unmanaged bool
}

// String returns the pod as namespace/name.
func (p StalePod) String() string { return p.Namespace + "/" + p.Name }

// StalePods returns the pods that were created before a time, and may have read the root CA or a token only once. It leaves out
// static pods, and those that are finished, terminating or not scheduled yet.
func (c *Cluster) StalePods(ctx context.Context, before time.Time) ([]StalePod, error) {
	s, err := c.staleSnapshot(ctx, before)
	if err != nil {
		return nil, err
	}
	var found []StalePod
	for i := range s.pods {
		found = append(found, s.stalePod(&s.pods[i]))
	}
	return found, nil
}

// staleSnapshot returns a snapshot that has only the stale pods.
func (c *Cluster) staleSnapshot(ctx context.Context, before time.Time) (*snapshot, error) {
	s, err := c.snapshot(ctx, "")
	if err != nil {
		return nil, err
	}
	tokens, err := c.tokenSecrets(ctx)
	if err != nil {
		return nil, err
	}
	isToken := map[string]bool{}
	for i := range tokens {
		isToken[nameOf(&tokens[i])] = true
	}
	s.pods = slices.DeleteFunc(s.pods, func(pod corev1.Pod) bool {
		running := pod.Spec.NodeName != "" && pod.DeletionTimestamp == nil && !finished(&pod)
		return !running || isStatic(&pod) || !pod.CreationTimestamp.Time.Before(before) || !mountsCredentials(&pod, isToken)
	})
	return s, nil
}

func (s *snapshot) stalePod(pod *corev1.Pod) StalePod {
	owner := metav1.GetControllerOf(pod)
	// The restart policy also finds the pods of workflows and CI runners, whose work an eviction would destroy.
	unmanaged := owner == nil || owner.Kind == "Job" || pod.Spec.RestartPolicy != corev1.RestartPolicyAlways || isDaemonSet(owner) && !s.stays(pod)
	return StalePod{Namespace: pod.Namespace, Name: pod.Name, Node: pod.Spec.NodeName, Unmanaged: unmanaged}
}

// mountsCredentials reports whether a volume has a token or the root CA. isToken has the token Secrets, by namespace/name.
func mountsCredentials(pod *corev1.Pod, isToken map[string]bool) bool {
	if mountsSecret(pod, func(name string) bool { return isToken[pod.Namespace+"/"+name] }) {
		return true
	}
	projects := func(p corev1.VolumeProjection) bool {
		return p.ServiceAccountToken != nil || p.ConfigMap != nil && p.ConfigMap.Name == rootCA
	}
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Projected != nil && slices.ContainsFunc(v.Projected.Sources, projects) ||
			v.ConfigMap != nil && v.ConfigMap.Name == rootCA
	})
}

// PublishesCA returns nil if kube-root-ca.crt has a certificate in every active namespace, so that new pods trust it.
func (c *Cluster) PublishesCA(ctx context.Context, certificate []byte) error {
	want, _ := pem.Decode(certificate)
	if want == nil {
		return errors.New("look for a CA in " + rootCA + ": the certificate is not in PEM format")
	}
	active, err := namespaces.list(ctx, c, fields.OneTermEqualSelector("status.phase", string(corev1.NamespaceActive)).String())
	if err != nil {
		return c.publicFailure(ctx, "list the namespaces", err)
	}
	published, err := configMaps.list(ctx, c, fields.OneTermEqualSelector(metav1.ObjectNameField, rootCA).String())
	if err != nil {
		return c.publicFailure(ctx, "list the ConfigMaps "+rootCA, err)
	}
	has := map[string]bool{}
	for i := range published {
		has[published[i].Namespace] = containsBlock([]byte(published[i].Data[corev1.ServiceAccountRootCAKey]), want)
	}
	var lacking []string
	for i := range active {
		if !has[active[i].Name] {
			lacking = append(lacking, active[i].Name)
		}
	}
	if len(lacking) > 0 {
		return fmt.Errorf("the ConfigMap %s does not have the CA yet in the namespaces %s: check that kube-controller-manager runs", rootCA, joinFirst(lacking, ", "))
	}
	return nil
}

func containsBlock(bundle []byte, want *pem.Block) bool {
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Equal(block.Bytes, want.Bytes) {
			return true
		}
	}
	return false
}
