package etcdsnapshot

import (
	"bytes"
	"encoding/base64"
	"slices"

	"golang.org/x/crypto/nacl/secretbox"
)

const (
	secretsPrefix = "/registry/secrets/" //nolint:gosec // it is a path
	// maxSecrets bounds the memory of a Scanner, and maxName is the length of the longest namespace with the longest name.
	maxSecrets, maxName = 1 << 18, 63 + 1 + 253

	// A value has this prefix, the key's name, a colon, a nonce and a box (kubernetes/apiserver, pkg/storage/value/encrypt/secretbox).
	secretboxPrefix    = "k8s:enc:secretbox:v1:" //nolint:gosec // it is a name
	nonceSize, keySize = 24, 32
	// objectMagic begins every object that the API server stores as protobuf.
	objectMagic = "k8s\x00"
)

// Secrets has the newest revision of each Secret in a snapshot, by NAMESPACE/NAME. It may include deleted ones, which stay
// until etcd has compacted them and reused their pages.
type Secrets map[string]Secret

// Secret has no content, but enough to tell which key has encrypted it.
type Secret struct {
	revision uint64
	// isBox is false for every provider but secretbox.
	isBox bool
	nonce [nonceSize]byte
	magic [len(objectMagic)]byte
}

// add reads the KeyValue whose key begins with data, after secretsPrefix.
func (all Secrets) add(data []byte) {
	end := bytes.IndexByte(data[:min(len(data), maxName+1)], createRevisionTag)
	if end < 0 {
		return
	}
	name := string(data[:end])
	revision, value := parseRecord(data[end:])
	if known, has := all[name]; value == nil || revision < known.revision || !has && len(all) == maxSecrets {
		return
	}
	s := Secret{revision: revision}
	rest, isBox := bytes.CutPrefix(value, []byte(secretboxPrefix))
	if _, box, _ := bytes.Cut(rest, []byte(":")); isBox && len(box) >= nonceSize+secretbox.Overhead+len(objectMagic) {
		s.isBox = true
		copy(s.nonce[:], box)
		copy(s.magic[:], box[nonceSize+secretbox.Overhead:])
	}
	all[name] = s
}

// encryptedWith needs only the first bytes of a box, because XSalsa20 is a stream cipher.
func (s Secret) encryptedWith(encoded string) bool {
	key, err := base64.StdEncoding.DecodeString(encoded)
	return s.isBox && err == nil && len(key) == keySize &&
		bytes.Equal(secretbox.Seal(nil, []byte(objectMagic), &s.nonce, (*[keySize]byte)(key))[secretbox.Overhead:], s.magic[:])
}

// Decryption is what some keys can read of the Secrets that secretbox has encrypted.
type Decryption struct {
	Readable, Unreadable int
	// Newest is true if they read the one that was written last. Its key was the cluster's at that time.
	Newest bool
}

// Decrypt tries secretbox keys, which are in base64 as in an EncryptionConfiguration.
func (all Secrets) Decrypt(keys ...string) (d Decryption) {
	var newest uint64
	for _, s := range all {
		if !s.isBox {
			continue
		}
		readable := slices.ContainsFunc(keys, s.encryptedWith)
		if readable {
			d.Readable++
		} else {
			d.Unreadable++
		}
		if s.revision >= newest {
			newest, d.Newest = s.revision, readable
		}
	}
	return d
}
