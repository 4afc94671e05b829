package inventory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/internal/secret"
)

// passwordTimeout limits a password command, because a secret store that does not answer must not
// block the whole fleet.
const passwordTimeout = 10 * time.Second

// runPasswordCommand runs a program without a shell for at most 10 seconds, and returns its
// standard output. Standard error is discarded, and errors do not contain the arguments, because
// both may contain secrets (I9).
func runPasswordCommand(ctx context.Context, argv []string) ([]byte, error) {
	return runFor(ctx, passwordTimeout, argv)
}

func runFor(ctx context.Context, limit time.Duration, argv []string) ([]byte, error) {
	if len(argv) == 0 {
		return nil, errors.New("passwordCommand is empty: specify the program and its arguments")
	}
	output, err := secret.Command{Words: argv, Timeout: limit}.Run(ctx)
	if err != nil {
		return nil, fmt.Errorf("passwordCommand %w", err)
	}
	return output, nil
}
