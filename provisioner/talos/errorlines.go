package talos

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	// fatalLine matches the last words of a program that gives up: those of Go, cobra, klog, zap and logrus.
	fatalLine = regexp.MustCompile(`^(panic: |fatal error: |Error: |F\d{4} |flag provided but not defined|invalid (boolean )?value )|"command failed"|"level":"(fatal|panic)"|level=fatal|failed to verify flags`)
	// errorLine matches the errors that a program may survive.
	errorLine = regexp.MustCompile(`^E\d{4} |"err":|"level":"error"|level=error`)
	// pluginLine matches why containerd runs without its CRI plugin.
	pluginLine = regexp.MustCompile(`failed to load plugin.*\bcri\b`)
	// indentedLine matches a part of a stack trace or of a usage text.
	indentedLine = regexp.MustCompile(`(?m)^[ \t]+\S`)

	// These match what the container runtime and klog put before a message.
	criPrefix  = regexp.MustCompile(`^(\S+) std(?:out|err) [FP] `)
	klogPrefix = regexp.MustCompile(`^[EF]\d{4} [^\]]*\] `)
	// messageField matches the message and the error of a structured line, in text or JSON.
	messageField = regexp.MustCompile(`(?:^|\b(?:msg|err|error)(?:=|":))("(?:[^"\\]|\\.)*")`)
)

func findLastError(log string) string {
	return cmp.Or(findLastLine(log, fatalLine), findLastLine(log, errorLine))
}

// findLastLine returns the message of the last line that matches, or "". It may quote the config (I9).
func findLastLine(log string, wanted *regexp.Regexp) string {
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		line = criPrefix.ReplaceAllString(line, "")
		if wanted.MatchString(line) {
			return extractMessage(line)
		}
	}
	return ""
}

// findCommonestError reads the kubelet's JSON log. A sound kubelet logs errors too, but retries most often what it needs.
func findCommonestError(log string, since time.Time) (commonest string) {
	counts := map[string]int{}
	for line := range strings.Lines(log) {
		var entry struct {
			Milliseconds float64 `json:"ts"`
			Msg, Err     string
		}
		if json.Unmarshal([]byte(line), &entry) != nil || entry.Err == "" || time.UnixMilli(int64(entry.Milliseconds)).Before(since) {
			continue
		}
		message := entry.Msg + ": " + entry.Err
		if counts[message]++; counts[message] >= counts[commonest] {
			commonest = message
		}
	}
	return commonest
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

// parseLastTime returns when the last line of a container's log was written, or the zero time.
func parseLastTime(log string) time.Time {
	log = strings.TrimSpace(log)
	stamp, _, _ := strings.Cut(log[strings.LastIndexByte(log, '\n')+1:], " ")
	at, _ := time.Parse(time.RFC3339Nano, stamp)
	return at
}

// shortenChain is condense for a chain of wrapped errors, which ends with its cause.
func shortenChain(text string) string {
	const head = longestFailure / 2
	text = strings.Join(strings.Fields(text), " ")
	if len(text) <= head+longestFailure {
		return text
	}
	return strings.ToValidUTF8(text[:head]+" … "+text[len(text)-longestFailure:], "")
}
