package api

import (
	"strings"
	"time"
)

// SettingsDrift says that a daemon does not run with the settings that its repository asks for. It has no values, which may be secrets.
type SettingsDrift struct {
	// File is the settings file that the daemon has read.
	File string `json:"file"`
	// Source is the repository's file from which it was generated. It is empty if File is up to date, but the daemon has not read it again.
	Source string   `json:"source,omitempty"`
	Keys   []string `json:"keys"`
	// Since is when this process first saw a difference.
	Since time.Time `json:"since"`
	// Remedy says what to do, and Command is the command line in it. Only a systemd service has a command for its restart.
	Remedy  string `json:"remedy"`
	Command string `json:"command,omitempty"`
}

// Text describes the difference in one line.
func (d SettingsDrift) Text() string {
	if d.Source == "" {
		return d.File + " has changed since the daemon read it: " + strings.Join(d.Keys, ", ")
	}
	return "the repository's " + d.Source + " has changed since " + d.File + " was generated: " + strings.Join(d.Keys, ", ")
}
