package talos

import "github.com/siderolabs/talos/pkg/machinery/resources/k8s"

// ManifestName returns the name that is shown for one of cluster.extraManifests.
func ManifestName(url string) string { return manifestName(k8s.ExtraManifest{Name: url, URL: url}) }

// Clean returns the part of a node's message about a config that is kept.
func Clean(config []byte, text string) string { return newRedactor(config).clean(text) }

// Lines returns the lines of an installer's output, which arrives in pieces. strict is for a config
// that could not be read.
func Lines(config []byte, strict bool, pieces ...string) (handedOn, kept []string) {
	redact := newRedactor(config)
	redact.strict = strict
	lines := installerLines{redact: redact, emit: func(line string) { handedOn = append(handedOn, line) }}
	for _, piece := range pieces {
		lines.write(piece)
	}
	lines.flush()
	return handedOn, lines.kept
}

// InstallSection returns the values that are read from machine.install in a config.
func InstallSection(config []byte) (args []string, useUKI bool, err error) {
	s, err := installSectionOf(config)
	return s.ExtraKernelArgs, s.GrubUseUKICmdline, err
}
