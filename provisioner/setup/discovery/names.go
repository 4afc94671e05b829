package discovery

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

type names struct {
	format string
	taken  map[string]bool
	last   int
}

var (
	nameFormat = regexp.MustCompile(`^([^%]*)%(0[1-9])?d([^%]*)$`)
	label      = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
)

// newNames continues after the highest number of the cluster's nodes.
func newNames(format, cluster string, nodes []inventory.Node) (*names, error) {
	parts := nameFormat.FindStringSubmatch(format)
	if parts == nil || !label.MatchString(fmt.Sprintf(format, 1)) {
		return nil, fmt.Errorf("name format %q does not produce valid hostnames: use a format like node-%%02d, in lower case", format)
	}
	n := &names{format: format, taken: map[string]bool{}}
	for _, node := range nodes {
		if node.Cluster != cluster {
			continue
		}
		n.taken[node.Name] = true
		digits, fits := strings.CutPrefix(node.Name, parts[1])
		digits, ends := strings.CutSuffix(digits, parts[3])
		const highest = 1 << 20 // higher numbers do not come from node names
		if number, err := strconv.Atoi(digits); fits && ends && err == nil && number <= highest {
			n.last = max(n.last, number)
		}
	}
	return n, nil
}

func (n *names) next() string {
	for {
		n.last++
		if name := fmt.Sprintf(n.format, n.last); !n.taken[name] {
			return name
		}
	}
}
