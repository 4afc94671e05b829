package inventory

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/input"
)

// Tree is a loaded inventory.
type Tree struct {
	Nodes []Node
}

// Load reads the inventory below a folder. Each .yaml or .yml file is a node, and _defaults.yaml
// applies to all nodes of its folder and below. Files and folders whose names begin with "_" or "."
// are skipped. Errors in the files are in the findings, and the tree contains everything that can
// be read. The error only means that the folder itself cannot be read.
func Load(dir string) (*Tree, Findings, error) {
	return LoadWith(dir, SchematicsOf(dir))
}

// read returns the content of a regular file in the inventory. A symbolic link may lead to another
// file of the inventory, but not out of it.
//
// The stamp is that of the open file, so that it belongs to the content.
func read(root *os.Root, name string, settling time.Duration) ([]byte, stamp, *Finding) {
	f, err := root.Open(name)
	if err != nil {
		finding := unreadable(name, err)
		return nil, stamp{}, &finding
	}
	defer func() { _ = f.Close() }()
	before := time.Now()
	info, err := f.Stat()
	if err != nil {
		finding := unreadable(name, err)
		return nil, stamp{}, &finding
	}
	s := stampOf(info)
	s.settled = s.olderThan(before.Add(-settling))
	content, err := input.Inventory.ReadFrom(name, f)
	switch {
	case errors.Is(err, input.ErrTooLarge):
		finding := inputFinding(err)
		finding.File, finding.Line, finding.Hint = name, 0, "a node needs a few lines; remove the rest"
		return nil, s, &finding
	case err != nil:
		finding := unreadable(name, errors.Unwrap(err))
		return nil, stamp{}, &finding
	}
	return content, s, nil
}

func unreadable(name string, err error) Finding {
	var pathError *fs.PathError
	if errors.As(err, &pathError) {
		err = pathError.Err // the finding has the name of the file
	}
	hint := "check that it exists and is readable"
	if strings.Contains(err.Error(), "escapes") {
		return Finding{Rule: RuleLinkOutside, File: name, Message: "the symbolic link points outside the inventory", Hint: "copy the file into the inventory"}
	}
	return Finding{Rule: RuleUnreadable, File: name, Message: fmt.Sprintf("cannot be read: %v", err), Hint: hint}
}
