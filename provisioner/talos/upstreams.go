package talos

import (
	"context"
	"errors"
	"fmt"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/protobuf"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"gopkg.in/yaml.v3"
)

var errNoNameServer = errors.New("no name server answers")

// checkContainerUpstreams returns errNoNameServer if Talos runs in a container, and all upstreams of its host DNS are down.
// Talos itself keeps the runtime's resolv.conf there, so only pods use the config's name servers (controllers/network/etcfile.go).
func checkContainerUpstreams(ctx context.Context, c *session, host string) error {
	_, isContainer, err := readVersion(ctx, c)
	if err != nil || !isContainer {
		return err
	}

	kind := resource.NewMetadata(network.NamespaceName, network.DNSUpstreamType, "", resource.VersionUndefined)

	upstreams, err := c.COSI.List(ctx, kind, state.WithListUnmarshalOptions(state.WithSkipProtobufUnmarshal()))
	if err != nil {
		return callError(ctx, "listing the name servers", host, err)
	}

	if len(upstreams.Items) == 0 { // host DNS is off
		return nil
	}

	for _, upstream := range upstreams.Items {
		if isHealthy, err := readUpstreamHealth(upstream); err != nil || isHealthy {
			return err
		}
	}

	return errNoNameServer
}

// readUpstreamHealth goes through YAML, because the resource has no protobuf form.
func readUpstreamHealth(upstream resource.Resource) (bool, error) {
	raw, ok := upstream.(*protobuf.Resource)
	if !ok {
		return false, errors.New("the client decoded a name server")
	}

	message, err := raw.Marshal()
	if err != nil {
		return false, fmt.Errorf("encoding the name server %s: %w", upstream.Metadata().ID(), err)
	}

	var spec struct {
		Healthy string `yaml:"healthy"`
	}

	if err := yaml.Unmarshal([]byte(message.GetSpec().GetYamlSpec()), &spec); err != nil {
		return false, fmt.Errorf("decoding the name server %s: %w", upstream.Metadata().ID(), err)
	}

	return spec.Healthy == "true", nil
}
