package redfishtest

import (
	"encoding/json"
	"net/http"
	"strconv"
)

// Showing returns a profile whose System links to a further resource of this name, such as Bios or
// SecureBoot (DSP2046, ComputerSystem). The resource cannot be written.
func (p Profile) Showing(name string, properties Document) Profile {
	return p.linking(name, func(path string) []Extra { return []Extra{resource(path, properties)} })
}

// Listing is like Showing for a collection, such as Storage. The members are named 1, 2 and so on.
func (p Profile) Listing(name string, members ...Document) Profile {
	return p.linking(name, func(path string) []Extra {
		paths, extra := make([]string, 0, len(members)), make([]Extra, 0, len(members)+1)
		for i, member := range members {
			paths = append(paths, path+"/"+strconv.Itoa(i+1))
			extra = append(extra, resource(paths[i], member))
		}
		return append(extra, resource(path, collection(path, name+"Collection", paths)))
	})
}

func (p Profile) linking(name string, resources func(path string) []Extra) Profile {
	linked := p.With(ResourceSystem, func(h Hardware, d Document) { d[name] = link(p.systemOf(h) + "/" + name) })
	return linked.withExtra(func(p Profile, h Hardware) []Extra { return resources(p.systemOf(h) + "/" + name) })
}

func resource(path string, properties Document) Extra {
	d := Document{"@odata.id": path}
	for name, value := range properties {
		d[name] = value
	}
	return Extra{Path: path, Instead: true, Document: d}
}

// expanded replaces the links in a collection by its members, if the request asks for that.
func (s *Service) expanded(x *exchange, a Answer) Answer {
	if !s.profile.Expands || x.request.URL.Query().Get("$expand") != "." || a.Status != http.StatusOK {
		return a
	}
	if s.profile.RefusesTaskExpansion && x.path == taskServicePath+"/Tasks" {
		return fail(http.StatusNotImplemented, s.message("QueryNotSupportedOnResource"), "Querying is not supported on the requested resource.")
	}
	var d Document
	_ = json.Unmarshal([]byte(a.Body), &d) // anything else has no members
	members, _ := d["Members"].([]any)
	if len(members) == 0 {
		return a
	}
	for i, member := range members {
		reference, _ := member.(map[string]any)
		path, _ := reference["@odata.id"].(string)
		if whole := s.dispatch(&exchange{request: x.request, path: path}); whole.Status == http.StatusOK {
			members[i] = json.RawMessage(whole.Body)
		}
	}
	return found(d)
}
