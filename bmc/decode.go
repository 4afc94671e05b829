package bmc

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
)

// Real BMCs send numbers instead of strings, lists instead of objects, and worse. A strict decoder
// would lose the whole resource because of one such field (gofish#364, #409). The types below use
// what they can and leave the rest empty. They never fail.

// text is a string property. It may arrive as a number, a bool or null.
type text string

// UnmarshalJSON keeps the characters of a scalar. Other values become "".
func (t *text) UnmarshalJSON(b []byte) error {
	*t = ""
	if len(b) == 0 {
		return nil
	}
	switch b[0] {
	case '"':
		var s string
		if json.Unmarshal(b, &s) == nil {
			*t = text(strings.Trim(s, " \t\r\n\x00"))
		}
	case '{', '[', 'n':
	default:
		*t = text(b)
	}
	return nil
}

func (t text) String() string { return string(t) }

// list is a list. It may arrive as a single member or as something else.
type list[T any] []T

// UnmarshalJSON accepts a single value as a list of one, and skips members of another type.
func (l *list[T]) UnmarshalJSON(b []byte) error {
	*l = nil
	members := []json.RawMessage{b}
	if len(b) > 0 && b[0] == '[' {
		members = nil
		_ = json.Unmarshal(b, &members) // anything else than a list stays empty
	} else if string(b) == "null" {
		return nil
	}
	for _, m := range members {
		var v T
		if string(m) != "null" && json.Unmarshal(m, &v) == nil {
			*l = append(*l, v)
		}
	}
	return nil
}

// object is a nested object. It may arrive as a list, a string or null.
type object[T any] struct {
	value T
	set   bool // there was an object, even if it was empty
}

// UnmarshalJSON leaves the value empty if there is no object.
func (o *object[T]) UnmarshalJSON(b []byte) error {
	*o = object[T]{}
	if len(b) > 0 && b[0] == '{' && json.Unmarshal(b, &o.value) == nil {
		o.set = true
	}
	return nil
}

// link is the path of a referenced resource on this BMC, or "". It may arrive as {"@odata.id"},
// {"href"}, a string, or a list of these.
type link string

// UnmarshalJSON takes the path of the first reference found.
func (l *link) UnmarshalJSON(b []byte) error {
	*l = ""
	if len(b) == 0 {
		return nil
	}
	switch b[0] {
	case '"':
		var s string
		if json.Unmarshal(b, &s) == nil {
			*l = link(localPath(s))
		}
	case '{':
		var ref struct {
			ID   text `json:"@odata.id"`
			Href text `json:"href"`
		}
		if json.Unmarshal(b, &ref) == nil {
			if *l = link(localPath(string(ref.ID))); *l == "" {
				*l = link(localPath(string(ref.Href)))
			}
		}
	case '[':
		var all list[link]
		if json.Unmarshal(b, &all) == nil && len(all) > 0 {
			*l = all[0]
		}
	}
	return nil
}

// localPath reduces a reference to a path on the same BMC. BMCs often send absolute references,
// behind NAT even with another host name. Following one to another host would send the credentials
// there.
func localPath(ref string) string {
	ref = strings.TrimSpace(ref)
	if ref == "" || strings.HasPrefix(ref, "#") {
		return ""
	}
	u, err := url.Parse(ref)
	if err != nil {
		return ""
	}
	p := u.EscapedPath()
	if p == "" {
		return ""
	}
	p = "/" + strings.TrimLeft(p, "/")
	if u.RawQuery != "" {
		p += "?" + u.RawQuery
	}
	return p
}

// samePath reports whether two references name the same resource.
func samePath(a, b string) bool {
	return a != "" && strings.EqualFold(strings.TrimRight(a, "/"), strings.TrimRight(b, "/"))
}

// lastElement returns the last part of a path, which is usually the Id of the resource.
func lastElement(path string) string {
	path = strings.TrimRight(path, "/")
	return path[strings.LastIndexByte(path, '/')+1:]
}

var errEmptyDocument = errors.New("the response is empty")

// decode parses a document, and repairs it if necessary.
func decode(body []byte, into any) error {
	body = bytes.TrimPrefix(bytes.TrimSpace(body), []byte("\xef\xbb\xbf"))
	if len(body) == 0 {
		return errEmptyDocument
	}
	if !json.Valid(body) {
		body = repair(body)
	}
	return json.Unmarshal(body, into)
}

// repair removes what makes a BMC's JSON invalid and has no meaning: commas before a closing
// bracket, and control characters in strings.
func repair(body []byte) []byte {
	out := make([]byte, 0, len(body))
	quoted, escaped := false, false
	for _, b := range body {
		switch {
		case quoted && escaped:
			escaped = false
		case quoted && b < 0x20:
			continue
		case quoted && b == '\\':
			escaped = true
		case b == '"':
			quoted = !quoted
		case !quoted && (b == '}' || b == ']'):
			if trimmed := bytes.TrimRight(out, " \t\r\n"); bytes.HasSuffix(trimmed, []byte(",")) {
				out = trimmed[:len(trimmed)-1]
			}
		}
		out = append(out, b)
	}
	return out
}

// lookup follows keys through nested objects, and returns the scalar at their end, or "".
func lookup(document json.RawMessage, keys ...string) string {
	var t text
	if json.Unmarshal(descend(document, keys...), &t) != nil {
		return ""
	}
	return string(t)
}

// descend returns a nested property of a document, or nil.
func descend(document json.RawMessage, keys ...string) json.RawMessage {
	for _, key := range keys {
		var fields map[string]json.RawMessage
		if json.Unmarshal(document, &fields) != nil {
			return nil
		}
		document = fields[key]
	}
	return document
}

// keysOf returns the keys of an object, or nil if it is something else.
func keysOf(document json.RawMessage) []string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(document, &fields) != nil {
		return nil
	}
	keys := make([]string, 0, len(fields))
	for k := range fields {
		keys = append(keys, k)
	}
	return keys
}
