package bmc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
)

// Identity is what a BMC reports about its machine.
type Identity struct {
	// Vendor is Supermicro, Dell, HPE, Lenovo, Huawei, xFusion, Cisco, NVIDIA, AMI or OpenBMC, or
	// else the manufacturer as the BMC writes it.
	Vendor string
	Model  string
	// System is the Id of the ComputerSystem.
	System string
	// Name is the Name of the ComputerSystem. For a virtual machine, it is the hypervisor's name for it.
	// It is not part of the JSON form.
	Name string
	// Facts contain no placeholders. Unset values are empty.
	Facts      identity.Facts
	PowerState PowerState
	// Boot is the boot override, as BootOverride gives it.
	Boot BootOverride
	// ModeChange is what arming a boot of the kind Config.Boot would do to the BIOS.
	ModeChange ModeChange
	// Sources says where each value was read, as a Redfish path with the property after "#". Its
	// keys are vendor, model, serial, boardSerial, chassisSerial, uuid, powerState, boot, and "mac
	// <address>" for each address. With IPMI, it names the command or the area of the FRU.
	Sources map[string]string
}

// Limits for what is read of one machine, far above real values.
const (
	maxChassis    = 32
	maxInterfaces = 64
)

// Identify reads the machine's identity and power state. It changes nothing.
func (c *Client) Identify(ctx context.Context) (Identity, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	id, err := c.driver.identify(ctx)
	return id, c.explain("identify the machine", err)
}

func (c redfish) identify(ctx context.Context) (Identity, error) {
	m, sys, err := c.system(ctx)
	if err != nil {
		return Identity{}, err
	}
	id, err := c.describe(ctx, sys)
	if err == nil {
		err = c.addBoot(ctx, m, sys, &id)
		c.mu.Lock()
		m.identified = &identified{sys: sys, sources: maps.Clone(id.Sources)}
		c.mu.Unlock()
	}
	return id, err
}

// addBoot adds the boot override. It ignores a settings resource that cannot be read.
func (c *Client) addBoot(ctx context.Context, m *machine, sys *systemDocument, id *Identity) error {
	id.ModeChange = c.modeChange(m.vendor, sys)
	var at string
	var err error
	if id.Boot, at, err = c.overrideAt(ctx, m, sys); err != nil {
		if ctx.Err() != nil || errors.Is(err, ErrUnauthorized) {
			return err
		}
		c.log.DebugContext(ctx, "skipping the system settings", "reason", err)
	}
	if id.Boot != (BootOverride{}) {
		id.Sources["boot"] = at + "#/Boot"
	}
	return nil
}

func (c *Client) describe(ctx context.Context, sys *systemDocument) (Identity, error) {
	chassis, err := c.chassisOf(ctx, sys)
	if err != nil {
		return Identity{}, err
	}
	v := detect(&c.root, sys, chassis)
	if !slices.ContainsFunc(chassis, (*chassisDocument).isEnclosure) {
		chassis = append(chassis, c.enclosuresOf(ctx, v)...)
	}
	id := Identity{
		Vendor: told(v.name), Model: told(string(sys.Model)), System: sys.id(), Name: string(sys.Name),
		PowerState: powerState(sys.PowerState), Sources: map[string]string{},
	}
	for fact, property := range map[string]string{"vendor": "Manufacturer", "model": "Model", "powerState": "PowerState"} {
		if told(lookup(sys.raw, property)) != "" {
			id.Sources[fact] = sys.path + "#/" + property
		}
	}
	set := func(fact string, into *string, sources []source) {
		if value, where := find(sources, sys, chassis); value != "" {
			*into, id.Sources[fact] = value, where
		}
	}
	set("serial", &id.Facts.Serial, slices.Concat(v.serial, []source{{in: inSystem, keys: []string{"SerialNumber"}}}))
	set("boardSerial", &id.Facts.BoardSerial, v.board)
	if uuid := string(sys.UUID); identity.NormalizeUUID(uuid) != "" {
		id.Facts.UUID, id.Sources["uuid"] = uuid, sys.path+"#/UUID"
	}
	enclosures := slices.DeleteFunc(slices.Clone(chassis), func(d *chassisDocument) bool { return !d.isEnclosure() })
	if value, where := find(slices.Concat(v.chassis, []source{{in: inChassis, keys: []string{"SerialNumber"}}}), sys, enclosures); value != "" {
		id.Facts.ChassisSerial, id.Sources["chassisSerial"] = value, where
	}
	for _, search := range []func(context.Context, vendor, []*chassisDocument) (string, string){c.vendorBoard, c.genericBoard, c.boxBoard, c.cardBoard(sys)} {
		if id.Facts.BoardSerial != "" {
			break
		}
		if value, where := search(ctx, v, chassis); value != "" {
			id.Facts.BoardSerial, id.Sources["boardSerial"] = value, where
		}
	}
	c.readMACs(ctx, v, sys, chassis, &id)
	c.addFRUBoard(ctx, sys, &id)
	return id, context.Cause(ctx)
}

