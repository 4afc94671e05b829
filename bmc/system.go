package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
)

const (
	defaultSystems = "/redfish/v1/Systems"
	// maxMembers and maxPages limit a collection. Every member is requested, and the pages of some
	// collections never end.
	maxMembers = 256
	maxPages   = 32
)

// system returns the machine and a new reading of its system. The first call chooses the system.
func (c redfish) system(ctx context.Context) (*machine, *systemDocument, error) {
	c.mu.Lock()
	m := c.chosen
	c.mu.Unlock()
	if m != nil {
		sys, err := c.readSystem(ctx, m.path, readTries)
		return m, sys, err
	}
	sys, err := c.choose(ctx)
	if err != nil {
		return nil, nil, err
	}
	m = &machine{path: sys.path, vendor: detect(&c.root, sys, nil)}
	c.mu.Lock()
	c.chosen = m
	c.mu.Unlock()
	c.log.DebugContext(ctx, "system chosen", "system", sys.path, "vendor", m.vendor.name)
	return m, sys, nil
}

func (c *Client) readSystem(ctx context.Context, path string, tries int) (*systemDocument, error) {
	var raw json.RawMessage
	etag, err := c.fetch(ctx, request{method: http.MethodGet, path: path}, tries, &raw)
	if err != nil {
		return nil, fmt.Errorf("read the system: %w", err)
	}
	d := &systemDocument{path: path, raw: raw}
	if err := json.Unmarshal(raw, d); err != nil {
		return nil, fmt.Errorf("read the system: %w", &badDocument{path: path, err: err})
	}
	if d.etag = etag; etag == "" {
		d.etag = string(d.ETag)
	}
	return d, nil
}

// errTooMany is the error for a list that is longer than any server's.
var errTooMany = fmt.Errorf("it lists more than %d members, or %d pages of them", maxMembers, maxPages)

// members returns the members of a collection in the BMC's order.
func (c *Client) members(ctx context.Context, path string) ([]string, error) {
	var out []string
	collection, seen, listed := path, map[string]bool{}, map[string]bool{}
	for range maxPages {
		if path == "" || seen[path] {
			return out, nil
		}
		seen[path] = true
		var page collectionDocument
		if _, err := c.get(ctx, path, &page); err != nil {
			return out, err
		}
		for _, m := range page.Members {
			if m == "" || listed[string(m)] {
				continue
			}
			if len(out) == maxMembers {
				return out, fmt.Errorf("list %s: %w", collection, errTooMany)
			}
			listed[string(m)] = true
			out = append(out, string(m))
		}
		path = string(page.NextLink)
	}
	if path != "" && !seen[path] {
		return out, fmt.Errorf("list %s: %w", collection, errTooMany)
	}
	return out, nil
}

// Systems lists the machines behind the BMC by their names for Config.System. These are the systems
// that can be reset and booted from the network. Most BMCs have one.
func (c *Client) Systems(ctx context.Context) ([]string, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	names, err := c.driver.systems(ctx)
	return names, c.explain("list the systems", err)
}

func (c redfish) systems(ctx context.Context) ([]string, error) {
	members, err := c.members(ctx, cmp.Or(string(c.root.Systems), defaultSystems))
	if err != nil {
		return nil, err
	}
	if len(members) == 1 {
		return []string{lastElement(members[0])}, nil
	}
	systems, _, err := c.readAll(ctx, members, 1)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, s := range bootable(systems) {
		names = append(names, s.id())
	}
	return names, nil
}

// choose finds the system that Config describes. It never takes just the first of several, because
// accelerator boards and hypervisors are systems too.
func (c *Client) choose(ctx context.Context) (*systemDocument, error) {
	// Sometimes CIMC omits the link from the root (check_redfish#148).
	members, err := c.members(ctx, cmp.Or(string(c.root.Systems), defaultSystems))
	if err != nil && (!absent(err) || denied(err)) {
		return nil, fmt.Errorf("list the systems: %w", err)
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("%w: it has no systems at all, so it may be an enclosure manager", ErrNoSystem)
	}
	if c.cfg.System != "" {
		return c.named(ctx, members)
	}
	if len(members) == 1 {
		return c.readSystem(ctx, members[0], readTries)
	}
	systems, failed, err := c.readAll(ctx, members, 1)
	if err != nil {
		return nil, err
	}
	// Some members cannot be read for a long time, such as a GPU board while the host is off
	// (infra-controller#5418). This only matters if the other systems do not decide.
	if len(failed) > 0 && len(bootable(systems)) != 1 {
		again, _, err := c.readAll(ctx, failed, readTries)
		if err != nil {
			return nil, err
		}
		systems = append(systems, again...)
	}
	if len(systems) == 0 { // this returns the reason
		return c.readSystem(ctx, members[0], 1)
	}
	return c.decide(ctx, systems, len(members))
}

