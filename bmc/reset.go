package bmc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/stmcginnis/gofish/schemas"
)

// powerButton toggles the power. It is pressed only while the machine shows On, and never again if
// it may have been pressed.
const powerButton = schemas.PushPowerButtonResetType

// resets describes how to reset a system.
type resets struct {
	target string
	types  []text
}

func (r resets) offers(kind schemas.ResetType) bool { return contains(r.types, string(kind)) }

// spelled returns a reset type as the BMC writes it.
func (r resets) spelled(kind schemas.ResetType) string { return spelled(r.types, string(kind)) }

// defaultResets are used if the BMC lists none.
func defaultResets() []text {
	return []text{text(schemas.OnResetType), text(schemas.ForceOffResetType), text(schemas.ForceRestartResetType), text(schemas.GracefulShutdownResetType)}
}

// resetsOf returns the reset types from the action, or from its ActionInfo (newer Supermicro,
// OpenBMC), which is read only once. If there are none, it returns the defaults.
func (c *Client) resetsOf(ctx context.Context, m *machine, sys *systemDocument) (resets, error) {
	action := sys.Actions.value.Reset.value
	out := resets{target: below(sys.path, string(action.Target)), types: action.Types}
	if out.target == "" {
		out.target = strings.TrimRight(sys.path, "/") + "/Actions/ComputerSystem.Reset"
	}
	if len(out.types) > 0 {
		return out, nil
	}
	c.mu.Lock()
	known := m.resets
	c.mu.Unlock()
	if known != nil {
		return *known, nil
	}
	var err error
	if action.Info != "" {
		var info actionInfoDocument
		_, err = c.fetch(ctx, request{method: http.MethodGet, path: string(action.Info)}, 3, &info)
		if err != nil && (errors.Is(err, ErrUnauthorized) || ctx.Err() != nil) {
			return resets{}, err
		}
		for _, p := range info.Parameters {
			if strings.EqualFold(string(p.Name), "ResetType") && len(p.Values) > 0 {
				out.types = p.Values
			}
		}
	}
	if len(out.types) == 0 {
		out.types = defaultResets()
	}
	if err == nil || absent(err) {
		c.mu.Lock()
		m.resets = &out
		c.mu.Unlock()
	}
	return out, nil
}

// presser sends resets, and tries the next type if one is refused.
type presser struct {
	c       *Client
	kinds   []schemas.ResetType
	want    PowerState // the state that ends it; "" for a restart, which has none
	resets  *resets
	failed  int // errors that may pass
	refused error
}

// maxFailed limits such errors for one reset type.
const maxFailed = 5

// press sends one reset. yes means that the BMC accepted it, or may have. After an error that is
// not final, the caller reads the state again. The machine may have the wanted state already,
// because BMCs refuse a reset that would change nothing (409, 400).
func (p *presser) press(ctx context.Context, sys *systemDocument) (yes bool, err error) {
	if err := p.prepare(ctx, sys); err != nil {
		return false, err
	}
	if len(p.kinds) == 0 {
		return false, fmt.Errorf("%w (it offers %s): %w", ErrPowerRefused, joined(p.resets.types), p.refused)
	}
	toggles := p.kinds[0] == powerButton
	if toggles && powerState(sys.PowerState) != On {
		return false, nil
	}
	err = p.send(ctx, sys)
	r, ok := errors.AsType[*refusal](err)
	switch {
	case err == nil:
		p.c.log.InfoContext(ctx, "reset sent", "type", p.kinds[0])
		return true, nil
	case errors.Is(err, ErrUnauthorized), errors.Is(err, ErrLicence), errors.Is(err, ErrNotPermitted):
		return false, err
	case !ok: // no answer: the reset may have been done
		return true, err
	case toggles && r.failedInside(): // it may have been done as well
		return true, err
	case r.busy() || r.says("UnableToModifyDuringSystemPOST", "ActionParameterValueConflict"):
		return false, err // the wait for the state limits this
	case r.failedInside():
		if p.failed++; p.failed < maxFailed {
			return false, err
		}
	}
	p.refused, p.failed = err, 0
	p.kinds = p.kinds[1:]
	if len(p.kinds) == 0 && final(err) {
		return false, fmt.Errorf("%w (it offers %s): %w", ErrPowerRefused, joined(p.resets.types), err)
	}
	return p.want != "" && r.withSuccess(), err // the next readings of the state decide
}

// send sends the first of the reset types, and waits for its task.
func (p *presser) send(ctx context.Context, sys *systemDocument) error {
	req := request{method: http.MethodPost, path: p.resets.target, payload: map[string]string{"ResetType": p.resets.spelled(p.kinds[0])}}
	a, err := p.c.write(ctx, req)
	if r, ok := errors.AsType[*refusal](err); ok && r.status == http.StatusPreconditionRequired && sys.etag != "" {
		req.headers = map[string]string{"If-Match": sys.etag}
		a, err = p.c.write(ctx, req)
	}
	if err != nil {
		return err
	}
	return p.followReset(ctx, a)
}

// prepare reads once what the BMC offers.
func (p *presser) prepare(ctx context.Context, sys *systemDocument) error {
	if p.resets != nil {
		return nil
	}
	p.c.mu.Lock()
	m := p.c.chosen
	p.c.mu.Unlock()
	r, err := p.c.resetsOf(ctx, m, sys)
	if err != nil {
		return err
	}
	p.resets = &r
	// The list may be wrong ("GracefulShutdownGracefulRestart"). If it has none of the types, the
	// best one is tried anyway.
	offered := slices.DeleteFunc(slices.Clone(p.kinds), func(k schemas.ResetType) bool { return !r.offers(k) })
	if len(offered) == 0 {
		offered = p.kinds[:1]
	}
	p.kinds = offered
	return nil
}

// followReset waits for the task of an accepted reset, or for the state. It takes only a part of
// the time for the state, because the task just reports a failure earlier.
func (p *presser) followReset(ctx context.Context, a answer) error {
	if a.status != http.StatusAccepted {
		return nil
	}
	ctx, cancel := within(ctx, p.c.cfg.Timeouts.Power/patience)
	defer cancel()
	err := p.c.follow(ctx, a, func(ctx context.Context) bool {
		_, sys, err := p.c.system(ctx)
		return err == nil && powerState(sys.PowerState) == p.want
	})
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	return nil
}

// Restart resets the machine without its operating system, and never takes its power away. A machine
// that is off is switched on. After ErrUnreachable, the machine may have been reset.
func (c *Client) Restart(ctx context.Context) error {
	err := c.restart(ctx, schemas.ForceRestartResetType)
	if err == nil {
		_, err = c.reach(ctx, way(On), nil)
	}
	return c.explain("restart", err)
}

// restart sends a restart that cuts the power or resets the machine, for BMCs that cannot switch it
// off.
func (c *Client) restart(ctx context.Context, kinds ...schemas.ResetType) error {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	p := c.driver.button(kinds, "")
	for {
		_, sys, err := c.system(ctx)
		if err != nil {
			return err
		}
		if powerState(sys.PowerState) == Off {
			return nil // the caller switches it on
		}
		yes, err := p.press(ctx, sys)
		if yes || err != nil && final(err) {
			return err
		}
		if wait := sleep(ctx, c.cfg.Timeouts.Poll); wait != nil {
			return fmt.Errorf("%w; last: %w", wait, err)
		}
	}
}

func joined(types []text) string {
	s := make([]string, 0, len(types))
	for _, t := range types {
		s = append(s, string(t))
	}
	return strings.Join(s, ", ")
}
