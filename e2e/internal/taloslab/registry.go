package taloslab

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/talos-provision/provision/e2e/fleet"
)

const registryAddress = router + ":5000"

// CNIManifest stands in for the manifest of a CNI.
const CNIManifest = "http://" + registryAddress + "/cni.yaml"

// WorkloadImage runs until it is stopped.
const WorkloadImage = "registry.k8s.io/pause:3.10.1"

// AppImage has the program in the folder app.
const AppImage = "registry.example/app:1"

const idle = "trap exit TERM; sleep 2147483647 & wait"

// imageSource writes an image's own layer, which lies on the base layer. It has /usr/local/bin/NAME.
type imageSource func(layer *layerWriter, name, tag string) error

// writeProgram is the source of images that consist of one program of deps.sh.
func (l *Lab) writeProgram(layer *layerWriter, name, tag string) error {
	file := "usr/local/bin/" + name
	switch _, err := os.Stat(filepath.Join(l.programs, "kubernetes", tag)); {
	case name == "etcd":
		return layer.copyFile(file, filepath.Join(l.programs, "etcd", minorOf(strings.TrimPrefix(tag, "v")), "server"))
	case name == "metrics-server":
		return layer.copyFile(file, filepath.Join(l.programs, "metrics", name))
	case name == "app":
		return layer.copyFile(file, filepath.Join(l.Files, name))
	case name == daemonImage:
		return l.writeDaemon(layer)
	case name == fleet.VanillaSchematic && slices.Contains(l.releases(), tag):
		return layer.addFile("version", []byte(tag)) // the stand-in for the installer only needs its digest
	case name == "cloudnative-pg":
		return l.writeOperator(layer)
	case name == "postgresql":
		return l.writePostgres(layer)
	case name == "coredns":
		return layer.copyFile(file, filepath.Join(l.programs, "coredns", name))
	case name == "flannel":
		return layer.AddFS(os.DirFS(filepath.Join(l.programs, name, "image")))
	case name == "kubelet":
		return errors.Join(l.writeTools(layer, name), layer.copyFile(file, filepath.Join(l.programs, "kubernetes", tag, name)))
	case name == "kube-proxy" && l.services:
		return errors.Join(l.writeTools(layer, name), layer.copyFile(file, filepath.Join(l.programs, "kube-proxy", tag, name)))
	case name == "pause", name == "kube-proxy" && err == nil:
		return layer.addFile(file, []byte("#!/bin/sh\n"+idle+"\n"))
	}
	return layer.copyFile(file, filepath.Join(l.programs, "kubernetes", tag, name))
}

// writeTools adds what an image has besides its program.
func (l *Lab) writeTools(layer *layerWriter, image string) error {
	return layer.AddFS(os.DirFS(filepath.Join(l.programs, "images", image)))
}

// registry mirrors every registry. It makes an image at its first pull, and goes by the last part of its name.
type registry struct {
	source imageSource

	mu sync.Mutex
	// blobs has manifests, configs and layers by their digest, and tags the manifests by NAME:TAG.
	blobs map[string][]byte
	tags  map[string]string
	base  v1.Descriptor
}

func (l *Lab) serveRegistry(address string, source imageSource) *registry {
	l.t.Helper()
	r := &registry{source: source, blobs: map[string][]byte{}, tags: map[string]string{}}
	var err error
	r.base, err = r.addLayer(func(w *layerWriter) error {
		// Talos mounts the node's /run on the kubelet's /var/run.
		return errors.Join(w.AddFS(os.DirFS(l.programs+"/base")),
			w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "var/run/", Mode: 0o755}), w.addLink("run", "var/run"))
	})
	l.check(err)
	listener := l.Listen(address)
	mux := http.NewServeMux()
	mux.Handle("GET /v2/", r)
	mux.HandleFunc("GET /cni.yaml", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: lab-cni, namespace: kube-system}\n")
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	l.t.Cleanup(func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }() // ends with Close
	return r
}

// ServeHTTP answers GET and HEAD of /v2/NAME/manifests/REFERENCE and /v2/NAME/blobs/DIGEST.
func (r *registry) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	folder, reference := path.Split(request.URL.Path)
	name, isManifest := strings.CutSuffix(folder, "/manifests/")
	digest, blob, err := r.find(path.Base(name), reference)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	w.Header().Set("Docker-Content-Digest", digest)
	if isManifest {
		w.Header().Set("Content-Type", string(types.OCIManifestSchema1))
	}
	http.ServeContent(w, request, "", time.Time{}, bytes.NewReader(blob))
}

func (r *registry) find(name, reference string) (digest string, blob []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if blob, isDigest := r.blobs[reference]; isDigest {
		return reference, blob, nil
	}
	image := name + ":" + reference
	if r.tags[image] == "" {
		if r.tags[image], err = r.addImage(name, reference); err != nil {
			return "", nil, err
		}
	}
	return r.tags[image], r.blobs[r.tags[image]], nil
}

// hasServed reports whether a node has asked for NAME:TAG, and that image has the digest.
func (r *registry) hasServed(image, digest string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return digest != "" && r.tags[image] == digest
}

func (r *registry) addImage(name, tag string) (digest string, err error) {
	layer, err := r.addLayer(func(w *layerWriter) error { return r.source(w, name, tag) })
	if err != nil {
		return "", err
	}
	config, err := json.Marshal(v1.ConfigFile{
		OS: "linux", Architecture: "amd64",
		Config: v1.Config{Entrypoint: []string{"/usr/local/bin/" + name}, Env: []string{"PATH=/usr/local/bin:/usr/bin"}},
		RootFS: v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{r.base.Digest, layer.Digest}},
	})
	if err != nil {
		return "", err
	}
	manifest, err := json.Marshal(v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1,
		Config: r.add(types.OCIConfigJSON, config), Layers: []v1.Descriptor{r.base, layer},
	})
	return r.add(types.OCIManifestSchema1, manifest).Digest.String(), err
}

func (r *registry) addLayer(fill func(*layerWriter) error) (v1.Descriptor, error) {
	var w layerWriter
	w.Writer = tar.NewWriter(&w.layer)
	if err := errors.Join(fill(&w), w.Close()); err != nil {
		return v1.Descriptor{}, err
	}
	return r.add(types.OCIUncompressedLayer, w.layer.Bytes()), nil
}

func (r *registry) add(kind types.MediaType, blob []byte) v1.Descriptor {
	sum := sha256.Sum256(blob)
	digest := v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum[:])}
	r.blobs[digest.String()] = blob
	return v1.Descriptor{MediaType: kind, Size: int64(len(blob)), Digest: digest}
}

type layerWriter struct {
	*tar.Writer
	layer bytes.Buffer
}

func (w *layerWriter) addFile(name string, content []byte) error {
	w.layer.Grow(len(content) + 4096) // a buffer that grows by itself would take twice the memory
	err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))})
	if err == nil {
		_, err = w.Write(content)
	}
	return err
}

func (w *layerWriter) copyFile(name, source string) error {
	content, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	return w.addFile(name, content)
}

func (w *layerWriter) addLink(name, target string) error {
	return w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target})
}
