package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func kubeconfigOf(cluster, user string) []byte {
	return fmt.Appendf(nil, "{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}],"+
		" clusters: [{name: a, cluster: {%s}}], users: [{name: a, user: {%s}}]}", cluster, user)
}

func TestAKubeconfigFromANodeNamesNoProgramAndNoFile(t *testing.T) {
	t.Parallel()
	const server = "server: 'https://api.test'"
	for _, tt := range []struct {
		cluster, user string
		want          error
	}{
		{server + ", certificate-authority-data: YQ==", "client-certificate-data: YQ==, client-key-data: YQ==", nil},
		{server + ", certificate-authority: /host/ca", "", errNotSelfContained},
		{server, "exec: {apiVersion: client.authentication.k8s.io/v1, command: id}", errNotSelfContained},
		{server, "auth-provider: {name: oidc}", errNotSelfContained},
		{server, "tokenFile: /host/token", errNotSelfContained},
		{server, "client-key: /host/key", errNotSelfContained},
		{server, "[", ErrKubeconfig},
	} {
		if err := SelfContained(kubeconfigOf(tt.cluster, tt.user)); !errors.Is(err, tt.want) {
			t.Errorf("%s, %s: error %v, want %v", tt.cluster, tt.user, err, tt.want)
		}
	}
}

func TestSecretsAreRefusedHoweverTheirVersionIsWritten(t *testing.T) {
	t.Parallel()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/api/v1", "/apis/example.test/v1":
			_, _ = io.WriteString(w, `{"resources": [{"name": "secrets", "kind": "Secret", "namespaced": true}]}`)
		default:
			_, _ = io.WriteString(w, `{"apiVersion": "v1", "kind": "SecretList", "items": [{"metadata": {"name": "a"}}]}`)
		}
	}))
	defer api.Close()
	cluster, err := Connect(kubeconfigOf("server: '"+api.URL+"'", ""), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for version, readable := range map[string]bool{"v1": false, "/v1": false, "/": false, "../api/v1": false, "./v1": false, "example.test/v1": true} {
		found, err := cluster.Find(t.Context(), Query{APIVersion: version, Kind: "Secret"})
		if (len(found) > 0) != readable || (err == nil) != readable {
			t.Errorf("%s: found %v, error %v", version, found, err)
		}
	}
}
