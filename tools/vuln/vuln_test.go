package main

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// fixture is a module that calls one entry of the database beside it, and imports another. Both are in the standard library.
func fixture(t *testing.T) target {
	t.Helper()
	database, err := filepath.Abs("testdata/db")
	if err != nil {
		t.Fatal(err)
	}
	return target{"testdata/module", "file://" + filepath.ToSlash(database), []string{"./..."}}
}

func TestCallsAreTracedOnlyIfAnImportCouldFailTheCheck(t *testing.T) {
	t.Parallel()
	const caller = "example.com/fixture.main"
	var out bytes.Buffer
	err := check(t.Context(), &out, fixture(t), judgement{})
	if err != nil || !strings.Contains(out.String(), "GO-2026-90001") || strings.Contains(out.String(), caller) {
		t.Errorf("outside a release, the check ends with %v after:\n%s", err, &out)
	}
	err = check(t.Context(), &out, fixture(t), judgement{release: true})
	if !strings.Contains(errorText(err), caller) {
		t.Errorf("for a release, the check ends with %v", err)
	}
}

func TestACalledVulnerabilityFails(t *testing.T) {
	t.Parallel()
	found, err := govulncheck(t.Context(), fixture(t), "symbol")
	if err != nil {
		t.Fatal(err)
	}

	var out bytes.Buffer
	err = report(&out, found, judgement{release: true})

	for _, want := range []string{"use a version without it", "path.Clean is reached from example.com/fixture.main"} {
		if !strings.Contains(errorText(err), want) {
			t.Errorf("the error is %v, want one with %q", err, want)
		}
	}
	if !strings.Contains(out.String(), "2 known in the required modules, 1 of them in code that is not called, 1 called") {
		t.Errorf("the summary is %q", out.String())
	}
}

func TestTheStandardLibraryIsToldOfAndFailsARelease(t *testing.T) {
	t.Parallel()
	of := func(module string) findings {
		return findings{called: map[string]finding{"GO-1": {id: "GO-1", module: module, summary: "a hole"}}}
	}
	for name, tt := range map[string]struct {
		module         string
		release, fails bool
	}{
		"the standard library, while working": {"stdlib@v1.26.8", false, false},
		"the standard library, for a release": {"stdlib@v1.26.8", true, true},
		"a module, while working":             {"example.com/m@v1.0.0", false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out bytes.Buffer
			err := report(&out, of(tt.module), judgement{release: tt.release})
			if (err != nil) != tt.fails {
				t.Errorf("the error is %v", err)
			}
			if told := out.String() + errorText(err); !strings.Contains(told, "a hole") {
				t.Errorf("it is not told of: %q", told)
			}
		})
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func TestAHostThatDoesNotAnswerIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	// CI runs this test at the lowest priority, where a process can stand still for many seconds.
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if reachable(ctx, silent.URL) {
		t.Error("the host is silent, and yet it was reached")
	}
	if ctx.Err() != nil {
		t.Error("the host was waited for until the test gave up")
	}
}
