package bmc

import (
	"context"
	"fmt"
	"net/http"
	"strings"
)

// change is a requested boot override.
type change struct {
	mode string // the boot mode; "" keeps that of the machine
	uefi bool   // it works only in the mode UEFI
	kept func(BootOverride) bool
	// bodies returns the bodies to try in turn, depending on what the resource shows. With full,
	// those with all three properties come first.
	bodies func(boot bootDocument, full bool) []bootBody
}

// Limits for one change. Waiting for a busy BMC is limited by the time of the operation instead.
const (
	maxWrites    = 12
	maxReadBacks = 3
	maxPOSTWaits = 3
	// maxServerErrors is how many answers 500 a body gets before the others are tried.
	maxServerErrors = 3
)

// attempt is the state of a change: which resource, which body and which form of ETag it tries. No
// two vendors agree on these three, and the BMC does not say which ones it needs.
type attempt struct {
	c    *Client
	m    *machine
	want change

	resources []string // still to try; the first is the current one
	// fresh contains readings that were made for the plan. Each can be used for one step. Nothing
	// changes them, including their ETags, until something is written.
	fresh     map[string]*systemDocument
	firmware  *text // the mode that the system shows
	full      bool
	body      int
	tag       int
	star      bool // the BMC demands a precondition, but has refused all forms of the ETag
	needsMode bool // a body was refused because it had no mode
	once      bool // the resource shows Once, so a body without Enabled is left to try
	writes    int
	postWaits int
	off       bool // the machine was off when the change began

	bodyCount    int // of the current resource
	serverErrors int

	last        error // the last refusal
	modeRefused error
	now         BootOverride
	unkept      bool // a write was accepted, but its value was not kept
}

// changeBoot tries one attempt after the other until the BMC shows the new override.
func (c *Client) changeBoot(ctx context.Context, wish func(*machine) change) (BootOverride, error) {
	m, sys, err := c.system(ctx)
	if err != nil {
		return BootOverride{}, err
	}
	return c.changeFrom(ctx, m, sys, wish(m))
}

// changeFrom is changeBoot with a recent reading of the system.
func (c *Client) changeFrom(ctx context.Context, m *machine, sys *systemDocument, want change) (BootOverride, error) {
	if want.uefi && want.mode == "" && otherMode(value(sys.Boot.value.Mode), modeUEFI) {
		return BootOverride{}, errLegacyBIOS
	}
	a := &attempt{c: c, m: m, want: want, fresh: map[string]*systemDocument{sys.path: sys}, firmware: sys.Boot.value.Mode, off: powerState(sys.PowerState) == Off}
	if err := a.plan(ctx, sys); err != nil {
		return BootOverride{}, err
	}
	for a.writes < maxWrites && len(a.resources) > 0 {
		done, err := a.step(ctx)
		if err != nil || done {
			return a.now, err
		}
	}
	return a.now, a.failure()
}

func (a *attempt) failure() error {
	switch {
	case a.unkept:
		return notKept(a.now, a.want.mode, a.modeRefused)
	case a.last == nil:
		return fmt.Errorf("%w: %w", ErrOverrideRefused, errNothingToWrite)
	}
	return fmt.Errorf("%w: %w", ErrOverrideRefused, a.last)
}

// plan orders the resources. The system comes first, unless only its settings resource shows a boot
// override. Then come the settings, and then AMI's SD, to which there is no link.
func (a *attempt) plan(ctx context.Context, sys *systemDocument) error {
	settings := sys.settings()
	future := strings.TrimRight(sys.path, "/") + "/SD"
	a.resources = []string{sys.path}
	if settings != "" {
		a.resources = append(a.resources, settings)
	}
	if !samePath(settings, future) {
		a.resources = append(a.resources, future)
	}
	boot := sys.Boot.value
	if len(boot.Targets) > 0 || settings == "" {
		return nil
	}
	pending, err := a.c.readSystem(ctx, settings, 2)
	if err != nil {
		if absent(err) {
			return nil
		}
		return err
	}
	a.fresh[settings] = pending
	later := pending.Boot.value
	if len(later.Targets) > 0 || boot.Target == nil && later.Target != nil {
		a.resources[0], a.resources[1] = settings, sys.path
		a.full = a.m.vendor.mode != modeWhenDifferent
	}
	return nil
}

