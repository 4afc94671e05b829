package cluster_test

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"regexp"
)

var (
	pemBlock    = regexp.MustCompile(`-----BEGIN [^-]+-----[^-]+-----END [^-]+-----`)
	pemInBase64 = regexp.MustCompile(`LS0tLS1CRUdJTi[A-Za-z0-9+/=]+`)
)

// describeCredentials replaces each certificate and key in a text by one line.
func describeCredentials(text string) string {
	text = pemInBase64.ReplaceAllStringFunc(text, decodeBase64)
	return pemBlock.ReplaceAllStringFunc(text, describeBlock)
}

func decodeBase64(text string) string {
	decoded, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return text
	}
	return string(decoded)
}

// describeBlock reduces a leaf certificate to what it certifies, because Talos issues it again whenever its controller
// runs (secrets/api.go). CAs and keys keep their identity.
func describeBlock(text string) string {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return text
	}
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil || c.IsCA {
		return fmt.Sprintf("%s %x", block.Type, sha256.Sum256(block.Bytes))
	}
	return fmt.Sprintf("certificate of %q from %x for %v %v %v", c.Subject, c.AuthorityKeyId, c.DNSNames, c.IPAddresses, c.ExtKeyUsage)
}
