package bmc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/stmcginnis/gofish/schemas"
)

var (
	errNoShutdown   = errors.New("a graceful shutdown is not available")
	errNoneAccepted = errors.New("the BMC accepted no reset")
)

// PowerState is the power state of a machine as its BMC shows it.
type PowerState string

// The power states. Unknown is everything else, such as null and Paused.
const (
	On          PowerState = PowerState(schemas.OnPowerState)
	Off         PowerState = PowerState(schemas.OffPowerState)
	PoweringOn  PowerState = PowerState(schemas.PoweringOnPowerState)
	PoweringOff PowerState = PowerState(schemas.PoweringOffPowerState)
	Unknown     PowerState = "Unknown"
)

// powerState ignores upper and lower case, because no Redfish enumeration has values that differ
// only in case.
func powerState(t text) PowerState {
	for _, s := range []PowerState{On, Off, PoweringOn, PoweringOff} {
		if strings.EqualFold(string(t), string(s)) {
			return s
		}
	}
	return Unknown
}

// PowerState reads the power state.
func (c *Client) PowerState(ctx context.Context) (PowerState, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	_, sys, err := c.system(ctx)
	if err != nil {
		return Unknown, c.explain("read the power state", err)
	}
	return powerState(sys.PowerState), nil
}

// PowerOn switches the machine on, and waits for at most Timeouts.Power until the BMC shows On. It
// does nothing if the machine is on.
func (c *Client) PowerOn(ctx context.Context) error {
	_, err := c.reach(ctx, way(On), nil)
	return c.explain("power on", err)
}

// PowerOff switches the machine off at once, without its operating system (ForceOff), and waits
// until the BMC shows Off.
func (c *Client) PowerOff(ctx context.Context) error {
	_, err := c.reach(ctx, way(Off), nil)
	return c.explain("power off", err)
}

// PowerOffGracefully asks the operating system to shut down, by GracefulShutdown or else by the
// power button. After patience, it switches the machine off like PowerOff, because machines without
// an operating system ignore the request. If the BMC takes neither request, the machine stays on.
// Without patience, it is the same as PowerOff.
func (c *Client) PowerOffGracefully(ctx context.Context, patience time.Duration) error {
	return c.explain("power off", c.shutDown(ctx, patience))
}

func (c *Client) shutDown(ctx context.Context, patience time.Duration) error {
	if patience <= 0 {
		_, err := c.reach(ctx, way(Off), nil)
		return err
	}
	m, sys, err := c.look(ctx)
	if err != nil || powerState(sys.PowerState) == Off {
		return err
	}
	if _, err := c.resetsOf(ctx, m, sys); err != nil { // read now, so that it takes nothing from patience
		return err
	}
	gently := way(Off)
	gently.by, gently.budget, gently.presses = []schemas.ResetType{schemas.GracefulShutdownResetType, powerButton}, patience, 1
	sys, err = c.reach(ctx, gently, sys)
	r, refused := errors.AsType[*refusal](err)
	switch {
	case errors.Is(err, ErrPowerRefused), errors.Is(err, errNoneAccepted), refused && r.withSuccess():
		return fmt.Errorf("%w: %w", errNoShutdown, err)
	case ctx.Err() != nil || !errors.Is(err, ErrPowerTimeout):
		return err
	}
	c.log.InfoContext(ctx, "the operating system did not shut down; forcing power off", "reason", c.secrets.scrub(err.Error()))
	_, err = c.reach(ctx, way(Off), sys)
	return err
}

// PowerCycle switches the machine off, waits for Off, and switches it on again. This works on all
// BMCs. Restarts can lose boot overrides (JetSki#110), hang machines (SR675), or do nothing if the
// machine is off (pbnj#75). A machine that is off is switched on. Only BMCs without ForceOff get a
// restart.
func (c *Client) PowerCycle(ctx context.Context) error {
	return c.explain("power cycle", c.cycle(ctx))
}

func (c *Client) cycle(ctx context.Context) error {
	m, sys, err := c.look(ctx)
	if err != nil {
		return err
	}
	if powerState(sys.PowerState) == Off {
		_, err := c.reach(ctx, way(On), sys)
		return err
	}
	resets, err := c.resetsOf(ctx, m, sys)
	if err != nil {
		return err
	}
	if resets.offers(schemas.ForceOffResetType) {
		off, err := c.reach(ctx, way(Off), sys)
		if err == nil {
			_, err = c.reach(ctx, way(On), off)
			return err
		}
		if !errors.Is(err, ErrPowerRefused) {
			return err
		}
	}
	if err := c.restart(ctx, schemas.ForceRestartResetType, schemas.PowerCycleResetType); err != nil {
		return err
	}
	_, err = c.reach(ctx, way(On), nil)
	return err
}

