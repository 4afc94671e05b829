package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// controllerLine matches the start or the failure of a controller: time, event, name and quoted error.
func (s suite) controllerLine() *regexp.Regexp {
	level := `[A-Z]+`
	if s.isTalos113() {
		level = `\x1b\[\d+m` + level + `\x1b\[0m`
	}
	return regexp.MustCompile(`(?m)^(\S+) ` + level + ` controller (starting|failed) ` +
		`\{"component": "controller-runtime", "controller": "([^"]+)"(?:, "error": (".*"))?\}$`)
}

// failures returns how often a controller has failed in a row with this error, up to the end of the log.
// It is 0 after a start that has not failed.
func (n node) failures(ctx context.Context, controller, want string) (count int, err error) {
	var log strings.Builder
	err = n.call(func(ctx context.Context, c *client.Client) error {
		stream, err := c.Logs(ctx, constants.SystemContainerdNamespace, common.ContainerDriver_CONTAINERD, "controller-runtime", false, 2000)
		for err == nil {
			var data *common.Data
			data, err = stream.Recv()
			log.Write(data.GetBytes())
		}
		return unlessEOF(err)
	})(ctx)
	failed := false
	for _, line := range n.controllerLine().FindAllStringSubmatch(log.String(), -1) {
		if line[3] != controller {
			continue
		}
		if failed = line[2] == "failed"; failed {
			_, errTime := time.Parse(time.RFC3339, line[1])
			got, errText := strconv.Unquote(line[4])
			if err = errors.Join(err, errTime, errText); got == want {
				count++
			} else {
				n.Logf("%s has failed with another error: %s", controller, got)
			}
		}
	}
	if !failed {
		count = 0
	}
	return count, err
}

func unlessEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// failsUntilReverted applies a patch that passes validation, and that a controller cannot carry out.
func (n node) failsUntilReverted(patch, controller, failure string, unchanged look) {
	n.Helper()
	before := n.original()
	n.apply(n.patched(before, patch))
	n.eventually(controller+" has failed three times", func(ctx context.Context) error {
		count, err := n.failures(ctx, controller, failure)
		return expect(min(count, 3), 3, err)
	})
	n.keeps("the machine is ready all the same", n.ready)
	n.must("the controller's output is the old one", unchanged)
	n.apply(before)
	runs := func(ctx context.Context) error {
		count, err := n.failures(ctx, controller, failure)
		return expect(count, 0, err)
	}
	n.eventually(controller+" runs again", runs)
	n.keeps("it does not fail again", runs)
}

func (s suite) kubeletTypo() {
	n := s.worker()
	s.eventually("it is ready", n.ready)
	n.failsUntilReverted(`machine: {kubelet: {extraConfig: {maxPod: 250}}}`, "k8s.KubeletSpecController",
		`error creating kubelet configuration: error unmarshalling extra kubelet configuration: strict decoding error: unknown field "maxPod"`,
		func(ctx context.Context) error {
			r, err := get[*k8s.KubeletSpec](ctx, n, k8s.KubeletID)
			if err != nil {
				return err
			}
			return expect(r.TypedSpec().Config["maxPod"], nil, nil)
		})
}

func (s suite) reservedFlag() {
	n := s.controlPlanes()[0]
	n.awaitWorking()
	const denied = `extra arg "service-account-key-file" is not allowed`
	controller := "k8s.ControlPlaneAPIServerFinalController"
	failure := "1 error occurred:\n\t* " + `error running transform on APIServerConfigs.kubernetes.talos.dev("kube-apiserver"): ` + denied + "\n\n"
	if s.isTalos113() {
		controller = "k8s.ControlPlaneStaticPodController"
		failure = `error updating static pod for "APIServerConfigs.kubernetes.talos.dev": ` + denied
	}
	n.failsUntilReverted(`cluster: {apiServer: {extraArgs: {service-account-key-file: /var/key}}}`, controller, failure, n.hasPods(allPods))
	n.awaitWorking()
}

func (s suite) auditPolicyTypo() {
	n := s.controlPlanes()[1]
	n.awaitWorking()
	n.failsUntilReverted(`cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None, user: [a]}]}}}`,
		"k8s.RenderConfigsStaticPodController", `error generating configuration "auditpolicy.yaml" for "kube-apiserver": `+
			`error unmarshaling audit policy configuration: strict decoding error: unknown field "rules[0].user"`, n.hasPods(allPods))
	n.awaitWorking()
}

func (s suite) unapprovedCSR() {
	n := s.worker()
	finds := func(want string) look {
		return func(ctx context.Context) error {
			all, err := list[*runtime.Diagnostic](ctx, n)
			var got strings.Builder
			for _, r := range all {
				fmt.Fprintf(&got, "%s: %s", r.Metadata().ID(), r.TypedSpec().Message)
			}
			return expect(got.String(), want, err)
		}
	}
	before := n.original()
	n.apply(s.patched(before, `machine: {kubelet: {extraArgs: {rotate-server-certificates: "true"}}}`))
	s.eventually("Talos reports the request", finds("kubelet-csr: kubelet server certificate rotation is enabled, but CSR is not approved"))
	s.must("the machine is ready all the same", n.ready)
	n.apply(before)
	s.eventually("the diagnostic is gone", finds(""))
}
