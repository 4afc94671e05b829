package kubernetes_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// runScript stands in for the kubelet. It runs the pod's own script, with a getent that has this body, and counts its calls in n.
func (l lab) runScript(t *testing.T, probe workloads.ProbePod, getent string) error {
	t.Helper()
	probe.Node = "w-1"
	probe.Image = "example.test/pause:1"
	probe.LookupImage = "example.test/kubelet:1"
	probe.Timeout = 2 * patience
	probe.Poll = 100 * time.Millisecond
	result := make(chan error, 1)
	go func() { result <- kubernetes.Upgrader{Cluster: l.cluster}.RunProbePod(t.Context(), probe) }()
	pod := l.awaitProbePods(t, 1)[0]
	pod.ResourceVersion = ""
	pod.Status.Phase = corev1.PodRunning
	for _, container := range pod.Spec.Containers[1:] {
		log := filepath.Join(t.TempDir(), "termination-log")
		text := "getent() {\nn=$((n + 1))\n" + getent + "\n}\n" + strings.ReplaceAll(container.Command[2], container.TerminationMessagePath, log)
		script := exec.CommandContext(t.Context(), "sh", append([]string{"-c", text}, container.Command[3:]...)...)
		_ = script.Run()               // its exit code is the result
		message, _ := os.ReadFile(log) // it may have written none
		end := &corev1.ContainerStateTerminated{ExitCode: int32(script.ProcessState.ExitCode()), Message: string(message)}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: container.Name, State: corev1.ContainerState{Terminated: end}}}
	}
	_, err := l.Client.CoreV1().Pods(pod.Namespace).UpdateStatus(t.Context(), &pod, metav1.UpdateOptions{})
	must(t, err)
	err = <-result
	l.awaitProbePods(t, 0)
	return err
}

func TestTheProbePodForgivesOneLostLookupAndTellsMissingDNSFromABrokenNetwork(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1")
	l.StartControllers(t)
	create := func(path, object string) {
		request := l.Client.CoreV1().RESTClient().Post().AbsPath(path).SetHeader("Content-Type", "application/yaml").Body([]byte(object))
		must(t, request.Do(t.Context()).Error())
	}
	addEndpoint := func(ready bool) {
		create("/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices", fmt.Sprintf(`
metadata: {generateName: dns-, labels: {kubernetes.io/service-name: own-dns}}
addressType: IPv4
endpoints: [{addresses: [192.0.2.1], conditions: {ready: %t}}]`, ready))
	}
	wantResult := func(getent string, want error) {
		t.Helper()
		if err := l.runScript(t, workloads.ProbePod{}, getent); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", getent, err, want)
		}
	}

	wantResult("return 2", workloads.ErrNoDNS)
	create("/api/v1/namespaces/kube-system/services", "metadata: {name: own-dns}\nspec: {ports: [{port: 53, protocol: UDP}]}")
	addEndpoint(false)
	wantResult("return 2", workloads.ErrDNSNotReady)
	addEndpoint(true)
	wantResult("return 0", nil)
	wantResult("[ $n != 10 ] || return 2", nil)
	wantResult("[ $((n % 5)) != 0 ] || return 2", workloads.ErrLookupFailed)
	wantResult(`echo 10.96.0.1 STREAM kubernetes.default.svc.cluster.local`, nil)

	const wildcard = `case $2 in *.local) echo 192.0.2.9 STREAM a.example;; *) echo 10.96.0.1 STREAM $2.cluster.local;; esac`
	if got, _ := errors.AsType[workloads.ProbePathErrors](l.runScript(t, workloads.ProbePod{}, wildcard)); !errors.Is(got[workloads.ProbeFullName], workloads.ErrMisnamed) {
		t.Errorf("with a wildcard record: %v", got)
	}

	err := l.runScript(t, workloads.ProbePod{}, "return 127")
	if !errors.As(err, new(workloads.LookupError)) || errors.Is(err, workloads.ErrLookupFailed) {
		t.Errorf("an image without getent: %v", err)
	}
}
