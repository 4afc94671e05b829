package talosnode

import (
	"context"
	"net"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// route refuses a call whose metadata names another node. A real worker does the same, and in
// maintenance mode Talos ignores the metadata (Talos: internal/app/apid/pkg/director/director.go). A
// real control plane would forward the call.
func (s *system) route(ctx context.Context) error {
	if s.mode == maintenance {
		return nil
	}
	for _, target := range append(metadata.ValueFromIncomingContext(ctx, "node"), metadata.ValueFromIncomingContext(ctx, "nodes")...) {
		if s.answersTo(target) {
			continue
		}
		if cfg := s.active(); cfg != nil && !cfg.Machine().Type().IsControlPlane() {
			return status.Error(codes.PermissionDenied, "no request forwarding")
		}
		return status.Errorf(codes.Unimplemented, "the emulated node does not forward a request to %s; connect to that node itself", target)
	}
	return nil
}

// answersTo reports whether a name or an address, with or without a port, is the node's own.
func (s *system) answersTo(target string) bool {
	if host, _, err := net.SplitHostPort(target); err == nil {
		target = host
	}
	name := s.chooseHostname(s.active())
	short, _, _ := strings.Cut(name, ".")
	return slices.Contains([]string{name, short, "localhost", "127.0.0.1", "::1"}, target) ||
		slices.ContainsFunc(addressesOf(s.node.hosts()), net.ParseIP(target).Equal)
}