// step reads the resource, writes once, and evaluates the result. The reading returns the ETag. It
// also shows whether an earlier write was applied, although its answer was lost or it was refused
// (bmclib#465).
func (a *attempt) step(ctx context.Context) (done bool, err error) {
	path := a.resources[0]
	res, err := a.read(ctx, path)
	if absent(err) && path != a.m.path {
		a.nextResource()
		return false, nil
	}
	if err != nil {
		return false, a.interrupted(err)
	}
	if path != a.m.path && !res.Boot.set { // for example Lenovo's Pending
		a.nextResource()
		return false, nil
	}
	if a.writes > 0 {
		if now := res.Boot.value.override(); a.want.kept(now) {
			a.keep(path, now)
			return true, nil
		}
	}
	boot := res.Boot.value
	if value(boot.Mode) == "" { // a settings resource shows the pending values, and the system the current ones
		boot.Mode = a.firmware
	}
	a.once = boot.showsOnce()
	bodies := a.want.bodies(boot, a.full || a.needsMode)
	a.bodyCount = len(bodies)
	body, tag, ok := a.next(res, bodies)
	if !ok {
		a.nextResource()
		return false, nil
	}
	a.writes++
	a.fresh = nil
	answer, err := a.c.write(ctx, request{
		method: http.MethodPatch, path: path,
		payload: map[string]bootBody{"Boot": body}, headers: tag,
	})
	kept := false
	if err == nil {
		err = a.c.follow(ctx, answer, func(ctx context.Context) bool {
			kept, _ = a.shows(ctx, path) // if it cannot be read, it is read again
			return kept
		})
	}
	if a.onlyWarned(ctx, path, err) {
		return true, nil
	}
	if err != nil {
		return false, a.react(ctx, err, body, len(tag) > 0)
	}
	if !kept {
		kept, err = a.readBack(ctx, path, answer.status == http.StatusAccepted)
	}
	if err != nil || kept {
		return kept, err
	}
	a.reactToUnkept(body, bodies)
	return false, nil
}

// next returns the next body and header. ok is false if the resource has no way left.
func (a *attempt) next(res *systemDocument, bodies []bootBody) (body bootBody, tag map[string]string, ok bool) {
	for a.needsMode && a.body < len(bodies) && bodies[a.body].Mode == "" {
		a.body++
	}
	tags := tagForms(res.etag, a.star)
	if a.tag >= len(tags) && !a.star { // the tag may have changed since
		a.tag, a.star = 0, true
		tags = tagForms(res.etag, a.star)
	}
	if a.body >= len(bodies) || a.tag >= len(tags) {
		return bootBody{}, nil, false
	}
	return bodies[a.body], tags[a.tag], true
}

// read returns a resource. It needs no request if the plan has just read it.
func (a *attempt) read(ctx context.Context, path string) (*systemDocument, error) {
	if res := a.fresh[path]; res != nil {
		return res, nil
	}
	return a.c.readSystem(ctx, path, readTries)
}

// saysMore reports whether the next body may work although an accepted one did not. When arming, a
// body with fewer properties would make a Supermicro use Legacy.
func (a *attempt) saysMore(sent, next bootBody) bool {
	return sent.Enabled == enabledDisabled || sent.Target != next.Target && next.Mode == sent.Mode ||
		sent.Mode == "" && next.Mode != "" && a.modeRefused == nil
}

// tagForms returns the If-Match headers to try in turn: as received, strong, without quotes, and
// none. Some BMCs send weak tags that they refuse later, or do not accept quotes (gofish#275,
// community.general#6434). star means that all of these failed. Then the current tag and * are
// tried.
func tagForms(etag string, star bool) []map[string]string {
	var out []map[string]string
	if star {
		if etag != "" {
			out = append(out, map[string]string{"If-Match": etag})
		}
		return append(out, map[string]string{"If-Match": "*"})
	}
	seen := map[string]bool{}
	bare := strings.TrimSuffix(strings.Trim(strings.TrimPrefix(etag, "W/"), `"`), "-gzip")
	for _, form := range []string{etag, `"` + bare + `"`, bare} {
		if bare != "" && !seen[form] {
			seen[form] = true
			out = append(out, map[string]string{"If-Match": form})
		}
	}
	return append(out, nil)
}

func (a *attempt) nextResource() {
	a.resources = a.resources[1:]
	a.body, a.tag, a.star = 0, 0, false
}

func (a *attempt) keep(path string, now BootOverride) {
	a.now = now
	a.c.mu.Lock()
	a.m.bootAt = path
	a.c.mu.Unlock()
}

// readBack reads the override several times until it is shown (I4).
func (a *attempt) readBack(ctx context.Context, path string, task bool) (bool, error) {
	a.last = nil
	tries := maxReadBacks
	if task { // accepted, but not done yet
		tries = 4 * maxReadBacks
	}
	for try := range tries {
		if try > 0 {
			if err := a.wait(ctx); err != nil {
				return false, err
			}
		}
		if kept, err := a.shows(ctx, path); kept || err != nil {
			return kept, err
		}
	}
	return false, nil
}

// shows looks for the override in the resource that was written, and in the system.
func (a *attempt) shows(ctx context.Context, path string) (bool, error) {
	places := []string{path}
	if path != a.m.path {
		places = append(places, a.m.path)
	}
	for _, place := range places {
		res, err := a.c.readSystem(ctx, place, readTries)
		if err != nil {
			return false, a.interrupted(err)
		}
		a.now = res.Boot.value.override()
		if a.want.kept(a.now) {
			a.keep(path, a.now)
			return true, nil
		}
	}
	return false, nil
}
