package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/cluster"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// healthSays succeeds if the node's health check of the cluster passes, with these among its lines.
func (n node) healthSays(want ...string) look {
	texts := func(addresses []netip.Addr) (all []string) {
		for _, address := range addresses {
			all = append(all, address.String())
		}
		return all
	}
	return n.call(func(ctx context.Context, c *client.Client) error {
		stream, err := c.ClusterHealthCheck(ctx, time.Minute, &cluster.ClusterInfo{ControlPlaneNodes: texts(n.ControlPlanes), WorkerNodes: texts(n.Workers)})
		var lines []string
		for err == nil {
			var line *cluster.HealthCheckProgress
			line, err = stream.Recv()
			lines = append(lines, line.GetMessage())
		}
		if !errors.Is(err, io.EOF) || slices.ContainsFunc(want, func(line string) bool { return !slices.Contains(lines, "waiting for "+line) }) {
			return fmt.Errorf("the check has ended (%w) after %q", err, lines)
		}
		return nil
	})
}

func (s suite) healthWithoutCNI() {
	n := s.controlPlanes()[0]
	const podsReady = "all control plane components to be ready: OK"
	const checked, skipped = "all k8s nodes to report ready: OK", "all k8s nodes to report ready: SKIP"
	before := n.original()

	n.apply(s.withCNI(before, &v1alpha1.CNIConfig{CNIName: constants.NoneCNI}))
	s.eventually("the nodes are skipped", n.healthSays(podsReady, skipped, "coredns to report ready: SKIP"))

	custom := skipped // since Talos 1.14, only Flannel counts as a CNI
	if s.isTalos113() {
		custom = checked
	}
	n.apply(s.withCNI(before, &v1alpha1.CNIConfig{CNIName: constants.CustomCNI, CNIUrls: []string{s.CNIManifest}}))
	s.eventually("a custom CNI gets "+custom, n.healthSays(podsReady, custom))
}

func (s suite) withCNI(data []byte, cni *v1alpha1.CNIConfig) []byte {
	s.Helper()
	config, err := configloader.NewFromBytes(data)
	if err == nil { // a merged patch would keep the URLs of a custom CNI
		config, err = config.PatchV1Alpha1(func(c *v1alpha1.Config) error {
			c.ClusterConfig.ClusterNetwork.CNI = cni //nolint:staticcheck // the form of Talos 1.13
			return nil
		})
	}
	if err != nil {
		s.Fatal(err)
	}
	data, err = config.Bytes()
	if err != nil {
		s.Fatal(err)
	}
	return data
}