func (c *Client) named(ctx context.Context, members []string) (*systemDocument, error) {
	want := strings.TrimSpace(c.cfg.System)
	for _, m := range members {
		if samePath(m, localPath(want)) || strings.EqualFold(lastElement(m), want) {
			return c.readSystem(ctx, m, readTries)
		}
	}
	systems, _, err := c.readAll(ctx, members, 2)
	if err != nil {
		return nil, err
	}
	for _, s := range systems {
		if strings.EqualFold(string(s.ID), want) || strings.EqualFold(string(s.Name), want) {
			return s, nil
		}
	}
	ids := make([]string, 0, len(members))
	for _, m := range members {
		ids = append(ids, lastElement(m))
	}
	return nil, fmt.Errorf("%w: bmc.system is %q, and it has %s", ErrNoSystem, want, strings.Join(ids, ", "))
}

// readAll reads every system, and returns the paths of those that failed. It stops at an error that
// all of them would have.
func (c *Client) readAll(ctx context.Context, members []string, tries int) (systems []*systemDocument, failed []string, err error) {
	for _, m := range members {
		s, err := c.readSystem(ctx, m, tries)
		switch {
		case err == nil:
			systems = append(systems, s)
		case errors.Is(err, ErrUnauthorized) || ctx.Err() != nil:
			return nil, nil, err
		default:
			c.log.DebugContext(ctx, "skipping a system", "path", m, "reason", err)
			failed = append(failed, m)
		}
	}
	return systems, failed, nil
}

// decide chooses by identity first, and then by what the systems can do.
func (c *Client) decide(ctx context.Context, systems []*systemDocument, total int) (*systemDocument, error) {
	var reason string
	if expected := c.cfg.Expected; known(expected) {
		s, why, err := c.byIdentity(ctx, systems, expected)
		if s != nil || err != nil {
			return s, err
		}
		reason = why
	}
	able := bootable(systems)
	if len(able) == 1 {
		why, err := c.contradicts(ctx, able[0])
		if err != nil {
			return nil, err
		}
		if why == "" {
			return able[0], nil
		}
		reason = why
	}
	var list []string
	for _, s := range systems {
		list = append(list, s.summary())
	}
	if missing := total - len(systems); missing > 0 {
		list = append(list, fmt.Sprintf("%d that could not be read", missing))
	}
	err := fmt.Errorf("%w, of which %d can be reset and boot from the network: %s", ErrAmbiguousSystem, len(able), strings.Join(list, ", "))
	if reason != "" {
		err = fmt.Errorf("%w; %s", err, reason)
	}
	return nil, err
}

// contradicts says why the only possible system is not the expected one. If several systems share
// an address, it may well be another machine, and not only a mistake in the inventory. Therefore
// nothing is chosen (I1).
func (c *Client) contradicts(ctx context.Context, s *systemDocument) (string, error) {
	if !known(c.cfg.Expected) {
		return "", nil
	}
	id, err := c.describe(ctx, s)
	if err != nil {
		return "", err
	}
	if key, agrees, why := identity.Compare([]identity.Facts{c.cfg.Expected}, id.Facts); key != "" && !agrees {
		return why, nil
	}
	return "", nil
}

func known(f identity.Facts) bool {
	return f.Serial != "" || f.BoardSerial != "" || f.ChassisSerial != "" || f.UUID != "" || len(f.MACs) > 0
}

// byIdentity finds the one system that matches the expected facts. If there is none, it returns nil
// and the reason.
func (c *Client) byIdentity(ctx context.Context, systems []*systemDocument, expected identity.Facts) (*systemDocument, string, error) {
	candidates := make([]identity.Candidate, 0, len(systems))
	byPath := map[string]*systemDocument{}
	for _, s := range systems {
		id, err := c.describe(ctx, s)
		if err != nil {
			return nil, "", err
		}
		candidates = append(candidates, identity.Candidate{Name: s.path, Facts: []identity.Facts{id.Facts}})
		byPath[s.path] = s
	}
	verdict := identity.NewIndex(candidates).Match(expected)
	if verdict.Outcome == identity.Match {
		return byPath[verdict.Name], "", nil
	}
	return nil, verdict.Reason, nil
}

// bootable returns the systems that can be reset and booted from the network. Operating systems and
// hypervisors cannot, although they appear as systems.
func bootable(systems []*systemDocument) []*systemDocument {
	var out []*systemDocument
	for _, s := range systems {
		if s.hasReset() && s.bootsNetwork() && !strings.EqualFold(string(s.SystemType), "OS") {
			out = append(out, s)
		}
	}
	return out
}

// summary describes a system for a person who has to choose.
func (s *systemDocument) summary() string {
	var about []string
	for _, v := range []string{string(cmp.Or(s.Model, s.Name)), string(s.SerialNumber)} {
		if v = told(v); v != "" {
			about = append(about, v)
		}
	}
	if !s.hasReset() || !s.bootsNetwork() {
		about = append(about, "cannot be reset and network booted")
	}
	if len(about) == 0 {
		return s.id()
	}
	return fmt.Sprintf("%s (%s)", s.id(), strings.Join(about, ", "))
}
