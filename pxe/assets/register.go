package assets

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/schematic"
)

// registerTimeout is short, because the factory only stores a short text.
const registerTimeout = time.Minute

// Know tells the cache the content of a schematic and returns its id. If the factory does not have
// an image with that id, the cache registers the schematic once, and asks for the image again.
func (c *Cache) Know(s schematic.Schematic) (string, error) {
	text, err := s.Text()
	if err != nil {
		return "", err
	}
	id, err := s.ID()
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.schematics[id] = text
	return id, nil
}

// ReadSchematic returns the content of a schematic. It asks the factory for one that the cache has not been told.
func (c *Cache) ReadSchematic(ctx context.Context, id string) (schematic.Schematic, error) {
	if id == schematic.Vanilla {
		return schematic.Schematic{}, nil
	}

	c.mu.Lock()
	text := c.schematics[id]
	c.mu.Unlock()

	if text == nil {
		var err error
		if text, err = c.fetchSchematic(ctx, id); err != nil {
			return schematic.Schematic{}, fmt.Errorf("read schematic %s from the factory: %w", id, err)
		}
	}

	content, err := schematic.Parse(text)
	if err != nil {
		return content, err
	}

	if computed, err := content.ID(); err != nil || computed != id {
		return schematic.Schematic{}, fmt.Errorf("the factory has returned another schematic than %s", id)
	}

	_, err = c.Know(content)

	return content, err
}

func (c *Cache) fetchSchematic(ctx context.Context, id string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()

	resp, err := get(ctx, c.opts.Client, c.opts.Factory+"/schematics/"+id, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	if resp.StatusCode != http.StatusOK {
		return nil, refusal(resp)
	}

	return io.ReadAll(io.LimitReader(resp.Body, 4<<20))
}

// attemptRegistered registers the schematic of ref, if it is known, and fetches again. Otherwise it
// returns notFound.
func (c *Cache) attemptRegistered(ctx context.Context, ref Ref, url string, notFound error) (Info, error) {
	c.mu.Lock()
	text := c.schematics[ref.Schematic]
	c.mu.Unlock()
	if text == nil {
		return Info{}, notFound
	}
	if err := c.registerOnce(ctx, ref.Schematic, text); err != nil {
		return Info{}, fmt.Errorf("%w; registering the schematic failed: %w", notFound, err)
	}
	// If the factory knows the schematic and still returns 404, it does not have this version.
	return c.attempt(ctx, ref, url)
}

// registerOnce registers a schematic once, even if several files of its image are being fetched.
func (c *Cache) registerOnce(ctx context.Context, id string, text []byte) error {
	c.registerMu.Lock()
	defer c.registerMu.Unlock()
	if c.registered[id] {
		return nil
	}
	if err := register(ctx, c.opts.Client, c.opts.Factory, id, text); err != nil {
		return err
	}
	c.log.Info("registered a schematic", "id", id, "factory", c.opts.Factory)
	c.registered[id] = true
	return nil
}

// Register stores a schematic at an Image Factory, which has no installer for it before. client and
// factory have the meaning that they have in Options.
func Register(ctx context.Context, client *http.Client, factory string, s schematic.Schematic) error {
	text, err := s.Text()
	if err != nil {
		return err
	}
	id, err := s.ID()
	if err != nil {
		return err
	}
	client = guarded(client)
	defer client.CloseIdleConnections()
	return register(ctx, client, strings.TrimRight(cmp.Or(factory, DefaultFactory), "/"), id, text)
}

// register sends the schematic. The factory must return the id that was computed here. Another id
// would mean that it understood another schematic.
func register(ctx context.Context, client *http.Client, factory, id string, text []byte) error {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	url := factory + "/schematics"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/yaml")
	resp, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("POST %s: %w", url, unreachable(err))
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusCreated && resp.StatusCode != http.StatusOK {
		return fmt.Errorf("POST %s: %w", url, refusal(resp))
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4<<20)) // it repeats the schematic
	if err != nil {
		return fmt.Errorf("POST %s: %w", url, unreachable(err))
	}
	var answer struct {
		ID        string `json:"id"`
		Schematic string `json:"schematic"`
	}
	if err := json.Unmarshal(body, &answer); err != nil || answer.ID == "" {
		return errors.New("POST " + url + ": the response has no id; is this an Image Factory?")
	}
	if answer.ID != id {
		if stored, err := schematic.Parse([]byte(answer.Schematic)); err == nil && stored.Owner != "" && !bytes.HasPrefix(text, []byte("owner:")) {
			return fmt.Errorf("the factory adds the account to the schematic, which changes its id to %q; add `owner: %q` to the schematic in the inventory", wording.Excerpt(answer.ID), wording.Excerpt(stored.Owner))
		}
		return fmt.Errorf("the factory gives this schematic the id %q, here it was computed as %s; set schematicID to the factory's if it is the image that you want", wording.Excerpt(answer.ID), id)
	}
	return nil
}
