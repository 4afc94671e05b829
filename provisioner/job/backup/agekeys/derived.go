package agekeys

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"github.com/siderolabs/crypto/x509"
	"golang.org/x/crypto/ssh"
)

// derivedKeyInfo must never change, and neither must the rest of Derive, because stored snapshots depend on them.
const derivedKeyInfo = "provision etcd snapshot key v1"

// Derived is the key of a cluster's snapshots if no recipients are configured. It is an SSH key, because that is the only
// kind that age makes from given bytes.
type Derived struct {
	// PublicKey is a line of authorized_keys.
	PublicKey string

	private  ed25519.PrivateKey
	identity age.Identity
}

// Derive returns the key that belongs to the private key of an etcd CA, which is in PEM.
func Derive(caKey []byte) (*Derived, error) {
	secret, err := readSecretNumber(caKey)
	if err != nil {
		return nil, err
	}

	seed, err := hkdf.Key(sha256.New, secret, nil, derivedKeyInfo, ed25519.SeedSize)
	if err != nil {
		return nil, err
	}

	private := ed25519.NewKeyFromSeed(seed)

	identity, err := agessh.NewEd25519Identity(private)
	if err != nil {
		return nil, err
	}

	public, err := ssh.NewPublicKey(private.Public())
	if err != nil {
		return nil, err
	}

	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public)))

	return &Derived{PublicKey: line, private: private, identity: identity}, nil
}

// readSecretNumber returns the part of a private key that is the same in each of its encodings.
func readSecretNumber(caKey []byte) ([]byte, error) {
	parsed, err := (&x509.PEMEncodedCertificateAndKey{Key: caKey}).GetKey()
	if err != nil {
		return nil, errors.New("the private key of the etcd CA cannot be parsed") // the parser may quote it (I9)
	}

	switch key := parsed.(type) {
	case *ecdsa.PrivateKey:
		return key.Bytes()
	case ed25519.PrivateKey:
		return key.Seed(), nil
	case *rsa.PrivateKey:
		return slices.MinFunc(key.Primes, (*big.Int).Cmp).Bytes(), nil
	}

	return nil, fmt.Errorf("the private key of the etcd CA has the unsupported type %T", parsed)
}

// KeyFile returns what `age -d -i` takes. It is SECRET.
func (d *Derived) KeyFile() ([]byte, error) {
	block, err := ssh.MarshalPrivateKey(d.private, "")
	if err != nil {
		return nil, err
	}

	return pem.EncodeToMemory(block), nil
}

// Add lets the keyring decrypt with derived keys too.
func (k *Keyring) Add(keys ...*Derived) {
	for _, key := range keys {
		k.identities = append(k.identities, key.identity)
	}
}

// derivedStanza is the type of the recipient that a derived key leaves in a file.
const derivedStanza = "ssh-ed25519"

// UnderivedError says why a keyring lacks the derived key, which a file may need.
type UnderivedError struct{ Cause error }

// Error implements error.
func (e *UnderivedError) Error() string { return e.Cause.Error() }

// Unwrap lets age go on with its other identities.
func (*UnderivedError) Unwrap() error { return age.ErrIncorrectIdentity }

// Lack tells the keyring why no key could be derived.
func (k *Keyring) Lack(cause error) { k.underived = &UnderivedError{cause} }
