package cluster_test

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/meta"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"go.yaml.in/yaml/v4"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// observation has what a node has made of its config. A key is a subject, such as "StaticPods.kubernetes kube-apiserver",
// "file /etc/hosts" or "service cri", and its value is YAML.
type observation map[string]string

// listRenderedFolders returns the folders with the files that Talos renders from a node's config.
func listRenderedFolders(c *taloslab.Cluster, n *taloslab.Node) []string {
	if slices.Index(c.Nodes, n) < c.ControlPlanes {
		return []string{"/etc", constants.KubebernetesStaticConfigDir, constants.KubebernetesStaticSecretsDir}
	}
	return []string{"/etc"}
}

type renderedFile struct{ Mode, Owner, Link, Content string }

func observeNode(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster, n *taloslab.Node) observation {
	t.Helper()
	talos := connect(t, c, n)
	var seen observation
	l.Await(time.Minute, func(ctx context.Context) error {
		seen = observation{}
		failed := errors.Join(seen.addResources(ctx, talos), seen.addServices(ctx, talos))
		for _, folder := range listRenderedFolders(c, n) {
			failed = errors.Join(failed, seen.addFiles(ctx, talos, folder))
		}
		return failed
	})
	node := nodesOf(t, l, c)[n.Name]
	err := errors.Join(
		seen.add("node labels", node.Labels),
		seen.add("node annotations", node.Annotations),
		seen.add("node sysctl", hasSysctl(c, n)),
		seen.add("node spec", node.Spec),
		seen.add("node pods", node.Status.Capacity.Pods().Value()),
	)
	if err != nil {
		t.Fatal(err)
	}
	return seen
}

func (o observation) add(subject string, value any) error {
	text, err := yaml.Marshal(value)
	o[subject] = string(text)
	return err
}

// addResources reads each type in its default namespace. The other namespaces hold the layers that Talos merges into it.
func (o observation) addResources(ctx context.Context, talos *client.Client) error {
	definitions, err := safe.StateListAll[*meta.ResourceDefinition](ctx, talos.State())
	if err != nil {
		return err
	}
	for definition := range definitions.All() {
		spec := definition.TypedSpec()
		kind := resource.NewMetadata(spec.DefaultNamespace, spec.Type, "", resource.VersionUndefined)
		list, err := talos.State().List(ctx, kind, state.WithListUnmarshalOptions(state.WithSkipProtobufUnmarshal()))
		if err != nil {
			return fmt.Errorf("listing %s: %w", spec.Type, err)
		}
		name := strings.TrimSuffix(spec.Type, ".talos.dev")
		for _, item := range list.Items {
			if err := o.add(name+" "+item.Metadata().ID(), item.Spec()); err != nil {
				return err
			}
		}
	}
	return nil
}

// addServices notes when each service last began to run. A health check also adds an event, but keeps the state
// (system/service_runner.go).
func (o observation) addServices(ctx context.Context, talos *client.Client) error {
	list, err := talos.ServiceList(ctx)
	if err != nil {
		return err
	}
	for _, service := range list.GetMessages()[0].GetServices() {
		previous := ""
		for _, event := range service.GetEvents().GetEvents() {
			if event.GetState() == "Running" && previous != "Running" {
				o["service "+service.GetId()] = "started: " + event.GetTs().AsTime().Format(time.RFC3339Nano)
			}
			previous = event.GetState()
		}
	}
	return nil
}

func (o observation) addFiles(ctx context.Context, talos *client.Client, folder string) error {
	stream, err := talos.Copy(ctx, folder)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	unpacked, err := gzip.NewReader(stream)
	if err != nil {
		return fmt.Errorf("copying %s: %w", folder, err)
	}
	archive := tar.NewReader(unpacked)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, stream) // Talos reports a failure after the archive
			return err
		}
		if err != nil {
			return fmt.Errorf("copying %s: %w", folder, err)
		}
		content, err := io.ReadAll(archive)
		if err != nil {
			return err
		}
		file := renderedFile{
			Mode: header.FileInfo().Mode().String(), Owner: fmt.Sprintf("%d:%d", header.Uid, header.Gid),
			Link: header.Linkname, Content: string(content),
		}
		if err := o.add("file "+path.Join(folder, header.Name), file); err != nil {
			return err
		}
	}
}
