package etcdsnapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"slices"
	"testing"
	"testing/iotest"

	"google.golang.org/protobuf/encoding/protowire"
)

func certificate(name string) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: bytes.Repeat([]byte(name), 100)})
}

func record(key string, value []byte) []byte {
	data := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), key)
	for _, field := range []protowire.Number{2, 3, 4} {
		data = protowire.AppendVarint(protowire.AppendTag(data, field, protowire.VarintType), 300)
	}
	return protowire.AppendBytes(protowire.AppendTag(data, 5, protowire.BytesType), append([]byte("k8s\x00ca.crt\x12"), value...))
}

func sealed(parts ...[]byte) []byte {
	data := slices.Concat(parts...)
	sum := sha256.Sum256(data)
	return append(data, sum[:]...)
}

func TestTheCAIsFoundAtAnyOffsetAndOnlyInTheClustersOwnConfigMap(t *testing.T) {
	own, rotated, foreign := certificate("own"), certificate("rotated"), certificate("foreign")
	for _, offset := range []int{0, 7*lookahead - 500, 7*lookahead - 20, 7 * lookahead, 8*lookahead - 20, 30 * lookahead} {
		data := sealed(make([]byte, offset), record(rootCA, slices.Concat(own, rotated)), record("/registry/configmaps/capi/kube-root-ca.crt", foreign), make([]byte, 2*lookahead))
		c, err := Inspect(iotest.HalfReader(bytes.NewReader(data)))
		if err != nil || c.Size != int64(len(data)) || !c.HasCA(own) || !c.HasCA(rotated) || c.HasCA(foreign) {
			t.Errorf("offset %d: %+v, %v", offset, c, err)
		}
	}
}

func TestATruncatedOrChangedSnapshotIsDamaged(t *testing.T) {
	whole := sealed(make([]byte, 9*lookahead))
	flipped := slices.Clone(whole)
	flipped[lookahead]++
	for name, data := range map[string][]byte{"empty": nil, "only a checksum": sealed(), "truncated": whole[:len(whole)-1], "changed": flipped, "longer": append(slices.Clone(whole), 0)} {
		if _, err := Inspect(bytes.NewReader(data)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzEveryStreamThatEndsWithItsChecksumIsIntact(f *testing.F) {
	f.Add(record(rootCA, certificate("own")))
	f.Add(marker)
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := Inspect(bytes.NewReader(sealed([]byte{0}, data))); err != nil || c.Size != int64(1+len(data)+sha256.Size) {
			t.Fatal(c, err)
		}
	})
}
