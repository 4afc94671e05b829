package source

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
)

// sshNamespace is the purpose of git's signatures. Signatures with another purpose do not count.
const sshNamespace = "git"

// verify returns the key that signed a commit if it is one of the signers. Otherwise, the error
// names the key.
func (s signers) verify(commit *object.Commit) (string, error) {
	signature := strings.TrimSpace(commit.PGPSignature)
	switch {
	case signature == "":
		return "", errors.New("it is not signed: sign it with one of the trusted keys (git commit -S)")
	case strings.HasPrefix(signature, "-----BEGIN "+sshsig.PEMType):
		return s.verifySSH(commit)
	case strings.HasPrefix(signature, "-----BEGIN PGP"):
		return s.verifyPGP(commit)
	}
	return "", errors.New("its signature is neither OpenPGP nor SSH: sign it with one of the trusted keys")
}

func (s signers) verifySSH(commit *object.Commit) (string, error) {
	if strings.Count(commit.PGPSignature, "-----BEGIN") != 1 {
		return "", errors.New("it has several signatures: sign it once")
	}
	signature, err := sshsig.Unarmor([]byte(commit.PGPSignature))
	if err != nil {
		return "", errors.New("its SSH signature is malformed: sign it again")
	}
	name := ssh.FingerprintSHA256(signature.PublicKey)
	text := &plumbing.MemoryObject{}
	if err := commit.EncodeWithoutSignature(text); err != nil {
		return "", fmt.Errorf("its text cannot be read: %w; make a new commit", err)
	}
	for _, key := range s.ssh {
		if !bytes.Equal(key.key.Marshal(), signature.PublicKey.Marshal()) || !key.valid(commit.Committer.When) {
			continue
		}
		r, err := text.Reader()
		if err != nil {
			return "", err
		}
		if err := sshsig.Verify(r, signature, key.key, signature.HashAlgorithm, sshNamespace); err != nil {
			return "", fmt.Errorf("its signature with the SSH key %s is invalid: %w; sign it again", name, err)
		}
		return name, nil
	}
	return "", fmt.Errorf("it is signed with the SSH key %s, which is not among the trusted keys, or was not valid then: add the key if you trust it", name)
}

func (s signers) verifyPGP(commit *object.Commit) (string, error) {
	name := issuer(commit.PGPSignature)
	var last error
	for _, ring := range s.pgp {
		entity, err := commit.Verify(ring)
		if err == nil {
			return hex.EncodeToString(entity.PrimaryKey.Fingerprint), nil
		}
		last = err
	}
	if last == nil {
		last = errors.New("no OpenPGP key is configured")
	}
	return "", fmt.Errorf("it is signed with the OpenPGP key %s, which is not among the trusted keys, or not valid (%s): add the key if you trust it", name, clean(last.Error(), nil))
}

// issuer returns the key that an OpenPGP signature names.
func issuer(signature string) string {
	const unknown = "with an unknown ID"
	block, err := armor.Decode(strings.NewReader(signature))
	if err != nil {
		return unknown
	}
	p, err := packet.Read(block.Body)
	if err != nil {
		return unknown
	}
	s, ok := p.(*packet.Signature)
	switch {
	case ok && len(s.IssuerFingerprint) > 0:
		return hex.EncodeToString(s.IssuerFingerprint)
	case ok && s.IssuerKeyId != nil:
		return fmt.Sprintf("%016x", *s.IssuerKeyId)
	}
	return unknown
}
