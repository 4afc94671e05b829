package fleet

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/inventory/schematic"
)

// factory is a local Image Factory. It serves a file for every schematic, version and architecture,
// and remembers the version of each file.
type factory struct {
	server *http.Server
	url    string
	size   int
	// extensions are those of Config.
	extensions []string
	// bootFile is nil if the files are stand-ins.
	bootFile func(version, name string) ([]byte, error)

	mu       sync.Mutex
	requests int
	versions map[string]image // by the SHA-256 of a file in hex
	// schematics are the registered ones, by ID. If it is nil, every schematic exists.
	schematics map[string]bool
	texts      map[string]string // of those that were sent, by ID
}

// image is the version and schematic of a file.
type image struct{ version, schematic string }

func startFactory(ctx context.Context, address netip.Addr, config Config) (*factory, error) {
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", netip.AddrPortFrom(address, 0).String())
	if err != nil {
		return nil, fmt.Errorf("start the local image factory: %w", err)
	}
	f := &factory{url: "http://" + listener.Addr().String(), size: config.ImageSize, extensions: config.Extensions, versions: map[string]image{}, texts: map[string]string{}}
	if config.Rack != nil {
		f.bootFile = config.Rack.BootFile
	}
	if config.RegisterSchematics {
		f.schematics = map[string]bool{VanillaSchematic: true}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /image/{schematic}/{version}/{name}", f.serve)
	mux.HandleFunc("POST /schematics", f.register)
	mux.HandleFunc("GET /schematics/{schematic}", f.serveSchematic)
	mux.HandleFunc("GET /versions", func(w http.ResponseWriter, r *http.Request) {
		if len(config.Releases) == 0 {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(config.Releases)
	})
	mux.HandleFunc("GET /version/{version}/extensions/official", f.listExtensions)
	f.server = &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = f.server.Serve(listener) }() // ends with close
	return f, nil
}

// register stores a schematic. The Image Factory builds images only for stored schematics, and answers
// 404 for others, in its registry too (siderolabs/image-factory, internal/frontend/http/registry.go). It
// hashes the schematic as it marshals it, so this one accepts only that form.
func (f *factory) register(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	id := fmt.Sprintf("%x", sha256.Sum256(text))
	f.mu.Lock()
	f.texts[id] = string(text)
	if f.schematics != nil {
		f.schematics[id] = true
	}
	f.mu.Unlock()
	w.WriteHeader(http.StatusCreated)
	_, _ = fmt.Fprintf(w, `{"id": %q}`, id)
}

// serveSchematic answers as in docs/api.md of siderolabs/image-factory v1.9.1.
func (f *factory) serveSchematic(w http.ResponseWriter, r *http.Request) {
	text := f.text(r.PathValue("schematic"))
	if text == "" {
		http.NotFound(w, r)
		return
	}

	w.Header().Set("Content-Type", "application/yaml")
	_, _ = io.WriteString(w, text)
}

// listExtensions answers as in docs/api.md of siderolabs/image-factory.
func (f *factory) listExtensions(w http.ResponseWriter, r *http.Request) {
	if len(f.extensions) == 0 {
		http.NotFound(w, r)
		return
	}
	type extension struct {
		Name string `json:"name"`
		Ref  string `json:"ref"`
	}
	list := make([]extension, 0, len(f.extensions))
	for _, name := range f.extensions {
		list = append(list, extension{Name: name, Ref: "registry.example/" + name + ":" + r.PathValue("version")})
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(list)
}

// buildError returns why the images of a schematic get a 400. The Image Factory only looks for its extensions when it
// builds one (siderolabs/image-factory, EnhanceFromSchematic in internal/profile/profile.go).
func (f *factory) buildError(id, version string) error {
	parsed, _ := schematic.Parse([]byte(f.text(id))) // an unknown schematic has no extensions
	for _, name := range parsed.Customization.SystemExtensions.OfficialExtensions {
		if len(f.extensions) > 0 && !slices.Contains(f.extensions, name) {
			return fmt.Errorf("official extension %q is not available for Talos version %s", name, version)
		}
	}
	return nil
}

func (f *factory) has(schematic string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.schematics == nil || f.schematics[schematic]
}

func (f *factory) text(schematic string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.texts[schematic]
}

func (f *factory) serve(w http.ResponseWriter, r *http.Request) {
	content, err := f.content(r.PathValue("schematic"), r.PathValue("version"), r.PathValue("name"))
	if err != nil || !f.has(r.PathValue("schematic")) {
		http.NotFound(w, r)
		return
	}
	if err := f.buildError(r.PathValue("schematic"), r.PathValue("version")); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	digest := sha256.Sum256(content)
	f.mu.Lock()
	f.requests++
	f.versions[hex.EncodeToString(digest[:])] = image{r.PathValue("version"), r.PathValue("schematic")}
	f.mu.Unlock()
	w.Header().Set("Content-Length", strconv.Itoa(len(content)))
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(content)
}

// content returns the content of a file. A stand-in differs between files and is the same for every
// request.
func (f *factory) content(schematic, version, name string) ([]byte, error) {
	if f.bootFile != nil {
		return f.bootFile(version, name)
	}
	line := fmt.Sprintf("stand-in for %s of Talos %s, schematic %s\n", name, version, schematic)
	if strings.HasSuffix(name, "-secureboot-uki.efi") {
		line = firmware.SignedUKI + ", " + line
	}
	return bytes.Repeat([]byte(line), f.size/len(line)+1), nil
}

// origin returns the Talos version and schematic of the kernel with this SHA-256. Both are "" if
// the file is not from this factory.
func (f *factory) origin(sha256 string) (version, schematic string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	of := f.versions[sha256]
	return of.version, of.schematic
}

// readMedium reads a virtual medium, as a BMC does for its machine, and returns the Talos version
// and schematic on it.
func (f *Fleet) readMedium(ctx context.Context, uri string) (version, schematic string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, uri, http.NoBody)
	if err != nil {
		return "", "", fmt.Errorf("read the medium: %w", err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", "", fmt.Errorf("read the medium: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return "", "", fmt.Errorf("read the medium %s: the server answers %s", uri, response.Status)
	}
	digest := sha256.New()
	if _, err := io.Copy(digest, response.Body); err != nil {
		return "", "", fmt.Errorf("read the medium %s: %w", uri, err)
	}
	version, schematic = f.factory.origin(hex.EncodeToString(digest.Sum(nil)))
	return version, schematic, nil
}

func (f *factory) fetches() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.requests
}

func (f *factory) close() error {
	if err := f.server.Close(); err != nil && !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
