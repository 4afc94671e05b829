package httpboot

import (
	"bytes"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// configPrefix is the path from which a machine config can be fetched once, with its token.
const configPrefix = "/config/"

// configPatience is how long a machine may take to acknowledge its config.
const configPatience = 10 * time.Second

// ConfigArg is the kernel argument that makes Talos fetch its machine config.
const ConfigArg = "talos.config="

// Handout is a machine config for one machine.
type Handout struct {
	// Data is the config. It may only be used for the answer (I9).
	Data []byte
	// Done is called once. sent says whether all of Data is known to have reached the machine.
	Done func(sent bool)
}

// ConfigURL is the URL of the config behind a token.
func ConfigURL(base, token string) string { return base + configPrefix + token }

// serveConfig returns a machine config for a one-time token. A HEAD does not use the token up.
// Every refusal looks the same, so that nobody learns which tokens exist.
func (h *Handler) serveConfig(w *response, r *http.Request, token string) {
	if h.opts.HandOut == nil || r.Method != http.MethodGet || token == "" || strings.Contains(token, "/") {
		notFound(w)
		return
	}
	from := source(r)
	handout, ok := h.opts.HandOut(token, from)
	if !ok {
		h.log.Warn("a machine config was requested with a token that is unknown, already used or another machine's", "source", from)
		notFound(w)
		return
	}
	header := w.Header()
	header.Set("Content-Type", "application/yaml")
	header.Set("Content-Length", strconv.Itoa(len(handout.Data)))
	header.Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	n, err := io.Copy(w, bytes.NewReader(handout.Data))
	sent := err == nil && n == int64(len(handout.Data))
	if flushErr := http.NewResponseController(w).Flush(); flushErr != nil {
		sent = false
	}
	// The kernel accepts the whole config at once. Only the acknowledgements show what has reached
	// the machine.
	connection, _ := r.Context().Value(rawKey{}).(*rawConn)
	sent = sent && connection.acknowledged(r.Context(), configPatience)
	h.log.Info("served a machine config", "source", from, "whole", sent)
	handout.Done(sent)
}

// HandOuter returns the config behind a token if the token is valid for a machine at that address.
// The token stays reserved until Done is called.
type HandOuter func(token string, source netip.Addr) (Handout, bool)
