package bootstrap

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

func TestAHelmCommandNamesItsRelease(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"exec:helm template cni ./chart":                                                 "cni  true",
		"exec:/opt/helm3 template cni ./chart --namespace=net --include-crds":            "cni net true",
		"exec:helm -n net --debug template --include-crds cni -f a.yaml ./chart":         "cni net true",
		"exec:helm template --version 1.2 --set 'a=b c' cni oci://example.com/cni -nnet": "cni net true",
		"exec:helm template ./chart -n net":                                              " net true",
		"exec:helm get manifest cni -n net":                                              "  false",
		"exec:helmfile template a b":                                                     "  false",
		"helm template cni ./chart":                                                      "  false",
		"exec:":                                                                          "  false",
	} {
		if r, isHelm := helmReleaseOf(command); fmt.Sprintf("%s %s %t", r.name, r.namespace, isHelm) != want {
			t.Errorf("%s: %+v, %t, want %q", command, r, isHelm, want)
		}
	}
}

func TestEverySwitchOfRealHelmMayPrecedeTheRelease(t *testing.T) {
	t.Parallel()
	help, err := exec.CommandContext(t.Context(), needs.Cached(t, "helm"), "template", "--help").Output() //nolint:gosec // a program of make deps
	switches := regexp.MustCompile(`(?m)^ {6}(--[a-z-]+)(?:  | \S+\[=)`).FindAllStringSubmatch(string(help), -1)
	if err != nil || len(switches) < 20 {
		t.Fatalf("%d switches, %v", len(switches), err)
	}
	for _, s := range switches {
		if r, _ := helmReleaseOf("exec:helm template " + s[1] + " cni ./chart"); r.name != "cni" {
			t.Errorf("after %s, the release is %q", s[1], r.name)
		}
	}
}

// Approvals of unfinished runs have the digests that earlier builds have computed.
func TestAStepKeepsItsDigestUntilItChanges(t *testing.T) {
	t.Parallel()
	files := map[string]string{"a.yaml": object}
	for step, digest := range map[string]string{
		"{name: a, manifests: ../../a.yaml, namespace: b}": "52c31f2a2af93a89f9f7c303c48f19a4",
		"{name: a, manifests: 'exec:cat ../../a.yaml'}":    "661640faca18409fd43f76670b767fc2",
	} {
		if s := loaded(t, step, files); s.Digest != digest || s.DiffersFrom(t.Context(), digest) {
			t.Errorf("%s has the digest %s, want %s", step, s.Digest, digest)
		}
		if !loaded(t, strings.Replace(step, "}", ", fieldManager: helm}", 1), files).DiffersFrom(t.Context(), digest) {
			t.Errorf("%s: a field manager does not change the digest", step)
		}
	}
}

// release is the chart of testdata in a namespace of its own, on a real API server.
type release struct {
	*testing.T
	api                   *kubeapi.API
	cluster               *kubernetes.Cluster
	namespace             string
	helm, chart, helmHome string
}

// step returns a step that renders the chart. more are further arguments and keys.
func (r release) step(more string) *Step {
	return loaded(r.T, fmt.Sprintf("{name: cni, manifests: exec:%s template cni %s --namespace %s --include-crds%s}", r.helm, r.chart, r.namespace, more), nil)
}

// run returns the step's warnings.
func (r release) run(s *Step) (warnings []string) {
	r.Helper()
	err := s.Run(r.Context(), Target{API: r.cluster, Retry: 20 * time.Millisecond}, func(string) {}, func(w string) { warnings = append(warnings, w) })
	if err != nil {
		r.Fatal(err)
	}
	return warnings
}

// runAsEarlierBuild applies the step's objects as they are, under the manager of builds before the key fieldManager.
func (r release) runAsEarlierBuild(s *Step) {
	r.Helper()
	options := kubernetes.InstallOptions{Manager: "provision-bootstrap-cni", Namespace: r.namespace, Retry: 20 * time.Millisecond}
	if err := r.cluster.Install(r.Context(), s.manifests, options, func(string) {}); err != nil {
		r.Fatal(err)
	}
}