// look reads the system within the time limit of an operation.
func (c *Client) look(ctx context.Context) (*machine, *systemDocument, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	return c.system(ctx)
}

// towards describes how to reach a power state.
type towards struct {
	want PowerState
	by   []schemas.ResetType
	via  PowerState
	// away is the opposite transition. It has to end first.
	away PowerState
	// budget and presses are limits. Zero means Timeouts.Power and maxPresses.
	budget  time.Duration
	presses int
}

func way(want PowerState) towards {
	if want == On {
		return towards{want: On, by: []schemas.ResetType{schemas.OnResetType, schemas.ForceOnResetType}, via: PoweringOn, away: PoweringOff}
	}
	return towards{want: Off, by: []schemas.ResetType{schemas.ForceOffResetType}, via: PoweringOff, away: PoweringOn}
}

const (
	// maxPresses limits how often the BMC is asked for one state after it has accepted the request.
	maxPresses = 3
	// patience is the fraction of Timeouts.Power after which a machine without a reaction is asked
	// again. Some BMCs answer 204 and do nothing (pbnj#75).
	patience = 4
)

// reach brings the machine to a power state. It reads the state, asks once, and reads again until
// the state is reached. It asks again only if the machine fell back (powerman#154) or does not
// react. sys is a recent reading, or nil. The last reading is returned.
func (c *Client) reach(parent context.Context, route towards, sys *systemDocument) (*systemDocument, error) {
	route.budget, route.presses = cmp.Or(route.budget, c.cfg.Timeouts.Power), cmp.Or(route.presses, maxPresses)
	ctx, cancel := within(parent, route.budget)
	defer cancel()
	j := journey{towards: route, state: Unknown, presser: c.driver.button(route.by, route.want)}
	for look := 1; ; look++ {
		var err error
		if sys == nil || look > 1 {
			_, sys, err = c.system(ctx)
		}
		if err == nil {
			err = j.step(ctx, sys)
		}
		switch {
		case err == nil && j.state == route.want:
			return sys, nil
		case err != nil && final(err):
			return sys, err
		case err != nil: // while a blade is off, its BMC is gone too (powerman#128)
			j.last = err
		}
		// The first pauses are short, for a fast BMC. Later ones last as long as Poll.
		if err := c.pause(ctx, look); err != nil {
			return nil, j.gaveUp(parent, err)
		}
	}
}

// journey is the progress on the way to a power state.
type journey struct {
	towards
	presser button
	state   PowerState
	asked   time.Time // when the BMC last accepted a request; zero if it has not
	moved   bool      // a transition has been seen since
	count   int       // how many requests were accepted
	last    error
}

// step evaluates one reading of the system, and sends a request if it is time to.
func (j *journey) step(ctx context.Context, sys *systemDocument) error {
	j.state = powerState(sys.PowerState)
	regressed := j.moved && j.state != j.via && j.state != Unknown
	ignored := !j.asked.IsZero() && time.Since(j.asked) > j.budget/patience
	switch {
	case j.state == j.want:
	case j.state == j.via:
		j.moved = true
	case j.state == j.away && j.want == On:
		// During a power-off, On would be refused or forgotten.
	case j.asked.IsZero() || (regressed || ignored) && j.count < j.presses:
		yes, err := j.presser.press(ctx, sys)
		if err != nil && final(err) {
			return err
		}
		if j.last = err; yes {
			j.asked, j.moved = time.Now(), false
			j.count++
		}
	}
	return nil
}

// final reports whether another reading cannot help.
func final(err error) bool {
	for _, kind := range []error{ErrUnauthorized, ErrPasswordChange, ErrForbidden, ErrLicence, ErrNotPermitted, ErrClosed, ErrNoSystem, ErrAmbiguousSystem, ErrPowerRefused} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return untrustworthy(err)
}

// gaveUp says which state the BMC shows instead, and why that may be.
func (j *journey) gaveUp(parent context.Context, cause error) error {
	err := fmt.Errorf("%w: expected %s, got %s after %s", ErrPowerTimeout, j.want, j.state, j.budget)
	if j.count == 0 && !j.moved {
		err = fmt.Errorf("%w; %w", err, errNoneAccepted)
	}
	if parent.Err() != nil { // the caller stopped, and not this operation
		err = fmt.Errorf("expected %s, got %s: %w", j.want, j.state, cause)
		if j.count > 0 {
			err = fmt.Errorf("%w; the reset was sent", err)
		}
	}
	if j.last != nil {
		err = fmt.Errorf("%w; last: %w", err, j.last)
	}
	return err
}
