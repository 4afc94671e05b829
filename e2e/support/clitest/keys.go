package clitest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	agelib "filippo.io/age"

	"github.com/talos-provision/provision/e2e/needs"
)

// WriteCertificate writes a certificate for an address, and its key. It returns both files.
func WriteCertificate(t *testing.T, dir, host string) (certFile, keyFile string) {
	t.Helper()
	return WriteCertificateUntil(t, dir, host, time.Now().AddDate(1, 0, 0))
}

// WriteCertificateUntil is WriteCertificate for one that expires at a given time.
func WriteCertificateUntil(t *testing.T, dir, host string, end time.Time) (certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "provision"}, NotBefore: end.AddDate(-2, 0, 0), NotAfter: end,
		IPAddresses: []net.IP{net.ParseIP(host)}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	WriteFile(t, certFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	WriteFile(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: raw})))
	return certFile, keyFile
}

// UseSopsWithEmptyHome gives the test the real sops and an empty home folder. It returns where sops looks for the key.
func UseSopsWithEmptyHome(t *testing.T) (keyFile string) {
	t.Helper()
	t.Setenv("PATH", filepath.Dir(needs.Cached(t, "sops"))+string(filepath.ListSeparator)+os.Getenv("PATH"))
	return UseEmptyHome(t)
}

// UseEmptyHome gives the test an empty home folder. It returns where sops looks for the key.
func UseEmptyHome(t *testing.T) (keyFile string) {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	for _, name := range []string{"XDG_CONFIG_HOME", "SOPS_AGE_KEY", "SOPS_AGE_KEY_FILE", "SOPS_CONFIG", "SUDO_UID", "BMC_PASSWORD"} {
		t.Setenv(name, "")
		if err := os.Unsetenv(name); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(home, ".config/sops/age/keys.txt")
}

// BackupKey is an age key with its file.
type BackupKey struct {
	*agelib.X25519Identity
	File string
}

// NewBackupKey generates a key.
func NewBackupKey(t *testing.T) BackupKey {
	t.Helper()
	identity, err := agelib.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	key := BackupKey{identity, filepath.Join(t.TempDir(), "key.txt")}
	WriteFile(t, key.File, identity.String()+"\n")
	return key
}
