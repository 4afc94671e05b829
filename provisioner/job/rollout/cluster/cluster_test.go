package cluster

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

// The Image Factory's list is taken as far as it can be read, and no further.
func TestReleasesAreThoseThatTheImageFactoryLists(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		answer string
		status int
		want   []string
		failed string
	}{
		"a list":        {`["v1.12.12","v1.13.9","v1.14.0-rc.1"]`, http.StatusOK, []string{"v1.12.12", "v1.13.9", "v1.14.0-rc.1"}, ""},
		"odd tags":      {`["latest","v1.13.9",""]`, http.StatusOK, []string{"v1.13.9"}, ""},
		"a login page":  {`<html>`, http.StatusOK, nil, "read the Image Factory's versions"},
		"another shape": {`{"versions":[]}`, http.StatusOK, nil, "read the Image Factory's versions"},
		"no such page":  {`gone`, http.StatusNotFound, nil, "404 Not Found"},
		"endless":       {`["` + strings.Repeat("x", maxReleases) + `"]`, http.StatusOK, nil, "unexpected EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/factory/versions" {
					t.Errorf("asked for %s", r.URL.Path)
				}
				w.WriteHeader(tt.status)
				_, _ = w.Write([]byte(tt.answer))
			}))
			defer server.Close()
			releases, err := fetchReleases(t.Context(), nil, server.URL+"/factory/")
			got := make([]string, 0, len(releases))
			for _, v := range releases {
				got = append(got, v.String())
			}
			if diff := cmp.Diff(tt.want, got, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("releases (-want +got):\n%s", diff)
			}
			if (err == nil) != (tt.failed == "") || err != nil && !strings.Contains(err.Error(), tt.failed) {
				t.Errorf("error %v, want %q", err, tt.failed)
			}
		})
	}
	if _, err := fetchReleases(t.Context(), nil, "http://127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), "check assets.factory") {
		t.Errorf("nobody there: %v", err)
	}
}

// The list outlives the way to the Image Factory, and says of when it is.
func TestTheImageFactorysListIsKept(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`["v1.12.12","latest","v1.13.9"]`))
	}))
	defer server.Close()
	u := Upgrade{Options: Options{
		Factory: server.URL, Releases: filepath.Join(t.TempDir(), "cache", "versions.json"), Log: slog.New(slog.DiscardHandler),
	}}
	want := []release.Version{{Major: 1, Minor: 12, Patch: 12}, {Major: 1, Minor: 13, Patch: 9}}
	asked := time.Now()
	if got, kept := u.releases(t.Context()); cmp.Diff(want, got) != "" || !kept.IsZero() {
		t.Errorf("asked: %v, kept %v", got, kept)
	}
	u.Factory = "http://127.0.0.1:1" // another test could get the port of a closed server
	if got, kept := u.releases(t.Context()); cmp.Diff(want, got) != "" || kept.Sub(asked).Abs() > time.Minute {
		t.Errorf("out of reach: %v, kept at %v, asked at %v", got, kept, asked)
	}
	for _, spoilt := range []string{"[]", "<html>"} {
		if err := os.WriteFile(u.Releases, []byte(spoilt), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, kept := u.releases(t.Context()); len(got) > 0 || !kept.IsZero() {
			t.Errorf("kept %s: %v of %v", spoilt, got, kept)
		}
	}
}

// The inventory's version is the target where the nodes agree on it.
func TestTheTargetIsWhatTheInventoryAgreesOn(t *testing.T) {
	t.Parallel()
	node := func(name, version string) inventory.Node { return inventory.Node{Name: name, TalosVersion: version} }
	for name, tt := range map[string]struct {
		nodes []inventory.Node
		want  string
		err   string
	}{
		"agree":  {[]inventory.Node{node("a", "v1.13.9"), node("b", "v1.13.9")}, "v1.13.9", ""},
		"differ": {[]inventory.Node{node("a", "v1.13.9"), node("b", "v1.14.0"), node("c", "v1.13.9")}, "", "v1.13.9: a, c; v1.14.0: b"},
		"none":   {[]inventory.Node{node("a", "")}, "", "none: a"},
		"odd":    {[]inventory.Node{node("a", "newest")}, "", "talosVersion"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := &Upgrade{Options: Options{Tree: &inventory.Tree{Nodes: tt.nodes}}}
			err := u.chooseTarget(t.Context())
			got := u.target
			if got.String() != tt.want || (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("target %q, error %v; want %q, %q", got, err, tt.want, tt.err)
			}
		})
	}
}

func TestAddressesCompareByValue(t *testing.T) {
	t.Parallel()
	if !sameAddress("2001:db8::1", "2001:db8:0::1") || !sameAddress("10.0.0.1", "::ffff:10.0.0.1") || sameAddress("10.0.0.1", "10.0.0.2") || sameAddress("", "") {
		t.Error("addresses do not compare by value")
	}
}

// A time that nobody can mean is refused, and not taken for the configured one.
func TestTimesOfARequestAreReadOrRefused(t *testing.T) {
	t.Parallel()
	u := Upgrade{Options: Options{Config: Config{GateTimeout: time.Hour, PullTimeout: time.Minute}}}
	u.Request.GateTimeout = "90s"
	if got, err := u.timeouts(); err != nil || got.Gate != 90*time.Second || got.Pull != time.Minute {
		t.Errorf("%+v, error %v", got, err)
	}
	for _, wrong := range []api.UpgradeRequest{{GateTimeout: "5"}, {PullTimeout: "-1m"}, {RebootTimeout: "soon"}} {
		u.Request = wrong
		if _, err := u.timeouts(); err == nil {
			t.Errorf("%+v is taken", wrong)
		}
	}
}

func TestI18ExcludeReplacesTheInventorysListOnlyInANewRollout(t *testing.T) {
	t.Parallel()
	policy := &maintenance.Policy{Exclude: "w-[1-2]"}
	tree := &inventory.Tree{}
	for i, name := range []string{"w-1", "w-2", "w-3", "w-4"} {
		tree.Nodes = append(tree.Nodes, inventory.Node{Cluster: "prod", Name: name, File: name + ".yaml", IP: fmt.Sprint("192.0.2.", i+1), Upgrade: policy})
	}
	access := func(inventory.Node) (*talos.Access, error) { return new(talos.Access), nil }
	for continues, want := range map[bool][]string{false: {"w-3"}, true: {"w-1", "w-2", "w-3"}} {
		request := api.UpgradeRequest{Cluster: "prod", Exclude: "w-3", Continue: continues}
		u, err := New(t.Context(), Options{Tree: tree, Request: request, Access: access})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(u.Exclude, want) {
			t.Errorf("continues %t: excluded %q, want %q", continues, u.Exclude, want)
		}
	}
}
