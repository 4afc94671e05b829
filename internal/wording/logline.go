package wording

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// fatalLine matches the last words of a program that gives up: those of Go, cobra, klog, zap and logrus.
	fatalLine = regexp.MustCompile(`^(panic: |fatal error: |Error: |F\d{4} |flag provided but not defined|invalid (boolean )?value )|"command failed"|"level":"(fatal|panic)"|level=fatal|failed to verify flags`)
	// errorLine matches the errors that a program may survive.
	errorLine = regexp.MustCompile(`^E\d{4} |"err":|"level":"error"|level=error`)

	// These match what the container runtime and klog put before a message.
	criPrefix  = regexp.MustCompile(`^(\S+) std(?:out|err) [FP] `)
	klogPrefix = regexp.MustCompile(`^[EF]\d{4} [^\]]*\] `)
	// messageField matches the message and the error of a structured line, in text or JSON.
	messageField = regexp.MustCompile(`(?:^|\b(?:msg|err|error)(?:=|":))("(?:[^"\\]|\\.)*")`)
)

// FindLastError returns the message of the last fatal line, or else of the last error, or "".
func FindLastError(log string) string {
	return cmp.Or(FindLastFatal(log), FindLastLine(log, errorLine))
}

// FindLastFatal returns the message with which a program has given up, or "".
func FindLastFatal(log string) string { return FindLastLine(log, fatalLine) }

// FindLastLine returns the message of the last line that matches, or "". It may quote the config (I9).
func FindLastLine(log string, wanted *regexp.Regexp) string {
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		line = criPrefix.ReplaceAllString(line, "")
		if wanted.MatchString(line) {
			return extractMessage(line)
		}
	}
	return ""
}

// extractMessage drops the time, the source and the escapes of a log line.
func extractMessage(line string) string {
	line = klogPrefix.ReplaceAllString(line, "")
	var parts []string
	for _, field := range messageField.FindAllStringSubmatch(line, -1) {
		if text, err := strconv.Unquote(field[1]); err == nil && text != "command failed" {
			parts = append(parts, text)
		}
	}
	return cmp.Or(strings.Join(parts, ": "), line)
}
