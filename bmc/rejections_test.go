package bmc

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestI10ARejectedPasswordStaysForbiddenInOtherProcessesUntilALoginSucceeds(t *testing.T) {
	t.Parallel()

	file := filepath.Join(t.TempDir(), "new", "rejections.json")
	open := func() *Rejections { return &Rejections{File: func() string { return file }} }

	wrong := Config{Address: "10.0.0.1", Username: "root", Password: "hunter2"}
	sibling := Config{Address: "https://10.0.0.1:443", Username: "root", Password: "hunter2"}
	changed := Config{Address: "10.0.0.1", Username: "root", Password: "correct-horse"}

	open().Note(wrong, ErrUnauthorized)
	open().Note(wrong, ErrUnreachable)

	if r := open(); !r.Forbids(wrong) || !r.Forbids(sibling) || r.Forbids(changed) {
		t.Errorf("forbidden: the same %t, at the same BMC %t, another %t", r.Forbids(wrong), r.Forbids(sibling), r.Forbids(changed))
	}
	if content, err := os.ReadFile(file); err != nil || strings.Contains(string(content), wrong.Password) {
		t.Errorf("the file has %s: %v", content, err)
	}

	if open().Note(changed, nil); open().HasAccount(wrong) {
		t.Error("the account is still known as rejected")
	}
}

func TestI10ARetryIsAllowedOnceAndOnlyAfterThePause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var r Rejections

		login := Config{Address: "10.0.0.1", Username: "root", Password: "hunter2"}
		r.Note(login, ErrUnauthorized)

		if r.AllowRetry(); !r.Forbids(login) {
			t.Error("it may be tried during the pause")
		}
		if time.Sleep(refusalHeld); r.Forbids(login) {
			t.Error("it may not be tried after the pause")
		}

		r.Note(login, ErrUnauthorized)

		if time.Sleep(24 * time.Hour); !r.Forbids(login) {
			t.Error("it may be tried a second time")
		}
	})
}
