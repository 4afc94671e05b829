package store_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// zeroMetaPage destroys the first sector of meta page 0 or 1.
func zeroMetaPage(t *testing.T, path string, page int) {
	t.Helper()

	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	clear(content[page*os.Getpagesize():][:512])
	write(t, path, string(content))
}

// inspectState opens a state, and returns whether that has logged a warning.
func inspectState(t *testing.T, path string, readOnly bool, look func(*store.Store)) (hasWarned bool) {
	t.Helper()

	var log bytes.Buffer
	warnings := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))

	s, err := store.Connect(t.Context(), path, store.Options{ReadOnly: readOnly, Log: warnings})
	if err != nil {
		t.Fatal(err)
	}

	look(s)

	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	return log.Len() > 0
}

func TestI11AProtectionSurvivesTheLossOfEitherMetaPage(t *testing.T) {
	t.Parallel()

	hold := func(s *store.Store) error { return s.SetHold(store.Hold{Cluster: "a", Node: "n1"}) }
	suspend := func(s *store.Store) error {
		_, err := s.ReplaceSuspension(nil, store.Suspension{ID: "s1", Cluster: "a"})

		return err
	}

	for name, protect := range map[string]func(*store.Store) error{"hold": hold, "suspension": suspend} {
		for page := range 2 {
			path := filepath.Join(t.TempDir(), "state.db")
			s := open(t, path)
			if err := errors.Join(protect(s), s.Close()); err != nil {
				t.Fatal(err)
			}

			zeroMetaPage(t, path, page)

			inspectState(t, path, true, func(s *store.Store) {
				holds, errHolds := s.Holds()
				suspensions, err := s.Suspensions()
				if err := errors.Join(errHolds, err); err != nil || len(holds)+len(suspensions) != 1 {
					t.Errorf("without meta page %d, the %s is gone: %v", page, name, err)
				}
			})
		}
	}
}

func TestAnInvalidMetaPageIsReportedUntilAWriterRepairsIt(t *testing.T) {
	t.Parallel()

	for page := range 2 {
		path, _ := filled(t)
		if inspectState(t, path, true, func(*store.Store) {}) {
			t.Error("an intact state has a warning")
		}

		zeroMetaPage(t, path, page)

		for _, step := range []struct {
			name                       string
			readOnly, warns, isDamaged bool
		}{
			{"a reader", true, true, true},
			{"the first writer", false, true, false},
			{"a later reader", true, false, false},
		} {
			hasWarned := inspectState(t, path, step.readOnly, func(s *store.Store) {
				report, err := s.Check()
				if err != nil || (len(report.Problems) > 0) != step.isDamaged || report.IsRepairable() != step.isDamaged {
					t.Errorf("page %d: %s finds the problems %q, error %v", page, step.name, report.Problems, err)
				}
			})
			if hasWarned != step.warns {
				t.Errorf("page %d: %s warns: %t", page, step.name, hasWarned)
			}
		}
	}
}