func (r release) upgrade(args ...string) {
	r.Helper()
	command := exec.CommandContext(r.Context(), r.helm, append([]string{"upgrade", "--install", "cni", r.chart, "--namespace", r.namespace}, args...)...) //nolint:gosec // a program of make deps
	command.Env = []string{"HOME=" + r.helmHome, "KUBECONFIG=" + filepath.Join(r.helmHome, "kubeconfig")}
	if out, err := command.CombinedOutput(); err != nil {
		r.Fatalf("helm upgrade %v: %v\n%s", args, err, out)
	}
}

// applyConfig applies the ConfigMap with force, as helm-controller does (internal/action/install.go and upgrade.go).
func (r release) applyConfig(manager, data string) {
	r.Helper()
	err := r.api.Client.CoreV1().RESTClient().Patch(types.ApplyPatchType).Namespace(r.namespace).Resource("configmaps").Name("cni").
		Param("fieldManager", manager).Param("force", "true").Body([]byte("{apiVersion: v1, kind: ConfigMap, metadata: {name: cni}, data: " + data + "}")).Do(r.Context()).Error()
	if err != nil {
		r.Fatal(err)
	}
}

func (r release) config() *corev1.ConfigMap {
	r.Helper()
	config, err := r.api.Client.CoreV1().ConfigMaps(r.namespace).Get(r.Context(), "cni", metav1.GetOptions{})
	if err != nil {
		r.Fatal(err)
	}
	return config
}

// want compares the ConfigMap and the DaemonSet's environment with sorted pairs.
func (r release) want(pairs ...string) {
	r.Helper()
	set, err := r.api.Client.AppsV1().DaemonSets(r.namespace).Get(r.Context(), "cni", metav1.GetOptions{})
	if err != nil {
		r.Fatal(err)
	}
	data, env := make([]string, 0, len(pairs)), make([]string, 0, len(pairs))
	for key, value := range r.config().Data {
		data = append(data, key+"="+value)
	}
	for _, e := range set.Spec.Template.Spec.Containers[0].Env {
		env = append(env, e.Name+"="+e.Value)
	}
	slices.Sort(data)
	slices.Sort(env)
	if !slices.Equal(data, pairs) || !slices.Equal(env, pairs) {
		r.Errorf("the ConfigMap has %v, and the DaemonSet %v, want %v", data, env, pairs)
	}
}

func (r release) wantConflicts(s *Step, want ...kubernetes.Conflict) {
	r.Helper()
	got, err := s.Conflicts(r.Context(), r.cluster)
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		r.Errorf("conflicts (-want +got): %v\n%s", err, diff)
	}
}

const (
	changeMode  = "--set=config.mode=native"
	removeDebug = "--set=config.debug=null"
)

