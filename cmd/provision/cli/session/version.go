package session

import "runtime/debug"

// Version is the one that Main was given.
var Version = "dev"

// BuildVersion returns the version. For a program from `go install` or `go build`, it is the one of the module.
func BuildVersion() string {
	info, known := debug.ReadBuildInfo()
	if Version != "dev" || !known || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return Version
	}
	return info.Main.Version
}
