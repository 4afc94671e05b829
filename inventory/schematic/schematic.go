// Package schematic computes the id of an Image Factory schematic without the factory. It is the
// SHA-256 of the schematic in its canonical form.
package schematic

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// maxText limits the text to parse, in bytes. Even a large embedded machine configuration has only
// about 200 kB.
const maxText = 1 << 20

// Vanilla is the id of an image without any customization.
const Vanilla = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

// Schematic describes an image, together with its Talos version. The order and tags of the fields
// are the canonical form (image-factory pkg/schematic/schematic.go). If you change them, every id
// changes.
type Schematic struct {
	// Owner is set by factories with accounts.
	Owner string `yaml:"owner,omitempty"`
	// Overlay is for single-board computers.
	Overlay Overlay `yaml:"overlay,omitempty"`
	// Customization is written even if it is empty.
	Customization Customization `yaml:"customization"`
}

// Overlay names the image and the kind of board.
type Overlay struct {
	Image   string         `yaml:"image"`
	Name    string         `yaml:"name"`
	Options map[string]any `yaml:"options,omitempty"`
}

// Customization is what is added to a plain Talos. The order of its lists matters.
type Customization struct {
	EmbeddedMachineConfiguration string           `yaml:"embeddedMachineConfiguration,omitempty"`
	ExtraKernelArgs              []string         `yaml:"extraKernelArgs,omitempty"`
	Meta                         []Meta           `yaml:"meta,omitempty"`
	SystemExtensions             SystemExtensions `yaml:"systemExtensions,omitempty"`
	Bootloader                   string           `yaml:"bootloader,omitempty"` // dual-boot, sd-boot or grub
	SecureBoot                   SecureBoot       `yaml:"secureboot,omitempty"`
	DiskImage                    DiskImage        `yaml:"diskImage,omitempty"`
}

// Meta is one value of Talos' META partition. The key 0x0a is the network configuration.
type Meta struct {
	Key   uint8  `yaml:"key"`
	Value string `yaml:"value"`
}

// SystemExtensions are drivers and tools, such as siderolabs/intel-ucode.
type SystemExtensions struct {
	OfficialExtensions []string `yaml:"officialExtensions,omitempty"`
}

// SecureBoot says how the signed image enrols its keys.
type SecureBoot struct {
	EnrollKeys                   string `yaml:"enrollKeys,omitempty"`
	IncludeWellKnownCertificates bool   `yaml:"includeWellKnownCertificates,omitempty"`
}

// DiskImage is the format of raw images, which are not booted from the network.
type DiskImage struct {
	SectorSize uint `yaml:"sectorSize,omitempty"`
}

// bootloaders are the values of customization.bootloader. "none" is its zero value, and missing in
// the canonical form.
var bootloaders = []string{"", "dual-boot", "sd-boot", "grub"}

// Parse reads one schematic as YAML or JSON. An unknown key is an error, because ignoring it would
// give the id of another image.
func Parse(text []byte) (Schematic, error) {
	var s Schematic
	if len(text) > maxText {
		return s, fmt.Errorf("read the schematic: it has %d bytes, the limit is %d", len(text), maxText)
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&s); err != nil {
		if errors.Is(err, io.EOF) {
			err = errors.New("it is empty; vanilla Talos is \"customization: {}\"")
		}
		return Schematic{}, fmt.Errorf("read the schematic: %w", err)
	}
	if err := decoder.Decode(new(any)); !errors.Is(err, io.EOF) {
		return Schematic{}, errors.New("read the schematic: it has more than one document; keep only one")
	}
	if s.Customization.Bootloader == "none" {
		s.Customization.Bootloader = ""
	}
	if !slices.Contains(bootloaders, s.Customization.Bootloader) {
		return Schematic{}, fmt.Errorf("read the schematic: customization.bootloader %q is not one of%s or none", s.Customization.Bootloader, strings.Join(bootloaders, " "))
	}
	return s, nil
}

// From reads a schematic inside of another YAML document. Scalars keep their text, as in the
// factory, because 1e3 and 2026-01-01 are ordinary kernel arguments.
func From(node *yaml.Node) (Schematic, error) {
	budget := maxNodes
	text, err := marshal(expand(node, &budget))
	if err != nil {
		return Schematic{}, fmt.Errorf("read the schematic: %w", err)
	}
	if budget <= 0 {
		return Schematic{}, errors.New("read the schematic: its aliases expand to too many values; write them out")
	}
	return Parse(text)
}

// maxNodes limits the size after aliases were replaced.
const maxNodes = 10_000

// expand copies a node and replaces every alias, because its anchor may be outside of the
// schematic.
func expand(node *yaml.Node, budget *int) *yaml.Node {
	if node.Kind == yaml.AliasNode && node.Alias != nil {
		node = node.Alias
	}
	plain := *node
	plain.Anchor, plain.Content = "", nil
	plain.HeadComment, plain.LineComment, plain.FootComment = "", "", ""
	for _, child := range node.Content {
		if *budget--; *budget <= 0 {
			break
		}
		plain.Content = append(plain.Content, expand(child, budget))
	}
	return &plain
}

// Text returns the canonical form, which is also sent to the factory.
func (s Schematic) Text() ([]byte, error) {
	text, err := marshal(s)
	if err != nil {
		return nil, fmt.Errorf("write the schematic: %w", err)
	}
	// The YAML library writes some strings, such as a single newline, in a form that it reads
	// differently. The factory would make another image from them.
	var back Schematic
	err = yaml.Unmarshal(text, &back)
	again, errAgain := marshal(back)
	if err != nil || errAgain != nil || !bytes.Equal(text, again) {
		return nil, errors.New("write the schematic: a value in it does not survive a YAML round trip; remove leading line breaks from its strings")
	}
	return text, nil
}

// marshal returns an error if the YAML encoder panics.
func marshal(value any) (text []byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("it cannot be written as YAML: %v", r)
		}
	}()
	return yaml.Marshal(value) // indented by 4, like the factory
}

// ID returns 64 lower-case hex digits.
func (s Schematic) ID() (string, error) {
	text, err := s.Text()
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:]), nil
}
