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
	s.eventually("the nodes are checked", n.healthSays(podsReady, "all k8s nodes to report ready: OK"))

	config, err := configloader.NewFromBytes(n.original())
	if err == nil { // a merged patch would keep the URLs of a custom CNI
		config, err = config.PatchV1Alpha1(func(c *v1alpha1.Config) error {
			c.ClusterConfig.ClusterNetwork.CNI = &v1alpha1.CNIConfig{CNIName: constants.NoneCNI} //nolint:staticcheck // the form of Talos 1.13
			return nil
		})
	}
	if err != nil {
		s.Fatal(err)
	}
	data, err := config.Bytes()
	if err != nil {
		s.Fatal(err)
	}
	n.apply(data)
	s.eventually("the nodes are skipped", n.healthSays(podsReady, "all k8s nodes to report ready: SKIP", "coredns to report ready: SKIP"))
}
