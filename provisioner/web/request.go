package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
)

// request is the body of a call: a struct of plain values.
type request interface {
	// Check returns an error for values that cannot be meant.
	Check() error
}

// readRequest reads and checks a body.
func readRequest[T request](body []byte) (r T, err error) {
	if err := decode(body, &r); err != nil {
		return r, err
	}
	for name, value := range fieldsOf(r) {
		if value.Type() == reflect.TypeFor[api.Identities]() { // a key file has lines, and must not be quoted (I9)
			continue
		}
		if text := value.String(); value.Kind() == reflect.String && (!utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl)) {
			return r, api.Invalid(fmt.Errorf("%s: %q contains a control character", name, wording.Clip(text, maxQuoted)), "write it on one line")
		}
	}
	return r, r.Check()
}

// decode reads one JSON document. It refuses unknown fields, because a daemon must not ignore what a
// newer client asks for.
func decode(body []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return api.Invalid(fmt.Errorf("read the request: %w", err), "see "+api.Prefix+"/openapi.json; client and daemon versions may differ")
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return api.Invalid(errors.New("read the request: there is more than one document"), "send one")
	}
	return nil
}

// noBody returns an error if a call without a request has a body, which must belong to another call.
// An empty object is allowed.
func (c *call) noBody() error {
	if len(c.body) == 0 {
		return nil
	}
	return decode(c.body, &struct{}{})
}

// fieldsOf returns the fields of a struct by their names in JSON.
func fieldsOf(of any) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		for field, value := range reflect.ValueOf(of).Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if !yield(name, value) {
				return
			}
		}
	}
}

// eventQuery says which events a stream contains.
type eventQuery struct {
	after        uint64
	follow       bool
	sse          bool
	cluster, run string // empty means all
}

// readEventQuery reads the query of a stream. Last-Event-ID replaces after, because browsers send it
// when they reconnect.
func readEventQuery(query url.Values, header http.Header) (eventQuery, error) {
	q := eventQuery{cluster: query.Get("cluster"), run: query.Get("run"), sse: acceptsSSE(header)}
	after := query.Get("after")
	if last := header.Get("Last-Event-ID"); last != "" {
		after = last
	}
	var err error
	if after != "" {
		if q.after, err = strconv.ParseUint(after, 10, 64); err != nil {
			return eventQuery{}, api.Invalid(fmt.Errorf("after: %q is not a valid event number", after),
				"use the seq of the last event that you have, or 0 for all events")
		}
	}
	if follow := query.Get("follow"); follow != "" {
		if q.follow, err = strconv.ParseBool(follow); err != nil {
			return eventQuery{}, api.Invalid(fmt.Errorf("follow: %q is neither true nor false", follow), "")
		}
	}
	return q, nil
}

// acceptsSSE returns whether a client asks for server-sent events.
func acceptsSSE(header http.Header) bool {
	return strings.Contains(strings.Join(header.Values("Accept"), ","), sseType)
}

// maxQuoted limits the text of a client in errors and logs.
const maxQuoted = 100
