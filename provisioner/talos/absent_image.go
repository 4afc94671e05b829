package talos

import (
	"slices"
	"strings"
)

// imageAbsences are messages of containerd if a registry does not have an image. The Image Factory
// answers 400 for a version or schematic that it cannot build (siderolabs/image-factory#103).
var imageAbsences = []string{"not found", "400 Bad Request", "404 Not Found", "manifest unknown", "pull access denied"}

// isImageAbsent reports whether the error of a pull means that the registry has responded, and lacks the image.
func isImageAbsent(pullError string) bool {
	return slices.ContainsFunc(imageAbsences, func(text string) bool { return strings.Contains(pullError, text) })
}

// LogsAbsentImage reports whether a line of Talos' log is about such a pull.
func LogsAbsentImage(line string) bool {
	_, pullError, isPull := strings.Cut(line, "failed to pull image ")

	return isPull && isImageAbsent(pullError)
}
