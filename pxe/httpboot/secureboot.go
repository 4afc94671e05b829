package httpboot

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/pxe/assets"
)

// With Secure Boot, firmware only starts signed programs. Talos signs a UKI, which is one EFI
// program with kernel, initramfs and kernel arguments, and ignores other arguments. iPXE is not
// signed and cannot be used. The firmware itself loads the UKI by UEFI HTTP boot from this path.
const ukiPrefix = "/uki/"

// maxUKIURL makes the URL fit into the file field of the DHCP header, because some firmware reads
// nothing else.
const maxUKIURL = 127

// UKIURL is the URL that DHCP or the BMC gives to the firmware of a Secure Boot machine: base,
// without a slash at its end, and UKIPath.
func UKIURL(base, key, arch string) (string, error) {
	path, err := UKIPath(key, arch)
	if err != nil {
		return "", err
	}
	full := strings.TrimRight(base, "/") + path
	if err := checkBootURL(full); err != nil {
		return "", fmt.Errorf("build the UKI URL: %w", err)
	}
	return full, nil
}

// UKIPath returns /uki/<key>/<arch>.efi. key is a MAC or the UUID of the machine, and arch is amd64
// or arm64. The file is only served while the machine is armed. The path ends in .efi and has no
// query, because firmware recognises the type of the file by its end (edk2 HttpBootSupport.c).
func UKIPath(key, arch string) (string, error) {
	facts, ok := ukiFacts(key)
	switch {
	case !ok:
		return "", fmt.Errorf("build the UKI URL: %q is neither a MAC nor a UUID; give the node one", key)
	case arch != "amd64" && arch != "arm64":
		return "", fmt.Errorf("build the UKI URL: architecture %q has none; use one of amd64 or arm64", arch)
	}
	name := facts.UUID
	if name == "" {
		name = strings.ReplaceAll(facts.MACs[0], ":", "-")
	}
	return ukiPrefix + name + "/" + arch + ".efi", nil
}

// checkBootURL returns an error if UEFI HTTP boot cannot load from a URL. It needs plain http, a
// path that ends in .efi, no query, and a length that fits into every field of a DHCP answer.
func checkBootURL(text string) error {
	u, err := url.Parse(text)
	if err != nil {
		return fmt.Errorf("boot URL: %w", err)
	}
	switch {
	case u.Scheme != "http" || u.Host == "" || u.User != nil:
		return fmt.Errorf("boot URL %q is not a plain http URL; use the form http://ADDRESS:PORT/…", u.Redacted())
	case !strings.HasSuffix(u.Path, ".efi"):
		return fmt.Errorf("boot URL %q does not end in .efi, which firmware needs to detect the file type", text)
	case strings.ContainsAny(text, "?#"):
		return fmt.Errorf("boot URL %q has a query, which hides the .efi suffix from firmware", text)
	case len(text) > maxUKIURL:
		return fmt.Errorf("boot URL %q has %d characters, DHCP allows %d; use an address instead of a long name", text, len(text), maxUKIURL)
	}
	return nil
}

func ukiFacts(key string) (identity.Facts, bool) {
	if mac := identity.NormalizeMAC(key); mac != "" {
		return identity.Facts{MACs: []string{mac}}, true
	}
	if uuid := identity.NormalizeUUID(key); uuid != "" {
		return identity.Facts{UUID: uuid}, true
	}
	return identity.Facts{}, false
}

// serveUKI answers the firmware of a Secure Boot machine. An armed node gets its signed UKI. Every
// other machine gets 404, and its firmware continues with the next boot entry, the disk (I3).
func (h *Handler) serveUKI(w *response, r *http.Request, tail string) {
	key, file, _ := strings.Cut(tail, "/")
	facts, ok := ukiFacts(key)
	arch, isEFI := strings.CutSuffix(file, ".efi")
	if !ok || !isEFI || (arch != "amd64" && arch != "arm64") {
		notFound(w)
		return
	}
	req := Request{Facts: facts, Arch: arch, Platform: "efi", Source: source(r), Firmware: true, Head: r.Method == http.MethodHead}
	answer := h.decide(r.Context(), req)
	if answer.Kind == Install && !answer.SecureBoot {
		answer = answer.refused(errors.New("it requested the signed UKI, but the inventory does not set secureBoot"))
	}
	if !req.Head {
		h.tell(req, answer)
	}
	if answer.Kind != Install {
		// This includes Wait, because firmware cannot wait. The controller starts the next boot.
		notFound(w)
		return
	}
	h.serveFile(w, r, assets.UKI(answer.Schematic, answer.Version, arch, true))
}

// decide asks the director, and replaces an answer that cannot be carried out with a local boot.
func (h *Handler) decide(ctx context.Context, req Request) Answer {
	answer := Answer{Reason: "no controller is configured to decide what to install"}
	if h.opts.Director != nil {
		answer = h.opts.Director.Direct(ctx, req)
	}
	checked := answer.check(req)
	if checked.Kind != answer.Kind {
		h.log.Error("cannot serve the boot chosen for a machine", "node", answer.Node, "source", req.Source, "reason", checked.Reason)
	}
	return checked
}
