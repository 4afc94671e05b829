package bmcreport

import (
	"fmt"
	"slices"
	"strings"
)

// mostListed keeps a sentence short. `describe --hardware` has all faults.
const mostListed = 3

// Remedy follows DescribeFaults wherever a fault is only a warning.
const Remedy = "this blocks nothing, but have the server checked"

// String returns a text such as "drive Box 2:Bay 5 is Critical (it predicts its failure)".
func (f Fault) String() string {
	switch {
	case f.Part == "":
		return strings.TrimSuffix(f.Text, ".") + " (" + f.Severity + ")"
	case f.Text == "":
		return f.Part + " is " + f.Severity
	}

	return f.Part + " is " + f.Severity + " (" + f.Text + ")"
}

// String returns the message with its severity and its time, by which a reader tells it from a fault that has been repaired.
func (e Entry) String() string {
	text := strings.TrimSuffix(e.Message, ".") + " (" + e.Severity + ")"
	if e.Time.IsZero() {
		return text
	}

	return text + " at " + e.Time.UTC().Format("2006-01-02 15:04 MST")
}

// Describe returns all that may explain a silent machine as one text, or "".
func (r Reading) Describe() string { return strings.Join(r.ListEvidence(), "; ") }

// ListEvidence returns the clauses of Describe.
func (r Reading) ListEvidence() []string {
	clauses := []string{r.DescribeActivity(), r.DescribeFaults(), r.describeLog()}

	return slices.DeleteFunc(clauses, func(clause string) bool { return clause == "" })
}

// DescribeActivity says what the firmware is doing, or returns "" if that is unknown.
func (r Reading) DescribeActivity() string {
	if r.Update != "" {
		return "its BMC reports a running task that may be a firmware update (" + r.Update + ")"
	}

	activity := map[Stage]string{
		InPOST:       "it is in POST",
		Halted:       "its firmware waits for a key",
		NoBootDevice: "its firmware has found nothing to boot",
		PastPOST:     "its POST is over",
	}[r.Stage]

	switch {
	case activity != "":
		return "its BMC reports that " + activity + " (" + r.StageName + ")"
	case r.UpdateUnread != "":
		return "its BMC fails to show whether a firmware update is running (" + r.UpdateUnread + ")"
	}

	return ""
}

// DescribeFaults names the faulty parts, or returns "".
func (r Reading) DescribeFaults() string {
	if len(r.Faults) == 0 {
		return ""
	}

	return "its BMC reports a hardware fault: " + listFirst(r.Faults)
}

// describeLog only mentions a missing log where it would have helped.
func (r Reading) describeLog() string {
	isMissed := r.Stage == Halted || r.Stage == InPOST && len(r.Faults) > 0
	if isMissed && !r.Knows(TopicLog) {
		return "its event log could not be read"
	}

	severe := slices.DeleteFunc(slices.Clone(r.Log), func(e Entry) bool { return e.Severity == OK })
	if len(severe) == 0 {
		return ""
	}

	return "its BMC has logged: " + listFirst(severe)
}

// DescribeBootOrder returns "" if the order is unknown.
func (r Reading) DescribeBootOrder() string {
	if r.FirstBoot == "" {
		return ""
	}

	return fmt.Sprintf("its boot order begins with %q", r.FirstBoot)
}

// DescribeSettings names the pending BIOS settings, or returns "".
func (r Reading) DescribeSettings() string {
	if len(r.PendingSettings) == 0 {
		return ""
	}

	return "its BIOS has pending settings: " + listFirst(r.PendingSettings)
}

func listFirst[T any](all []T) string {
	texts := make([]string, 0, mostListed+1)
	for _, item := range all[:min(len(all), mostListed)] {
		texts = append(texts, fmt.Sprint(item))
	}

	if rest := len(all) - len(texts); rest > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", rest))
	}

	return strings.Join(texts, ", ")
}
