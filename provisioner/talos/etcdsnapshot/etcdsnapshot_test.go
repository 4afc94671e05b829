package etcdsnapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/iotest"

	"go.etcd.io/bbolt"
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
		c, err := Read(iotest.HalfReader(bytes.NewReader(data)), false, Discard)
		if err != nil || c.Size != int64(len(data)) || !c.HasCA(own) || !c.HasCA(rotated) || c.HasCA(foreign) {
			t.Errorf("offset %d: %+v, %v", offset, c, err)
		}
	}
}

// database returns a file of the real bbolt. Like etcd's, it is longer than its pages.
func database(t testing.TB, pageSize int) (file []byte, used int) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{PageSize: pageSize, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		if err != nil {
			return err
		}
		return bucket.Put([]byte("1"), append(record(rootCA, certificate("own")), make([]byte, 9*lookahead)...))
	})
	err = errors.Join(err, db.View(func(tx *bbolt.Tx) error { used = int(tx.Size()); return nil }), db.Close())
	file, unread := os.ReadFile(name)
	if err != nil || unread != nil {
		t.Fatal(err, unread)
	}
	return file, used
}

func flip(data []byte, offsets ...int) []byte {
	data = slices.Clone(data)
	for _, at := range offsets {
		data[at]++
	}
	return data
}

func TestOnlyADamagedSnapshotIsCalledCorrupt(t *testing.T) {
	for _, pageSize := range []int{4096, 64 << 10} {
		file, used := database(t, pageSize)
		whole := sealed(file[:used])
		for name, tt := range map[string]struct {
			data []byte
			want error
		}{
			"a snapshot":             {whole, nil},
			"empty":                  {nil, ErrUnknownFormat},
			"only a checksum":        {sealed(), ErrUnknownFormat},
			"an error page":          {[]byte("<Error><Code>AccessDenied</Code></Error>"), ErrUnknownFormat},
			"a byte short":           {whole[:len(whole)-1], ErrDamaged},
			"a page short":           {whole[:used-pageSize], ErrDamaged},
			"less than a meta page":  {whole[:40], ErrDamaged},
			"changed":                {flip(whole, 3*pageSize), ErrDamaged},
			"changed in its magic":   {flip(whole, magicAt), ErrDamaged},
			"longer":                 {append(slices.Clone(whole), 0), ErrDamaged},
			"a database":             {file, ErrNoChecksum},
			"with one torn meta":     {flip(file, pageSize+txidAt), ErrNoChecksum},
			"with two invalid metas": {flip(file, txidAt, pageSize+txidAt), ErrDamaged},
		} {
			if _, err := Read(bytes.NewReader(tt.data), false, Discard); !errors.Is(err, tt.want) {
				t.Errorf("%s with pages of %d: %v, want %v", name, pageSize, err, tt.want)
			}
			// The flag accepts a missing checksum, and nothing else.
			var passed []byte
			c, err := Read(bytes.NewReader(tt.data), true, func(r io.Reader) (err error) {
				passed, err = io.ReadAll(iotest.HalfReader(r))
				return err
			})
			want, skipped := tt.data, errors.Is(tt.want, ErrNoChecksum)
			if skipped {
				want, tt.want = sealed(tt.data), nil
			}
			if !errors.Is(err, tt.want) || c.HashSkipped != skipped || !bytes.Equal(passed, want) || c.HasCA(certificate("own")) != (err == nil) {
				t.Errorf("%s with pages of %d and the flag: %+v, %v", name, pageSize, c, err)
			}
		}
	}
}

func FuzzEveryStreamThatEndsWithItsChecksumIsIntact(f *testing.F) {
	f.Add(record(rootCA, certificate("own")))
	f.Add(append(keyField(rootCA), createRevisionTag))
	f.Add(boxKey{}.secret("a/b", 1, 0))
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := Read(bytes.NewReader(sealed([]byte{0}, data)), false, Discard); err != nil || c.Size != int64(1+len(data)+sha256.Size) {
			t.Fatal(c, err)
		}
	})
}

func FuzzOnlyADatabaseIsCompletedOrHasAnIndex(f *testing.F) {
	file, _ := database(f, 1024)
	f.Add(file[:4096], uint16(0))
	f.Fuzz(func(t *testing.T, data []byte, padding uint16) {
		if data = slices.Clone(data); len(data) >= metaSize { // the fuzzer would never get past the checksum
			sum := fnv.New64a()
			_, _ = sum.Write(data[magicAt:checksumAt])
			binary.LittleEndian.PutUint64(data[checksumAt:], sum.Sum64())
		}
		data = append(data, make([]byte, padding)...)
		c, _ := Read(bytes.NewReader(data), true, Discard)
		if _, valid := newestMeta(data); (c.HashSkipped || RaftIndex(bytes.NewReader(data)) != 0) && !valid {
			t.Fatalf("%+v", c)
		}
	})
}
