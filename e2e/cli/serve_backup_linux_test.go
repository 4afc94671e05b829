package cli_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/s3server"
	"github.com/talos-provision/provision/provisioner/api"
)

func TestI9TheDaemonBacksUpToS3ReportsAnOutageAndTellsNoKey(t *testing.T) {
	t.Parallel()
	bucket := s3server.Start(t)
	behind, err := url.Parse(bucket.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	var refuses atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(behind)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refuses.Load() && r.Method == http.MethodPut { // the upload has begun by then
			w.WriteHeader(http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	bucket.Endpoint = front.URL

	var hooks sync.Map // the last body of each type
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Type string }
		body, _ := io.ReadAll(r.Body)
		_ = json.Unmarshal(body, &message) // a wrong one has no type
		hooks.Store(message.Type, string(body))
	}))
	t.Cleanup(receiver.Close)
	sent := func(kind string) func() bool { return func() bool { _, is := hooks.Load(kind); return is } }

	s, signing := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne}), filepath.Join(t.TempDir(), "secret")
	writeFile(t, signing, "whsec_"+strings.Repeat("A", 44))
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "webhooks: [{url: '"+receiver.URL+"', secretFile: "+signing+"}]\ntalos:\n")
	key := enableBackups(t, s.Fleet, "interval: 1s, keep: 2, s3: "+bucket.Settings())
	remote := newRemoteSite(t, s.Fleet)
	d, seen := remote.daemon, map[string]bool{}
	d.until("three scheduled snapshots, of which two are kept", func() bool {
		all, _ := d.Snapshots(t.Context(), "prod") // none after an error
		for _, one := range all {
			seen[one.Name] = true
		}
		return len(seen) >= 3 && len(all) == 2
	})

	refuses.Store(true)
	d.until("the webhook of the failure", sent("backup.failed"))
	kept := backupData[[]api.Snapshot](s, "list", "prod")
	failed := s.backup("take", "prod")
	failed.says(t, exitFailed, "AccessDenied")
	if now := backupData[[]api.Snapshot](s, "list", "prod"); len(kept) != 2 || !slices.Equal(now, kept) {
		t.Fatalf("a failed upload has changed %+v to %+v", kept, now)
	}
	verified := provision(t, "cluster", "backup", "verify", "prod", "--identity", key.File, "--config", remote.admin)
	verified.says(t, exitDone, "s3://"+s3server.Bucket+"/prod/"+kept[0].Name, "belongs to prod")
	provision(t, "cluster", "backup", "list", "prod", "--config", remote.reader).says(t, exitDone, kept[1].Name)
	if r := provision(t, "cluster", "backup", "take", "prod", "--config", remote.reader); !strings.Contains(r.err, "read") || r.status == exitDone {
		t.Errorf("a reader's take ends with %d: %s", r.status, r.err)
	}
	scrape := remote.scrape(t)
	for name, want := range map[string]float64{"failing": 1, "interval_seconds": 1, "last_success_timestamp_seconds": float64(kept[0].Taken.Unix())} {
		if got := scrape.sum("provision_backup_"+name, "cluster=prod"); got != want {
			t.Errorf("provision_backup_%s is %v, want %v", name, got, want)
		}
	}
	status, overview := remote.ask(t, "https://"+remote.address, "/", readingToken)
	if !strings.Contains(overview, "snapshot is failing") {
		t.Errorf("the dashboard answers %d without the failure:\n%s", status, overview)
	}
	statuses := string(remote.get(t, "/etcd-backups"))
	refuses.Store(false)
	d.until("the webhook of the recovery", sent("backup.recovered"))
	if sent("backup.taken")() {
		t.Error("each snapshot sends a webhook by default")
	}

	var state bytes.Buffer
	if err := d.Backup(t.Context(), &state); err != nil {
		t.Fatal(err)
	}
	hook, _ := hooks.Load("backup.failed")
	for what, shown := range map[string]struct{ text, proof string }{
		"the log":      {d.log.String(), "/snapshots/verify"},
		"the events":   {s.provision("events").out, "AccessDenied"},
		"the state":    {state.String(), "BackupFailed"},
		"the statuses": {statuses, "AccessDenied"},
		"the webhook":  {fmt.Sprint(hook), "AccessDenied"},
		"the scrape":   {scrape.text, "provision_backup"},
		"the commands": {failed.err + verified.out + verified.err, "intact"},
	} {
		if !strings.Contains(shown.text, shown.proof) {
			t.Errorf("%s lacks %q, so this test proves nothing", what, shown.proof)
		}
		if strings.Contains(shown.text, key.String()) || strings.Contains(shown.text, s3server.SecretKey) {
			t.Errorf("%s has a secret key", what)
		}
	}
}
