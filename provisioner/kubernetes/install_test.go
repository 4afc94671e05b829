package kubernetes_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func toInstall(t *testing.T, confidential bool, texts ...string) []kubernetes.Manifest {
	t.Helper()
	all := make([]kubernetes.Manifest, 0, len(texts))
	for _, text := range texts {
		object := &unstructured.Unstructured{}
		must(t, yaml.Unmarshal([]byte(text), object))
		all = append(all, kubernetes.Manifest{Object: object, Public: true, Confidential: confidential})
	}
	return all
}

func definitionOf(kind string) string {
	plural := strings.ToLower(kind) + "s"
	return `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ` + plural + `.example.com}, spec: {
  group: example.com, scope: Namespaced, names: {kind: ` + kind + `, plural: ` + plural + `},
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`
}

func TestInstallOrdersWaitsAndKeepsSecrets(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	options := kubernetes.InstallOptions{Manager: "test", Namespace: "new", Retry: 20 * time.Millisecond}
	exists := func(t *testing.T, q kubernetes.Query) {
		t.Helper()
		if found, err := l.cluster.Find(ctx, q); err != nil || len(found) != 1 {
			t.Errorf("%+v: found %d, %v", q, len(found), err)
		}
	}
	must(t, l.cluster.Ready(ctx))

	t.Run("namespaces and CRDs come first", func(t *testing.T) {
		must(t, l.cluster.Install(ctx, toInstall(t, false,
			"{apiVersion: example.com/v1, kind: Pool, metadata: {name: a}}", "{apiVersion: example.com/v1, kind: Pool, metadata: {name: b, namespace: own}}",
			definitionOf("Pool"), "{apiVersion: v1, kind: Namespace, metadata: {name: own}}",
		), options, func(string) {}))
		exists(t, kubernetes.Query{APIVersion: "example.com/v1", Kind: "Pool", Namespace: "new", Name: "a"})
		exists(t, kubernetes.Query{APIVersion: "example.com/v1", Kind: "Pool", Namespace: "own", Name: "b"})
	})
	t.Run("it waits for the CRD of an operator that follows", func(t *testing.T) {
		operator := func(string) {
			exists(t, kubernetes.Query{APIVersion: "v1", Kind: "Service", Namespace: "new", Name: "operator"})
			must(t, l.cluster.Install(ctx, toInstall(t, false, definitionOf("Policy")), options, func(string) {}))
		}
		must(t, l.cluster.Install(ctx, toInstall(t, false,
			"{apiVersion: example.com/v1, kind: Policy, metadata: {name: a}}", "{apiVersion: v1, kind: Service, metadata: {name: operator}, spec: {clusterIP: None}}",
		), options, operator))
		exists(t, kubernetes.Query{APIVersion: "example.com/v1", Kind: "Policy", Namespace: "new", Name: "a"})
	})
	t.Run("the end of the time names what is missing", func(t *testing.T) {
		short, end := context.WithCancel(ctx)
		defer end()
		err := l.cluster.Install(short, toInstall(t, false, "{apiVersion: example.org/v1, kind: Never, metadata: {name: a}}"), options, func(string) { end() })
		if err == nil || errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "example.org/v1") {
			t.Errorf("it ends with %v", err)
		}
	})
	t.Run("I9 an invalid object fails at once, and is only quoted if it is no secret", func(t *testing.T) {
		const label = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {a: 'hunter2 !'}}}"
		for _, tt := range []struct {
			text, field          string
			confidential, quoted bool
		}{
			{label, "metadata.labels", false, true},
			{label, "metadata.labels", true, false},
			{"{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: [hunter2]}}", ".stringData.a", false, false},
			{"{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, date: {a: hunter2}}", ".date", true, false},
			{"{apiVersion: v1, kind: Secret, metadata: {name: a}, data: {a: 'hunter2 !'}}", "Secret a", false, false},
		} {
			err := l.cluster.Install(ctx, toInstall(t, tt.confidential, tt.text), options, func(waits string) { t.Fatalf("%s: it waits: %s", tt.text, waits) })
			if err == nil || !strings.Contains(err.Error(), tt.field) || strings.Contains(err.Error(), "hunter2") != tt.quoted {
				t.Errorf("%s: it ends with %v", tt.text, err)
			}
		}
	})
}
