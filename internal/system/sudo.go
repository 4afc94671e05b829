package system

import (
	"os"
	"regexp"
)

var loginName = regexp.MustCompile(`^[\p{L}\p{N}_][\p{L}\p{N}_.@$\\-]{0,63}$`)

// SudoCaller returns who has started this process with sudo, or "". It is only a claim, because anybody can set the variable.
func SudoCaller() string {
	if name := os.Getenv("SUDO_USER"); loginName.MatchString(name) {
		return name
	}
	return ""
}

// CallerName returns how history, holds and logs name a process of a user. Only root is believed that it acts for the caller
// of sudo, because root could become that user anyway.
func CallerName(uid int, user, caller string) string {
	if uid != 0 || caller == user || !loginName.MatchString(caller) {
		return user
	}
	return caller + " (sudo)"
}