// handovers are what may follow a step.
var handovers = map[string]func(r release){
	"later-upgrades-change-and-remove": func(r release) {
		r.run(r.step(""))
		r.upgrade()
		r.upgrade(changeMode, removeDebug)
		r.want("mode=native")
	},
	"the-first-upgrade-changes-and-removes": func(r release) {
		r.run(r.step(""))
		r.upgrade(changeMode, removeDebug)
		r.want("mode=native")
	},
	"client-side-apply-as-in-helm-3": func(r release) {
		r.run(r.step(""))
		r.upgrade("--server-side=false")
		r.upgrade("--server-side=false", changeMode, removeDebug)
		r.want("mode=native")
	},
	"a-rerun-names-what-it-takes-from-helm": func(r release) {
		s := r.step("")
		r.run(s)
		r.upgrade()
		r.wantConflicts(s)
		r.upgrade(changeMode, "--set=config.mtu=big")
		const env = ".spec.template.spec.containers[].env[]."
		taken := []kubernetes.Conflict{
			{Object: "ConfigMap cni", Manager: "helm", Fields: []string{".data.mode", ".data.mtu"}},
			{Object: "DaemonSet cni", Manager: "helm", Fields: []string{env + "name", env + "value"}},
		}
		r.wantConflicts(s, taken...)
		r.want("debug=true", "mode=native", "mtu=big")
		if diff := cmp.Diff([]string{taken[0].String(), taken[1].String()}, r.run(s)); diff != "" {
			r.Errorf("warnings (-want +got):\n%s", diff)
		}
		r.want("debug=true", "mode=vxlan")
		r.upgrade(changeMode, removeDebug)
		r.want("mode=native")
	},
	"a-rerun-names-another-managers-fields-and-not-its-own": func(r release) {
		r.run(r.step(""))
		r.applyConfig("operator", "{debug: 'false', extra: stays}")
		r.wantConflicts(r.step(" "+changeMode), kubernetes.Conflict{Object: "ConfigMap cni", Manager: "operator", Fields: []string{".data.debug"}})
	},
	"a-rerun-frees-the-fields-of-an-earlier-build": func(r release) {
		s := r.step("")
		r.runAsEarlierBuild(s)
		r.wantConflicts(s)
		r.run(s)
		r.upgrade(changeMode, removeDebug)
		r.want("mode=native")
	},
	"also-after-helm-has-taken-ownership": func(r release) {
		s := r.step(" --set=annotations.a=b") // with null, the earlier build has owned the whole map, and Helm could take nothing
		r.runAsEarlierBuild(s)
		r.upgrade("--take-ownership", removeDebug)
		r.want("debug=true", "mode=vxlan")
		s = r.step(" " + removeDebug)
		r.wantConflicts(s)
		r.run(s)
		r.want("mode=vxlan")
		r.upgrade(changeMode, removeDebug)
		r.want("mode=native")
	},
	"a-rerun-moves-the-fields-to-another-manager": func(r release) {
		r.run(r.step(""))
		r.run(r.step(", fieldManager: helm-controller"))
		r.applyConfig("helm-controller", "{mode: native}")
		if config := r.config(); len(config.Annotations) > 0 || !cmp.Equal(config.Data, map[string]string{"mode": "native"}) {
			r.Errorf("the ConfigMap keeps %v and %v", config.Data, config.Annotations)
		}
	},
	"two-steps-share-an-object-that-flux-can-take": func(r release) {
		for _, name := range []string{"a", "b"} {
			r.run(loaded(r.T, "{name: "+name+", manifests: ../../a.yaml, namespace: "+r.namespace+"}", map[string]string{
				"a.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: cni}, data: {" + name + ": set}}",
			}))
		}
		config := r.config()
		if len(config.Data) != 2 || slices.ContainsFunc(config.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return !strings.HasPrefix(e.Manager, "kubectl") }) {
			r.Errorf("the ConfigMap has %v from %v", config.Data, config.ManagedFields)
		}
	},
	"i9-warnings-only-quote-public-objects": func(r release) {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.namespace, Labels: map[string]string{"pod-security.kubernetes.io/warn": "restricted"}}}
		if _, err := r.api.Client.CoreV1().Namespaces().Create(r.Context(), namespace, metav1.CreateOptions{}); err != nil {
			r.Fatal(err)
		}
		public := loaded(r.T, "{name: a, manifests: ../../a.yaml, namespace: "+r.namespace+"}", map[string]string{
			"a.yaml": "{apiVersion: v1, kind: PodTemplate, metadata: {name: a}, template: {spec: {containers: [{name: hunter2, image: a}]}}}",
		})
		for s, quoted := range map[*Step]bool{r.step(""): false, public: true} {
			if w := r.run(s); len(w) != 1 || !strings.Contains(w[0], `PodSecurity "restricted:latest"`) || strings.Contains(w[0], "hunter2") != quoted {
				r.Errorf("%s: the warnings are %q", s, w)
			}
		}
	},
}

func TestTheSuccessorOfAStepCanChangeAndRemoveEveryField(t *testing.T) {
	t.Parallel()
	r := release{helm: needs.Cached(t, "helm"), api: kubeapi.StartForTest(t, "127.0.0.1"), helmHome: t.TempDir()}
	kubeconfig, err := r.api.Kubeconfig()
	if err == nil {
		r.cluster, err = kubernetes.Connect(kubeconfig, requestTimeout)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(r.helmHome, "kubeconfig"), kubeconfig, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range handovers {
		t.Run(name, func(t *testing.T) {
			r.T, r.namespace, r.chart = t, name, copyChart(t, name)
			test(r)
		})
	}
}

// copyChart gives the chart's CRD a group of its own, so that no other test has touched it.
func copyChart(t *testing.T, group string) string {
	t.Helper()
	chart := t.TempDir()
	crd, err := os.ReadFile("testdata/cni/crds/pools.yaml")
	if err == nil {
		err = os.CopyFS(chart, os.DirFS("testdata/cni"))
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(chart, "crds/pools.yaml"), []byte(strings.ReplaceAll(string(crd), "example.com", group+".example.com")), 0o600) //nolint:gosec // a temporary folder
	}
	if err != nil {
		t.Fatal(err)
	}
	return chart
}
