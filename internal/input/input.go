package input

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Kind has the rules for one kind of file.
type Kind struct {
	// size limits the file in bytes, and its values with aliases expanded.
	size int
	// These limit its YAML. 0 means that only the size does.
	values, depth, keys, items, documents int
	// pipe allows a pipe or a device, as in <(command).
	pipe bool
	// sops allows a file of sops, which secret.Open decrypts. It is off where a commit could have the plaintext sent to a server.
	sops bool
	// mayBeEmpty leaves it to the caller whether a file without content is meant: see Text.RequireContent.
	mayBeEmpty bool
	// credential means that the text is secret, and need not be UTF-8.
	credential bool
	// mayBeBinary allows NUL in a credential whose consumer knows its format, and so has the better error.
	mayBeBinary bool
}

// The kinds of files.
var (
	// Inventory is a node file, a defaults file or a schematic.
	Inventory = Kind{size: maxInventory, depth: maxDepth, keys: maxKeys, mayBeEmpty: true}
	// Data is a file of dataFiles, once it has been read as a Config. Without its key, that of sops still has its keys.
	Data = Kind{size: maxInventory, depth: maxDepth, sops: true, mayBeEmpty: true}
	// Settings is provision.yaml.
	Settings = Kind{size: maxInventory, depth: maxDepth, keys: maxKeys, pipe: true, mayBeEmpty: true}
	// Config is a machine config, a patch, a data file, a secrets bundle or a talosconfig.
	Config = Kind{size: MaxConfig, values: maxValues, depth: maxDepth, keys: maxKeys, items: maxItems, documents: maxDocuments, sops: true, mayBeEmpty: true}
	// Manifests are the Kubernetes objects of a bootstrap step.
	Manifests = Kind{size: maxManifests, values: maxManifestValues, depth: maxManifestDepth, documents: maxManifestDocuments, sops: true}
	// Job is the manifest of a hook.
	Job = Kind{size: maxInventory, depth: maxManifestDepth, documents: maxDocuments}
	// Credential is a token, a key or a certificate.
	Credential = Kind{size: maxCredential, pipe: true, credential: true, mayBeBinary: true}
	// Password is a Credential that sops may have encrypted.
	Password = Kind{size: maxCredential, depth: maxDepth, keys: maxKeys, pipe: true, sops: true, credential: true}
)

// Piped returns the kind for a flag, whose value may be a pipe.
func (k Kind) Piped() Kind {
	k.pipe = true
	return k
}

// Text is the content of a file or the output of a command, as UTF-8 with LF and without a BOM.
type Text struct {
	// Name is for errors.
	Name string
	Data []byte
	// Encrypted means that Data is still a file of sops.
	Encrypted bool
	// Secret means that no message may quote it.
	Secret bool

	kind Kind
}

// Read returns the text of a file. The error is an *Error.
func (k Kind) Read(path string) (Text, error) {
	stored, err := k.ReadBytes(path)
	if err != nil {
		return Text{Name: path}, err
	}
	return k.Decode(path, stored)
}

// Decode returns the text of a file that ReadBytes or ReadFrom has read. The error is an *Error.
func (k Kind) Decode(name string, stored []byte) (Text, error) {
	return Text{Name: name, Secret: k.credential, kind: k}.decode(stored)
}

// DecodeOutput is Decode for what a command has printed.
func (k Kind) DecodeOutput(name string, output []byte) (Text, error) {
	return Text{Name: name, Secret: true, kind: k}.decode(output)
}

// Decrypted returns the text with the plaintext that sops has printed for it.
func (t Text) Decrypted(plain []byte) (Text, error) {
	t.Secret, t.kind.sops = true, false
	return t.decode(plain)
}

func (t Text) decode(stored []byte) (Text, error) {
	t.Data = normalize(stored)
	t.Encrypted = SopsFormat(t.Data) != ""
	if err := t.refuseCiphertext(); err != nil {
		return t, err
	}
	if err := t.requireText(); err != nil {
		return t, err
	}
	if t.kind.mayBeEmpty {
		return t, nil
	}
	return t, t.RequireContent()
}

// requireText refuses other encodings. A password in UTF-32 would otherwise reach a BMC, and could lock its account.
func (t Text) requireText() error {
	at := firstNonText(t.Data)
	if t.kind.credential {
		at = bytes.IndexByte(t.Data, 0)
	}

	if at < 0 || t.kind.mayBeBinary {
		return nil
	}

	line := 1 + bytes.Count(t.Data[:at], []byte("\n"))

	return t.errorAt(line, ErrNotText, "is neither UTF-8 text nor valid UTF-16 with a byte order mark", "save it as UTF-8")
}

// RequireContent returns an error for a text that has only white space, as a failed `command > file` leaves it (I20).
func (t Text) RequireContent() error {
	switch {
	case len(bytes.TrimSpace(t.Data)) > 0:
		return nil
	case t.kind.credential:
		return t.errorAt(0, ErrEmpty, "is empty", "fix whatever generates it")
	}
	return t.errorAt(0, ErrEmpty, "is empty", "fix whatever generates it; if it is intentionally empty, add a comment such as `# none`")
}

// The causes of an Error, beside those of the file system.
var (
	ErrNotRegular = errors.New("not a regular file")
	ErrTooLarge   = errors.New("too large")
	ErrNotText    = errors.New("not text")
	ErrEncrypted  = errors.New("encrypted")
	ErrEmpty      = errors.New("empty")
	ErrSyntax     = errors.New("invalid syntax")
	ErrLimit      = errors.New("over a limit")
)

// Error is why a file cannot be used.
type Error struct {
	File string
	// Line is 0 if the error is about the whole file.
	Line int
	// Problem completes a sentence about the file, such as "is empty", or about its Field.
	Problem, Field string
	// Hint is the remedy. It is empty if only the caller knows one.
	Hint  string
	Cause error
}

// Message returns the error without its hint.
func (e *Error) Message() string {
	if cause, isUnreadable := strings.CutPrefix(e.Problem, cannotBeRead); isUnreadable {
		return "read " + e.File + ": " + cause
	} else if e.Line > 0 {
		return fmt.Sprintf("%s:%d: %s %s", e.File, e.Line, cmp.Or(e.Field, "it"), e.Problem)
	}
	return e.File + " " + e.Problem
}

func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Message()
	}
	return e.Message() + "; " + e.Hint
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

func (t Text) errorAt(line int, cause error, problem, hint string) error {
	return &Error{File: t.Name, Line: line, Problem: problem, Hint: hint, Cause: cause}
}
