package talos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/protobuf"
	"github.com/cosi-project/runtime/pkg/state"
	configpb "github.com/siderolabs/talos/pkg/machinery/api/resource/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"google.golang.org/protobuf/proto"
	"gopkg.in/yaml.v3"

	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// nodeConfig is the machine config from its resource without parsing. The client's own type would
// parse it, and refuse documents that are newer than the client.
type nodeConfig []byte

// UnmarshalProto keeps the YAML.
func (n *nodeConfig) UnmarshalProto(_ *resource.Metadata, data []byte) error {
	var spec configpb.MachineConfigSpec
	if err := proto.Unmarshal(data, &spec); err != nil {
		return fmt.Errorf("decoding the resource of the machine config: %w", err)
	}
	*n = spec.GetYamlMarshalled()
	return nil
}

// readConfig returns the machine config of the node. It contains secrets. Reading it needs the
// role os:admin.
func readConfig(ctx context.Context, c *session) ([]byte, error) {
	return readConfigByID(ctx, c, config.ActiveID)
}

func readConfigByID(ctx context.Context, c *session, id resource.ID) ([]byte, error) {
	pointer := resource.NewMetadata(config.NamespaceName, config.MachineConfigType, id, resource.VersionUndefined)
	r, err := c.State().Get(ctx, pointer, state.WithGetUnmarshalOptions(state.WithSkipProtobufUnmarshal()))
	if err != nil {
		return nil, err
	}
	raw, ok := r.(*protobuf.Resource)
	if !ok {
		return nil, errors.New("the client decoded the machine config")
	}
	var data nodeConfig
	if err := raw.Unmarshal(&data); err != nil {
		return nil, err
	}
	return data, nil
}

// installSection contains the values of a machine config that an upgrade needs.
type installSection struct {
	ExtraKernelArgs   []string `yaml:"extraKernelArgs"`
	GrubUseUKICmdline bool     `yaml:"grubUseUKICmdline"`
	// etcdImage is cluster.etcd.image, or the image of an EtcdMemberConfig.
	etcdImage string
	isGiven   bool
}

// toLegacy returns the keys about GRUB in the type of Talos, or nil for a config without machine.install.
func (s installSection) toLegacy() *v1alpha1.InstallConfig {
	if !s.isGiven {
		return nil
	}

	return &v1alpha1.InstallConfig{InstallGrubUseUKICmdline: &s.GrubUseUKICmdline}
}

// installSectionOf finds machine.install in the documents of a config. It does not return the
// decoder's errors, because they contain values (I9).
func installSectionOf(data []byte) (installSection, error) {
	var found installSection
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document struct {
			Kind string `yaml:"kind"`
			// Image has other types in other kinds.
			Image   yaml.Node `yaml:"image"`
			Machine struct {
				Install *installSection `yaml:"install"`
			} `yaml:"machine"`
			Cluster struct {
				Etcd struct {
					Image string `yaml:"image"`
				} `yaml:"etcd"`
			} `yaml:"cluster"`
		}
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return found, errors.New("this version of provision cannot parse its machine config; check machine.install in it")
		}
		if document.Machine.Install != nil {
			document.Machine.Install.etcdImage = found.etcdImage
			found = *document.Machine.Install
			found.isGiven = true
		}
		if image := document.Cluster.Etcd.Image; image != "" {
			found.etcdImage = image
		}
		if document.Kind == "EtcdMemberConfig" {
			found.etcdImage = document.Image.Value
		}
	}
}
