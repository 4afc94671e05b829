package bmc

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
)

// pageDocument is a page of a collection whose members may be whole documents.
type pageDocument struct {
	Members  list[json.RawMessage] `json:"Members"`
	Count    text                  `json:"Members@odata.count"`
	NextLink link                  `json:"Members@odata.nextLink"`
}

// documents returns the path and the document of at most so many members of a collection. The
// document is nil if it cannot be read. One request is enough for a BMC that expands collections. A
// member counts as expanded only if it has a certain property, because some BMCs leave parts out.
func (c *Client) documents(ctx context.Context, collection string, most int, property string) iter.Seq2[string, json.RawMessage] {
	return func(yield func(string, json.RawMessage) bool) {
		paths, whole := c.expand(ctx, collection, property)
		if len(paths) == 0 {
			paths = c.list(ctx, collection, most)
		}
		for _, path := range paths[:min(len(paths), most)] {
			raw := whole[path]
			if raw == nil {
				c.glance(ctx, path, &raw)
			}
			if !yield(path, raw) {
				return
			}
		}
	}
}

// expand asks for a collection with its members (DSP0266, "The $expand query parameter"). It returns
// nothing unless the BMC offers that, and sends all of it at the first try.
func (c *Client) expand(ctx context.Context, collection, property string) (paths []string, whole map[string]json.RawMessage) {
	if collection == "" || ctx.Err() != nil || !c.canExpand() {
		return nil, nil
	}
	var page pageDocument
	if _, err := c.fetch(ctx, request{method: http.MethodGet, path: collection + "?$expand=."}, 1, &page); err != nil || page.NextLink != "" {
		return nil, nil
	}
	whole = map[string]json.RawMessage{}
	for _, member := range page.Members {
		var path link
		if json.Unmarshal(member, &path) != nil || path == "" {
			return nil, nil
		}
		if paths = append(paths, string(path)); lookup(member, property) != "" {
			whole[string(path)] = member
		}
	}
	return paths, whole
}

func (c *Client) canExpand() bool { return lookup(c.root.Features, "ExpandQuery", "NoLinks") == "true" }

// schema decodes a document into a type of gofish. These give up at one property of a wrong type, so
// such properties are left out.
func schema[T any](raw json.RawMessage) *T {
	if whole := new(T); json.Unmarshal(raw, whole) == nil {
		return whole
	}
	var properties map[string]json.RawMessage
	_ = json.Unmarshal(raw, &properties) // anything else than an object has none
	fits := func(some map[string]json.RawMessage, into *T) bool {
		text, err := json.Marshal(some)
		return err == nil && json.Unmarshal(text, into) == nil
	}
	for name, value := range properties {
		if !fits(map[string]json.RawMessage{name: value}, new(T)) {
			delete(properties, name)
		}
	}
	rest := new(T)
	fits(properties, rest)
	return rest
}
