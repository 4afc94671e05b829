package inventory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/secret"
)

// ErrNoPassword means that a BMC has an address, but no way to its password.
var ErrNoPassword = errors.New("no password is configured: specify " + waysToPassword)

// waysToPassword says how to give a password without writing it into the inventory.
const waysToPassword = "bmc.passwordEnv, the name of an environment variable, bmc.passwordFile, the path of a file, or bmc.passwordCommand, a program that prints it"

// Secrets are the sources of passwords. nil functions mean os.Getenv, os.ReadFile and
// RunPasswordCommand.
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
		password := strings.TrimSuffix(strings.TrimSuffix(string(content), "\n"), "\r")
		if password == "" {
			return "", fmt.Errorf("file %s is empty: write the password to it", b.PasswordFile)
		}
		return password, nil
	case len(b.PasswordCommand) > 0:
		output, err := from.Run(ctx, b.PasswordCommand)
		if err != nil {
			return "", err
		}
		return firstLine(b.PasswordCommand[0], string(output))
	}
	return "", ErrNoPassword
}

// decryptPassword returns the password in a file of sops: the value of its key password, or else all of it.
func decryptPassword(ctx context.Context, file string, content []byte) ([]byte, error) {
	if !secret.Encrypted(content) {
		return content, nil
	}
	plain, err := secret.Decrypt(ctx, file, content)
	var keys struct{ Password string }
	if yaml.Unmarshal(plain, &keys) == nil && keys.Password != "" {
		return []byte(keys.Password), nil
	}
	return plain, err
}

// firstLine returns the password in a program's output.
func firstLine(program, output string) (string, error) {
	const longest = 1024
	line, _, _ := strings.Cut(output, "\n")
	switch line = strings.TrimSuffix(line, "\r"); {
	case line == "":
		return "", fmt.Errorf("passwordCommand %s printed nothing on its first line: it must print the password there", program)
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
		s.ReadFile = os.ReadFile
	}
	if s.Run == nil {
		s.Run = RunPasswordCommand
	}
	return s
}
