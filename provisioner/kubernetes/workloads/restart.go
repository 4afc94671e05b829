package workloads

import (
	"strconv"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
)

// Restart is a workload whose pods must start again to read a ConfigMap.
type Restart struct {
	Kind, Namespace, Name string
	// Changed is when the ConfigMap got its data, by the API server's clock.
	Changed time.Time
}

// String returns the form in which it is stored, which has no spaces.
func (r Restart) String() string {
	return strings.Join([]string{r.Kind, r.Namespace, r.Name, strconv.FormatInt(r.Changed.Unix(), 10)}, "/")
}

// ParseRestart reads the result of String.
func ParseRestart(text string) Restart {
	var parts [4]string
	copy(parts[:], strings.Split(text, "/"))
	seconds, _ := strconv.ParseInt(parts[3], 10, 64) // no pod is older than a damaged entry
	return Restart{Kind: parts[0], Namespace: parts[1], Name: parts[2], Changed: time.Unix(seconds, 0)}
}

// Command replaces the pods.
func (r Restart) Command() string {
	return wording.Command("kubectl", "rollout", "restart", "--namespace", r.Namespace, strings.ToLower(r.Kind)+"/"+r.Name)
}
