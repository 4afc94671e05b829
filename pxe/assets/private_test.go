package assets_test

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	schematics "github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/pxe/assets"
)

var vanillaKernel = assets.Kernel(schematics.Vanilla, "v1.13.9", "amd64")

func serveKernel(w http.ResponseWriter) {
	w.Header().Set("Content-Length", "2")
	_, _ = io.WriteString(w, "MZ")
}

// inMemory is a factory without a socket.
type inMemory http.HandlerFunc

func (f inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	f(recorder, r)
	resp := recorder.Result()
	resp.Request = r
	return resp, nil
}

func (f inMemory) cache(t *testing.T) *assets.Cache {
	t.Helper()
	return cacheWith(t, "http://factory.invalid", &http.Client{Transport: f})
}

func cacheWith(t *testing.T, factory string, client *http.Client) *assets.Cache {
	t.Helper()
	cache, err := assets.New(assets.Options{Dir: t.TempDir(), Factory: factory, Client: client})
	if err != nil {
		t.Fatal(err)
	}
	return cache
}

func TestAPrivateFactoryGetsItsCredentialsAndNobodyElseDoes(t *testing.T) {
	t.Parallel()
	store := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the object store got the credentials")
		}
		serveKernel(w)
	}))
	defer store.Close()
	private := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if header := r.Header.Get("Authorization"); user+":"+password != "ops:hunter2" && header != "Bearer hunter2" {
			http.Error(w, "refused "+header+" "+password, http.StatusUnauthorized)
			return
		}
		http.Redirect(w, r, store.URL, http.StatusFound)
	}))
	defer private.Close()
	file := func(content string) string {
		name := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	ca := file(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: private.Certificate().Raw})))
	right, wrong := file("hunter2\n"), file("hunter3")
	for access, want := range map[assets.Access]string{
		{CAFile: ca, Username: "ops", PasswordFile: right}: "",
		{CAFile: ca, TokenFile: right}:                     "",
		{CAFile: ca, Username: "ops", PasswordFile: wrong}: "assets.passwordFile",
		{CAFile: ca, TokenFile: wrong}:                     "401",
		{CAFile: ca, TokenFile: file("hunter2\nhunter3")}:  "one line",
		{CAFile: ca, TokenFile: ca + ".gone"}:              ca + ".gone",
		{CAFile: right}:                                    "PEM",
		{TokenFile: right}:                                 "assets.caFile",
	} {
		_, err := cacheWith(t, private.URL, access.Client(private.URL)).Ensure(t.Context(), vanillaKernel)
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter")) {
			t.Errorf("%+v: %v, want %q", access, err, want)
		}
	}
}

// The factory behaves as in image-factory's handleSchematicCreate.
func TestAFactoryWithAccountsNamesTheOwnerThatTheSchematicNeeds(t *testing.T) {
	t.Parallel()
	for _, owner := range []string{"", "ops"} {
		stored := "none"
		cache := inMemory(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodPost:
				text, _ := io.ReadAll(r.Body)
				s, _ := schematics.Parse(text)
				s.Owner = "ops"
				stored, _ = s.ID()
				text, _ = s.Text()
				_ = json.NewEncoder(w).Encode(map[string]string{"id": stored, "schematic": string(text)})
			case strings.Contains(r.URL.Path, stored):
				serveKernel(w)
			default:
				http.NotFound(w, r)
			}
		}).cache(t)
		id, _ := cache.Know(schematics.Schematic{Owner: owner})
		_, err := cache.Ensure(t.Context(), assets.Kernel(id, "v1.13.9", "amd64"))
		if (err == nil) != (owner != "") || err != nil && !strings.Contains(err.Error(), `owner: "ops"`) {
			t.Errorf("owner %q: %v", owner, err)
		}
	}
}

func TestAnErrorHasTheFactorysSentenceAndSaysIfTheVersionIsBroken(t *testing.T) {
	t.Parallel()
	const said = `official extension "siderolabs/intel-ucod" is not available`
	for _, tc := range []struct {
		status       int
		broken, good string
		wantBroken   bool
	}{
		{400, `[]`, `[]`, false},
		{404, `["v1.13.9"]`, `["v1.13.8"]`, true},
		{404, `["v1.13.8"]`, `[]`, false},
		{404, `["v1.13.9"]`, `["v1.13.9"]`, false}, // it ignores the query
	} {
		_, err := inMemory(func(w http.ResponseWriter, r *http.Request) {
			if list := map[string]string{"/versions?broken=true": tc.broken, "/versions": tc.good}[r.URL.RequestURI()]; list != "" {
				_, _ = io.WriteString(w, list)
				return
			}
			http.Error(w, said+"\x1b", tc.status)
		}).cache(t).Ensure(t.Context(), vanillaKernel)
		if err == nil || !strings.Contains(err.Error(), said+";") || strings.Contains(err.Error(), "broken") != tc.wantBroken {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

func TestRetryAfterIsFollowedForFiveMinutes(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		header     string
		busy, took time.Duration
		requests   int
	}{
		{"15", 2 * time.Minute, 2 * time.Minute, 9},
		{"Sat, 01 Jan 2000 00:01:00 GMT", time.Minute, time.Minute, 2}, // the clock of synctest begins at midnight
		{"15", time.Hour, 5 * time.Minute, 21},
		{"3600", time.Hour, 0, 1},
		{"soon", time.Hour, 6 * time.Second, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			start, requests := time.Now(), 0
			_, err := inMemory(func(w http.ResponseWriter, _ *http.Request) {
				if requests++; time.Since(start) >= tc.busy {
					serveKernel(w)
					return
				}
				w.Header().Set("Retry-After", tc.header)
				w.WriteHeader(http.StatusTooManyRequests)
			}).cache(t).Ensure(t.Context(), vanillaKernel)
			if (err == nil) != (tc.busy == tc.took) || time.Since(start) != tc.took || requests != tc.requests {
				t.Errorf("%+v: %d requests in %s, %v", tc, requests, time.Since(start), err)
			}
		})
	}
}
