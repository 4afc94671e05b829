package talos

import (
	"encoding/json"
	"regexp"
	"strings"
	"time"
)

var (
	// pluginLine matches why containerd runs without its CRI plugin.
	pluginLine = regexp.MustCompile(`failed to load plugin.*\bcri\b`)
	// indentedLine matches a part of a stack trace or of a usage text.
	indentedLine = regexp.MustCompile(`(?m)^[ \t]+\S`)
)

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
