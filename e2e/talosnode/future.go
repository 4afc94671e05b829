package talosnode

import (
	"bytes"
	"errors"
	"io"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"gopkg.in/yaml.v3"
)

// A node that is newer than machinery accepts documents of the kind FutureKind, and FutureKey in the section machine. Both are
// made up, and have no effect: they stand for whatever a later Talos adds.
const (
	FutureKind = "FutureConfig"
	FutureKey  = "future"

	firstFutureMinor = 16
)

// futureConfig has the bytes that the node got, like every config that Talos has loaded.
type futureConfig struct {
	config.Provider
	data []byte
}

func (c futureConfig) Bytes() ([]byte, error) { return c.data, nil }

// loadConfig parses a config as the node's version does.
func (s *system) loadConfig(data []byte) (config.Provider, error) {
	cfg, errLoad := configloader.NewFromBytes(data)
	if minor, _ := minorOf(s.version); errLoad == nil || minor < firstFutureMinor {
		return cfg, errLoad
	}

	known, err := dropFuture(data)
	if err != nil {
		return nil, errLoad
	}

	if cfg, err = configloader.NewFromBytes(known); err != nil {
		return nil, err
	}

	return futureConfig{cfg, data}, nil
}

func dropFuture(data []byte) ([]byte, error) {
	var known bytes.Buffer
	decoder, encoder := yaml.NewDecoder(bytes.NewReader(data)), yaml.NewEncoder(&known)

	for {
		var document struct {
			Kind    string               `yaml:"kind,omitempty"`
			Machine map[string]yaml.Node `yaml:"machine,omitempty"`
			Rest    map[string]yaml.Node `yaml:",inline"`
		}

		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			err = encoder.Close()

			return known.Bytes(), err
		case err != nil:
			return nil, err
		case document.Kind == FutureKind:
			continue
		}

		delete(document.Machine, FutureKey)

		if err := encoder.Encode(document); err != nil {
			return nil, err
		}
	}
}
