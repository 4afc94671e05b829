package etcdsnapshot

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"testing"
	"testing/iotest"

	"golang.org/x/crypto/nacl/secretbox"
	"google.golang.org/protobuf/encoding/protowire"
)

func revised(key string, revision uint64, value []byte) []byte {
	data := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), key)
	data = protowire.AppendVarint(protowire.AppendTag(data, 2, protowire.VarintType), 1)
	data = protowire.AppendVarint(protowire.AppendTag(data, 3, protowire.VarintType), revision)
	return protowire.AppendBytes(protowire.AppendTag(data, 5, protowire.BytesType), value)
}

type boxKey [keySize]byte

func (k boxKey) String() string { return base64.StdEncoding.EncodeToString(k[:]) }

func (k boxKey) secret(name string, revision uint64, size int) []byte {
	var nonce [nonceSize]byte
	_, _ = rand.Read(nonce[:])
	plain := append([]byte("k8s\x00"), make([]byte, size)...)
	return revised("/registry/secrets/"+name, revision, secretbox.Seal(append([]byte("k8s:enc:secretbox:v1:key2:"), nonce[:]...), plain, &nonce, (*[keySize]byte)(&k)))
}

func TestOnlyTheNewestRevisionOfARecordCounts(t *testing.T) {
	old, next := boxKey{1}, boxKey{2}
	for _, offset := range []int{0, 7*lookahead - 30, 7*lookahead - 2, 8*lookahead - 20} {
		c, err := Read(iotest.HalfReader(bytes.NewReader(sealed(make([]byte, offset),
			next.secret("a/rewritten", 9, 1<<20), old.secret("a/rewritten", 2, 10), old.secret("a/left", 3, 10),
			revised("/registry/secrets/a/plain", 10, []byte("k8s\x00")),
			revised(rootCA, 8, certificate("next")), revised(rootCA, 1, certificate("old")),
		))), false, Discard)
		if err != nil || len(c.Secrets) != 3 || !c.PublishesCA(certificate("next")) || c.PublishesCA(certificate("old")) || !c.HasCA(certificate("old")) {
			t.Fatalf("offset %d: %+v, %v", offset, c, err)
		}
		got := []Decryption{c.Secrets.Decrypt(old.String()), c.Secrets.Decrypt(next.String()), c.Secrets.Decrypt(next.String(), old.String()), c.Secrets.Decrypt("", "no key")}
		if want := []Decryption{{1, 1, false}, {1, 1, true}, {2, 0, true}, {0, 2, false}}; !slices.Equal(got, want) {
			t.Errorf("offset %d: %+v, want %+v", offset, got, want)
		}
	}
}
