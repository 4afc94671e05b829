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
	// root and extension are the ConfigMaps rootCA and extensionCAs.
	root, extension newestCAs
	Secrets         Secrets
	// HashSkipped means that it had no checksum, and that Sum and Size are those of the snapshot that was made of it.
	HashSkipped bool
}

// HasCA reports whether the snapshot was taken from a cluster with one of these PEM certificates as a Kubernetes CA.
func (c Contents) HasCA(certificates []byte) bool {
	return slices.ContainsFunc(fingerprints(certificates), func(f string) bool { return slices.Contains(c.CAs, f) })
}

// PublishesCA is HasCA for the moment of the snapshot. A database also has earlier revisions.
func (c Contents) PublishesCA(certificates []byte) bool {
	return Contents{CAs: c.root.fingerprints}.HasCA(certificates)
}

// ExtensionsTrustCA reports whether aggregated API servers accepted clients of one of these PEM certificates at the moment of
// the snapshot. known is false if it lacks their ConfigMap.
func (c Contents) ExtensionsTrustCA(certificates []byte) (trusted, known bool) {
	return Contents{CAs: c.extension.fingerprints}.HasCA(certificates), len(c.extension.fingerprints) > 0
}

// newestCAs are the certificates in the newest revision of a ConfigMap.
type newestCAs struct {
	fingerprints []string
	revision     uint64
}

// add reads one revision, and returns its certificates.
func (n *newestCAs) add(record []byte) []string {
	revision, value := parseRecord(record)
	found := fingerprints(value)
	if len(found) > 0 && revision >= n.revision {
		*n = newestCAs{found, revision}
	}
	return found
}

// Overlap reports whether two lists of PEM certificates have one in common.
func Overlap(a, b []byte) bool { return Contents{CAs: fingerprints(a)}.HasCA(b) }

const (
	// rootCA is the ConfigMap in which kube-controller-manager publishes the CA of the API server.
	rootCA = "/registry/configmaps/kube-system/kube-root-ca.crt"
	// extensionCAs is the one to which the API servers add their client and aggregator CAs.
	extensionCAs = "/registry/configmaps/kube-system/extension-apiserver-authentication"
)

// keyField begins the mvccpb.KeyValue of a key, which bbolt stores in one piece. The fields are key (1), create_revision (2),
// mod_revision (3), version (4) and value (5).
func keyField(key string) []byte {
	return protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), key)
}

const (
	createRevisionTag            = 2<<3 | byte(protowire.VarintType)
	modRevisionField, valueField = 3, 5
	// lookahead is more than the size of that record.
	lookahead = 64 << 10
)

// Scanner is an io.Writer for a snapshot. Its memory has a limit, whatever the snapshot's size.
type Scanner struct {
	hash    hash.Hash
	head    []byte
	pending []byte
	found   Contents
}

// NewScanner returns a Scanner for one snapshot.
func NewScanner() *Scanner { return &Scanner{hash: sha256.New(), found: Contents{Secrets: Secrets{}}} }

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
	s.eachRevision(rootCA, n, s.found.addCAs)
	s.eachRevision(extensionCAs, n, func(record []byte) { s.found.extension.add(record) })
	s.each([]byte(secretsPrefix), n, func(at int) { s.found.Secrets.add(s.pending[at+len(secretsPrefix):]) })
	s.hash.Write(s.pending[:n])
	s.pending = s.pending[:copy(s.pending, s.pending[n:])]
}

// each calls found with every offset below n at which the pending bytes have a text.
func (s *Scanner) each(text []byte, n int, found func(at int)) {
	for at := 0; ; at++ {
		i := bytes.Index(s.pending[at:], text)
		if at += i; i < 0 || at >= n {
			return
		}
		found(at)
	}
}

// eachRevision calls found with the fields that follow a key, for each of its records that begins below n.
func (s *Scanner) eachRevision(key string, n int, found func(record []byte)) {
	marker := append(keyField(key), createRevisionTag)
	s.each(marker, n, func(at int) { found(s.pending[at+len(marker)-1:]) })
}

func (c *Contents) addCAs(record []byte) {
	for _, f := range c.root.add(record) {
		if !slices.Contains(c.CAs, f) {
			c.CAs = append(c.CAs, f)
		}
	}
}

// parseRecord reads the fields of a KeyValue that follow its key. The value is cut off where data ends, and nil if it is missing.
func parseRecord(data []byte) (revision uint64, value []byte) {
	for range valueField {
		field, _, tagSize := protowire.ConsumeTag(data)
		if tagSize < 0 {
			break
		}
		number, size := protowire.ConsumeVarint(data[tagSize:]) // that of the value is its length
		if size < 0 {
			break
		}
		switch data = data[tagSize+size:]; field { //nolint:exhaustive // these are numbers
		case modRevisionField:
			revision = number
		case valueField:
			return revision, data[:min(number, uint64(len(data)))]
		}
	}
	return 0, nil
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
