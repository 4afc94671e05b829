package kubernetes_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func jobWith(name, container string) string {
	return `{apiVersion: batch/v1, kind: Job, metadata: {name: ` + name + `}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, ` + container + `}]}}}}`
}

// denyAll refuses an operation on ConfigMaps with the label "guarded", and repeats their data.
func denyAll(name, operation, object string) []string {
	const head = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy"
	return []string{
		head + `, metadata: {name: ` + name + `}, spec: {validations: [{expression: 'false', messageExpression: 'string(` + object + `.data.a)'}], matchConstraints: {
  objectSelector: {matchLabels: {guarded: ` + name + `}}, resourceRules: [{apiGroups: [''], apiVersions: [v1], resources: [configmaps], operations: [` + operation + `]}]}}}`,
		head + `Binding, metadata: {name: ` + name + `}, spec: {policyName: ` + name + `, validationActions: [Deny]}}`,
	}
}

func TestI9ARejectionHasObjectFieldAndReasonButNoValue(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	options := kubernetes.InstallOptions{Manager: "talos", Retry: 20 * time.Millisecond}
	install := func(texts ...string) {
		t.Helper()
		must(t, l.cluster.Install(t.Context(), toInstall(t, false, texts...), options, func(string) {}))
	}
	sync := func(dryRun bool, texts ...string) error {
		objects := make([]map[string]any, 0, len(texts))
		for _, m := range toInstall(t, false, texts...) {
			objects = append(objects, m.Object.Object)
		}
		return l.cluster.SyncManifests(t.Context(), objects, kubernetes.SyncOptions{DryRun: dryRun}, func(string) {})
	}
	check := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "--dry-run=server") {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	const guarded = "{apiVersion: v1, kind: ConfigMap, metadata: {name: %[1]s, labels: {guarded: %[1]s}}, data: {a: hunter2}}"
	install(jobWith("setup", "image: 'a:1', env: [{name: PASSWORD, value: hunter2}]"), "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}")
	install(denyAll("undeletable", "DELETE", "oldObject")...)
	install(denyAll("unwanted", "CREATE", "object")...)
	until(t, "the policies are enforced", func(context.Context) bool { return sync(true, fmt.Sprintf(guarded, "unwanted")) != nil })

	for text, want := range map[string]string{
		jobWith("setup", "image: 'a:2', env: [{name: PASSWORD, value: hunter2}]"):                "Job setup: the Kubernetes API returned: Invalid: spec.template: field is immutable",
		jobWith("setup", "image: 'a:1', env: [{name: hunter2, value: [hunter2]}]"):               ".spec.template.spec.containers.env.value does not match the schema: expected string",
		jobWith("policy", "image: 'a:1', imagePullPolicy: hunter2"):                              "spec.template.spec.containers[0].imagePullPolicy: Unsupported value",
		jobWith("empty", "args: [hunter2]"):                                                      "spec.template.spec.containers[0].image: Required value",
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {a: 'hunter2 !'}}}":       "metadata.labels: a valid label must",
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {'hunter2 !': a}}":         "data: a valid config key must",
		"{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, date: {a: hunter2}}":             ".date does not match the schema: field not declared in schema",
		"{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {externalIPs: ['hunter2']}}": "spec.externalIPs[0]: must be a valid IP address",
		fmt.Sprintf(guarded, "unwanted"):                                                         "ValidatingAdmissionPolicy unwanted: denied request",
	} {
		check(sync(true, text), want)
		check(sync(false, text), want)
		check(l.cluster.Install(t.Context(), []kubernetes.Manifest{{Object: toInstall(t, false, text)[0].Object}}, options, func(waits string) { t.Fatal(waits) }), want)
	}

	_, err := l.Client.CoreV1().ConfigMaps("kube-system").Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "talos-bootstrap-manifests-inventory"}}, metav1.CreateOptions{})
	must(t, err)
	must(t, sync(false, fmt.Sprintf(guarded, "undeletable")))
	check(sync(false), "delete ConfigMap undeletable: the Kubernetes API returned: Invalid: ValidatingAdmissionPolicy undeletable")
}

func TestI9OnlyAPublicJobWithoutSecretsIsQuotedAndAnotherKeepsItsLog(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.71.4.9")
	must(t, l.RunJobs(t.Context(), "127.71.4.9", func(*batchv1.Job) *kubeapi.JobEnd { return &kubeapi.JobEnd{Exit: 1, Log: "wrong password hunter2\n"} }))
	for _, tt := range []struct {
		name, container      string
		public, quoted, kept bool
	}{
		{"public", "image: a", true, true, false},
		{"unknown", "image: a", false, false, true},
		{"variable", "image: a, env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: a}}}]", true, false, true},
		{"variables", "image: a, envFrom: [{secretRef: {name: a}}]", true, false, true},
		{"invalid", "image: a, imagePullPolicy: hunter2", false, false, false},
		{"invalid-public", "image: a, imagePullPolicy: hunter2", true, true, false},
	} {
		m := toInstall(t, !tt.public, jobWith(tt.name, tt.container))[0]
		err := l.cluster.RunJob(t.Context(), m, 10*time.Millisecond)
		if err == nil || strings.Contains(err.Error(), "hunter2") != tt.quoted || strings.Contains(err.Error(), "--all-containers job/"+tt.name) != tt.kept {
			t.Errorf("%s: %v", tt.name, err)
		}
		left, err := l.cluster.Find(t.Context(), kubernetes.Query{APIVersion: "batch/v1", Kind: "Job", Name: tt.name})
		if err != nil || (len(left) == 1) != tt.kept {
			t.Errorf("%s: %d Jobs are left, %v", tt.name, len(left), err)
		}
	}
}
