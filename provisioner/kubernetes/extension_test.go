package kubernetes_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
)

func TestAggregatedServersTrustADroppedCAUntilTheirConfigMapIsReset(t *testing.T) {
	t.Parallel()
	old, next := controlPlaneConfig(t), controlPlaneConfig(t)
	l := newTalosLab(t, "127.72.0.79", old)
	oldCA, nextCA := string(old.K8sAPIServerCAConfig().IssuingCA().Crt), string(next.K8sAPIServerCAConfig().IssuingCA().Crt)
	trustedWith := func(ca string) (trusted string) {
		t.Helper()
		must(t, wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, patience, true, func(ctx context.Context) (bool, error) {
			var found corev1.ConfigMap
			text, _ := l.send(ctx, http.MethodGet, "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication", "")
			_ = json.Unmarshal(text, &found) // it is asked again
			trusted = found.Data["client-ca-file"]
			return strings.Contains(trusted, ca), nil
		}))
		return trusted
	}
	trustedWith(oldCA)
	must(t, l.Reconfigure(t.Context(), next))
	if !strings.Contains(trustedWith(nextCA), oldCA) {
		t.Error("the API server has removed the old CA by itself")
	}
	must(t, l.as(t, "admin", "system:masters").ResetExtensionCAs(t.Context()))
	if strings.Contains(trustedWith(nextCA), oldCA) {
		t.Error("the old CA is still trusted")
	}
}
