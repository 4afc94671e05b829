package agekeys_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}

	return value
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// Stored snapshots depend on the result for ever. It was computed with OpenSSL.
func TestTheDerivedKeyIsTheSameForEachEncodingAndEachRelease(t *testing.T) {
	t.Parallel()

	const want = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBDCOZ6VhvIJvIaGYDXENhrxcVz7LHW1upXKV1tSpPuu"

	key := must(ecdsa.ParseRawPrivateKey(elliptic.P256(), bytes.Repeat([]byte{1}, 32)))
	sec1 := encodePEM("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(key)))

	for name, text := range map[string][]byte{
		"SEC 1":   sec1,
		"PKCS #8": encodePEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))),
		"CRLF":    bytes.ReplaceAll(sec1, []byte("\n"), []byte("\r\n")),
	} {
		if got := must(agekeys.Derive(text)).PublicKey; got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestAnRSAKeyGivesTheSameKeyInEachEncoding(t *testing.T) {
	t.Parallel()

	key := must(rsa.GenerateKey(rand.Reader, 2048))
	swapped := &rsa.PrivateKey{PublicKey: key.PublicKey, D: key.D, Primes: slices.Clone(key.Primes)}
	slices.Reverse(swapped.Primes)

	first := must(agekeys.Derive(encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key))))
	second := must(agekeys.Derive(encodePEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(swapped)))))

	if first.PublicKey != second.PublicKey {
		t.Errorf("%s and %s", first.PublicKey, second.PublicKey)
	}
}

func TestOnlyTheDerivedKeyAndItsFileDecrypt(t *testing.T) {
	t.Parallel()

	derive := func() *agekeys.Derived {
		ca := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))

		return must(agekeys.Derive(encodePEM("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(ca)))))
	}
	key := derive()

	var sealed bytes.Buffer
	if err := must(age.Encrypt(&sealed, must(agekeys.ParseRecipients("key", []string{key.PublicKey}))...)).Close(); err != nil {
		t.Fatal(err)
	}

	own, other := agekeys.NewKeyring(""), agekeys.NewKeyring("")
	own.Add(key)
	other.Add(derive())

	for identity, opens := range map[age.Identity]bool{own: true, must(agessh.ParseIdentity(must(key.KeyFile()))): true, other: false} {
		if _, err := age.Decrypt(strings.NewReader(sealed.String()), identity); (err == nil) != opens {
			t.Errorf("%T: %v", identity, err)
		}
	}
}
