package inventory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
)

// ErrNoPassword means that a BMC has an address, but no way to its password.
var ErrNoPassword = errors.New("no password is configured: specify " + waysToPassword)

// waysToPassword says how to give a password without writing it into the inventory.
const waysToPassword = "bmc.passwordEnv, the name of an environment variable, bmc.passwordFile, the path of a file, or bmc.passwordCommand, a program that prints it"

// Secrets are the sources of passwords. nil functions mean os.Getenv, the file system and
// runPasswordCommand.
type Secrets struct {
	Getenv   func(name string) string
	ReadFile func(name string) ([]byte, error)
	// Run starts a program and returns its output.
	Run func(ctx context.Context, argv []string) ([]byte, error)
}

// Password returns the BMC's password. It removes the last line break of a file, and uses the first
// line of a program's output. Errors name the variable, file or program, but not the password (I9).
func (b BMC) Password(ctx context.Context, from Secrets) (string, error) {
	password, err := b.password(ctx, from.orSystem())
	if err != nil {
		return "", fmt.Errorf("password of BMC %s: %w", b.Address, err)
	}
	return password, nil
}

func (b BMC) password(ctx context.Context, from Secrets) (string, error) {
	switch {
	case b.PasswordEnv != "":
		password := from.Getenv(b.PasswordEnv)
		if password == "" {
			return "", fmt.Errorf("the environment variable %s is not set: export it", b.PasswordEnv)
		}
		return password, nil
	case b.PasswordFile != "":
		content, err := from.ReadFile(b.PasswordFile)
		if err != nil {
			return "", fmt.Errorf("%w: write the password to the file set in bmc.passwordFile", err)
		}
		if content, err = decryptPassword(ctx, b.PasswordFile, content); err != nil {
			return "", err
		}
		return strings.TrimSuffix(string(content), "\n"), nil
	case len(b.PasswordCommand) > 0:
		output, err := from.Run(ctx, b.PasswordCommand)
		if err != nil {
			return "", err
		}
		text, err := input.Credential.DecodeOutput("the output of "+b.PasswordCommand[0], output)
		if err != nil && !errors.Is(err, input.ErrEmpty) {
			return "", err
		}
		return firstLine(b.PasswordCommand[0], string(text.Data))
	}
	return "", ErrNoPassword
}

// decryptPassword returns the password in a file of sops: the value of its key password, or else all of it.
func decryptPassword(ctx context.Context, file string, content []byte) ([]byte, error) {
	text, err := input.Password.Decode(file, content)
	if err != nil || !text.Encrypted {
		return text.Data, err
	}
	if text, err = secret.Open(ctx, text); err != nil {
		return nil, err
	}
	var keys struct{ Password string }
	if root, _ := text.Root(); root != nil && root.Decode(&keys) == nil && keys.Password != "" {
		return []byte(keys.Password), nil
	}
	return text.Data, nil
}

// firstLine returns the password in a program's output.
func firstLine(program, output string) (string, error) {
	const longest = 1024
	line, _, _ := strings.Cut(output, "\n")
	switch {
	case line == "":
		return "", fmt.Errorf("passwordCommand %s printed nothing on its first line: it must print the password there", program)
	case strings.Contains(line, "\x00"):
		return "", fmt.Errorf("passwordCommand %s printed NUL bytes, as in UTF-16 without a byte order mark: it must print UTF-8", program)
	case len(line) > longest:
		return "", fmt.Errorf("passwordCommand %s printed a first line of more than %d bytes: it must print the password there", program, longest)
	}
	return line, nil
}

func (s Secrets) orSystem() Secrets {
	if s.Getenv == nil {
		s.Getenv = os.Getenv
	}
	if s.ReadFile == nil {
		s.ReadFile = input.Password.ReadBytes
	}
	if s.Run == nil {
		s.Run = runPasswordCommand
	}
	return s
}
