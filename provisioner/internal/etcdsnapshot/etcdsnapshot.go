// Package etcdsnapshot checks a snapshot of etcd while it streams by. It never opens the database, which would need a
// plaintext copy of all Secrets on the disk.
package etcdsnapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"hash"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Contents describes an intact snapshot.
type Contents struct {
	Size int64
	// Sum is etcd's checksum in hex. It identifies the snapshot under any name and encryption.
	Sum string
	// CAs are the fingerprints of the Kubernetes CAs that the cluster has published in it.
	CAs []string
	// HashSkipped means that it had no checksum, and that Sum and Size are those of the snapshot that was made of it.
	HashSkipped bool
}

// HasCA reports whether the snapshot was taken from a cluster with one of these PEM certificates as a Kubernetes CA.
func (c Contents) HasCA(certificates []byte) bool {
	return slices.ContainsFunc(fingerprints(certificates), func(f string) bool { return slices.Contains(c.CAs, f) })
}

// rootCA is the ConfigMap in which kube-controller-manager publishes the CA of the API server.
const rootCA = "/registry/configmaps/kube-system/kube-root-ca.crt"

// marker begins its mvccpb.KeyValue, which bbolt stores in one piece. The fields are key (1), create_revision (2) and value (5).
var marker = protowire.AppendTag(protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), rootCA), 2, protowire.VarintType)

const (
	valueField = 5
	// lookahead is more than the size of that record.
	lookahead = 64 << 10
)

// Scanner is an io.Writer for a snapshot. Its memory does not depend on the snapshot's size.
type Scanner struct {
	hash    hash.Hash
	head    []byte
	pending []byte
	found   Contents
}

// NewScanner returns a Scanner for one snapshot.
func NewScanner() *Scanner { return &Scanner{hash: sha256.New()} }

// Write implements io.Writer.
func (s *Scanner) Write(p []byte) (int, error) {
	s.found.Size += int64(len(p))
	s.head = append(s.head, p[:min(len(p), headSize-len(s.head))]...)
	if s.pending = append(s.pending, p...); len(s.pending) >= 8*lookahead {
		s.consume(len(s.pending) - lookahead)
	}
	return len(p), nil
}

// Finish returns an error unless all of a snapshot was written.
func (s *Scanner) Finish() (Contents, error) {
	s.consume(max(len(s.pending)-sha256.Size, 0))
	if s.found.Size <= sha256.Size || !bytes.Equal(s.hash.Sum(nil), s.pending) {
		return Contents{}, s.diagnose()
	}
	s.found.Sum = hex.EncodeToString(s.pending)
	return s.found, nil
}

func (s *Scanner) diagnose() error { return diagnose(s.head, uint64(max(s.found.Size, 0))) }

// consume hashes the first n pending bytes, and reads the records that begin in them.
func (s *Scanner) consume(n int) {
	for at := 0; ; at++ {
		i := bytes.Index(s.pending[at:], marker)
		if at += i; i < 0 || at >= n {
			break
		}
		for _, f := range fingerprints(valueOf(s.pending[at:])) {
			if !slices.Contains(s.found.CAs, f) {
				s.found.CAs = append(s.found.CAs, f)
			}
		}
	}
	s.hash.Write(s.pending[:n])
	s.pending = s.pending[:copy(s.pending, s.pending[n:])]
}

// valueOf returns the value of the KeyValue with which data begins, or nil.
func valueOf(data []byte) []byte {
	for range valueField {
		field, _, size := protowire.ConsumeField(data)
		if size < 0 {
			break
		}
		if field == valueField {
			return data[:size]
		}
		data = data[size:]
	}
	return nil
}

// fingerprints finds PEM certificates also where they do not begin a line.
func fingerprints(data []byte) (all []string) {
	const begin = "-----BEGIN CERTIFICATE-----"
	for _, rest := range bytes.Split(data, []byte(begin))[1:] {
		if block, _ := pem.Decode(append([]byte(begin), rest...)); block != nil {
			sum := sha256.Sum256(block.Bytes)
			all = append(all, hex.EncodeToString(sum[:]))
		}
	}
	return all
}
