package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/pxe/assets"
)

const (
	// releasesTimeout is short, because there are other lists.
	releasesTimeout = 10 * time.Second
	// maxReleases limits the size of the list, which normally has some thousand bytes.
	maxReleases = 1 << 20
)

// releases returns the versions that the Image Factory lists. If the factory does not answer, releases returns the last
// list from a file, and kept is the time of this list. Without such a file it returns nothing, and package rollout uses
// its own list.
func (u *Upgrade) releases(ctx context.Context) (releases []release.Version, kept time.Time) {
	file := u.Releases
	releases, err := fetchReleases(ctx, u.FactoryClient, u.Factory)
	if err == nil {
		if err := keepReleases(file, releases); err != nil {
			u.Log.InfoContext(ctx, "cannot cache the Image Factory's version list", "error", err)
		}
		return releases, kept
	}
	u.Log.InfoContext(ctx, "the Image Factory does not list its versions", "error", err)
	if releases, kept, err = readKeptReleases(file); err != nil {
		u.Log.InfoContext(ctx, "no cached version list; using the built-in list", "error", err)
	}
	return releases, kept
}

// checkReleased refuses a patch that does not exist yet. Only the public Image Factory's current list shows that, and only for
// nodes that pull from there: any other list may be outdated, and any other registry may have builds of its own.
func checkReleased(factory string, o rollout.Options, plan rollout.Plan) []finding.Finding {
	target := plan.Target
	isCurrent := strings.TrimSuffix(factory, "/") == assets.DefaultFactory && o.ReleasesKept.IsZero()
	isInUse := plan.Continues != "" || slices.ContainsFunc(plan.Nodes, func(n rollout.PlanNode) bool { return n.Version == target })
	if !isCurrent || isInUse || target.Pre != "" || !slices.ContainsFunc(plan.Nodes, pullsFromPublicFactory) {
		return nil
	}
	patches := slices.DeleteFunc(slices.Clone(o.Releases), func(v release.Version) bool { return v.Major != target.Major || v.Minor != target.Minor })
	if len(patches) == 0 {
		return nil
	}
	newest := slices.MaxFunc(patches, release.Version.Compare)
	if target.Compare(newest) <= 0 {
		return nil
	}
	f := finding.Find(finding.CodePathUnknown, "", "the Image Factory has no Talos %s: the newest patch is %s", target, newest)
	f.Hint = "correct talosVersion or --to"
	return []finding.Finding{f}
}

func pullsFromPublicFactory(n rollout.PlanNode) bool {
	return n.Action == rollout.ActionUpgrade && strings.HasPrefix(n.Image, rollout.DefaultRegistry+"/")
}

func keepReleases(file string, releases []release.Version) error {
	list, err := json.Marshal(releases)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, list, 0o600) // an incomplete file is ignored later
}

func readKeptReleases(file string) ([]release.Version, time.Time, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, time.Time{}, err
	}
	defer func() { _ = f.Close() }()
	stat, err := f.Stat()
	if err != nil {
		return nil, time.Time{}, err
	}
	releases, err := readReleases(io.LimitReader(f, maxReleases))
	if err != nil || len(releases) == 0 {
		return nil, time.Time{}, err
	}
	return releases, stat.ModTime(), nil
}

func fetchReleases(ctx context.Context, client *http.Client, factory string) ([]release.Version, error) {
	list, err := queryFactory(ctx, client, factory, "/versions")
	if err != nil {
		return nil, fmt.Errorf("query the Image Factory for its versions: %w", err)
	}
	return readReleases(bytes.NewReader(list))
}

// queryFactory returns one of the Image Factory's lists.
func queryFactory(ctx context.Context, client *http.Client, factory, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, releasesTimeout)
	defer cancel()
	address := strings.TrimSuffix(factory, "/") + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("%w; check assets.factory", err)
	}
	if client == nil {
		client = &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment}}
	}
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("%w; check assets.factory, the uplink and HTTPS_PROXY", err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned %s", address, response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxReleases))
}

// readReleases reads the Image Factory's list, which is a JSON array of tags. It ignores tags that are no version.
func readReleases(r io.Reader) ([]release.Version, error) {
	var tags []string
	if err := json.NewDecoder(r).Decode(&tags); err != nil {
		return nil, fmt.Errorf("read the Image Factory's versions: %w", err)
	}
	var releases []release.Version
	for _, tag := range tags {
		if v, err := release.ParseVersion(tag); err == nil {
			releases = append(releases, v)
		}
	}
	return releases, nil
}
