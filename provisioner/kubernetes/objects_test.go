package kubernetes

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// objectServer lists, gets and deletes objects by their resource and name. It ignores namespaces and selectors.
type objectServer struct {
	mu      sync.Mutex
	objects map[string][]metav1.Object
}

func serveObjects(t *testing.T, objects map[string][]metav1.Object) *Cluster {
	t.Helper()

	api := httptest.NewServer(&objectServer{objects: objects})
	t.Cleanup(api.Close)

	c, err := Connect(kubeconfigOf("server: '"+api.URL+"'", ""), time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	return c
}

func (s *objectServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")

	name := path.Base(r.URL.Path)
	if listed, isResource := s.objects[name]; isResource {
		_, _ = fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "List", "items": [%s]}`, encodeObjects(listed...))

		return
	}

	resource := path.Base(path.Dir(r.URL.Path))

	i := slices.IndexFunc(s.objects[resource], func(o metav1.Object) bool { return o.GetName() == name })
	if i < 0 {
		http.NotFound(w, r)

		return
	}

	_, _ = fmt.Fprint(w, encodeObjects(s.objects[resource][i]))

	if r.Method == http.MethodDelete {
		s.objects[resource] = slices.Delete(s.objects[resource], i, i+1)
	}
}

// encodeObjects gives each object a kind, without which the client rejects it.
func encodeObjects(objects ...metav1.Object) string {
	texts := make([]string, 0, len(objects))

	for _, o := range objects {
		text, _ := json.Marshal(o) // they are Kubernetes' own types
		texts = append(texts, `{"apiVersion": "v1", "kind": "Object", `+string(bytes.TrimPrefix(text, []byte("{"))))
	}

	return strings.Join(texts, ", ")
}