// told returns a text, or "" for a placeholder.
func told(s string) string {
	if identity.IsPlaceholder(s) {
		return ""
	}
	return s
}

// chassisOf reads every chassis that contains the system. These are the chassis to which the system
// links, or those that link to the system, or the only one. A drive enclosure beside the server
// (Lenovo's Chassis/3) links to no system, and its serial must not be used.
func (c *Client) chassisOf(ctx context.Context, sys *systemDocument) ([]*chassisDocument, error) {
	linked := sys.Links.value.Chassis
	paths := make([]string, 0, len(linked))
	for _, l := range linked {
		paths = append(paths, string(l))
	}
	if len(paths) == 0 && c.root.Chassis != "" {
		members, err := c.members(ctx, string(c.root.Chassis))
		if err != nil && !absent(err) {
			return nil, fmt.Errorf("list the chassis: %w", err)
		}
		paths = members
	}
	var all []*chassisDocument
	for _, p := range paths[:min(len(paths), maxChassis)] {
		d, err := c.readChassis(ctx, p)
		switch {
		case err == nil:
			all = append(all, d)
		case absent(err):
			c.log.DebugContext(ctx, "skipping a chassis", "path", p, "reason", err)
		default:
			return nil, err
		}
	}
	if len(linked) > 0 {
		return all, nil
	}
	holding := slices.DeleteFunc(slices.Clone(all), func(d *chassisDocument) bool {
		return !slices.ContainsFunc(d.Links.value.Systems, func(l link) bool { return samePath(string(l), sys.path) })
	})
	if len(holding) == 0 && len(all) == 1 && len(all[0].Links.value.Systems) == 0 {
		return all, nil
	}
	return holding, nil
}

// enclosuresOf returns the enclosing chassis for vendors whose systems link only to parts.
func (c *Client) enclosuresOf(ctx context.Context, v vendor) []*chassisDocument {
	var out []*chassisDocument
	for _, name := range v.enclosureBox {
		d, err := c.readChassis(ctx, strings.TrimRight(string(c.root.Chassis), "/")+"/"+name)
		if err != nil {
			c.log.DebugContext(ctx, "skipping an enclosure", "name", name, "reason", err)
			continue
		}
		out = append(out, d)
	}
	return out
}

func (c *Client) readChassis(ctx context.Context, path string) (*chassisDocument, error) {
	var raw json.RawMessage
	if _, err := c.get(ctx, path, &raw); err != nil {
		return nil, fmt.Errorf("read a chassis: %w", err)
	}
	d := &chassisDocument{path: path, raw: raw}
	if err := json.Unmarshal(raw, d); err != nil {
		return nil, fmt.Errorf("read a chassis: %w", &badDocument{path: path, err: err})
	}
	return d, nil
}

// denied reports whether the BMC withholds a resource, for whatever reason. It may well exist.
func denied(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.status == http.StatusForbidden || errors.Is(err, ErrPasswordChange)
}

// absent reports whether a resource does not exist, or not for this account.
func absent(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && (r.status == http.StatusNotFound || r.status == http.StatusForbidden || r.status == http.StatusGone ||
		r.status == http.StatusMethodNotAllowed || r.status == http.StatusNotImplemented)
}
