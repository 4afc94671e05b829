package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"time"
)

// commitRows logs each attempt under the ID of its row, which is its start in nanoseconds. psql takes the
// server and the credentials from the environment.
func commitRows(ctx context.Context, table string) error {
	results, err := openLog("commits")
	if err != nil {
		return err
	}

	repeatRequest(ctx, results, func(ctx context.Context) (string, error) {
		id := strconv.FormatInt(time.Now().UnixNano(), 10)
		return id, runSQL(ctx, fmt.Sprintf("INSERT INTO %s VALUES (%s)", table, id))
	})

	return results.Close()
}

func runSQL(ctx context.Context, statement string) error {
	out, err := exec.CommandContext(ctx, "psql", "--no-psqlrc", "--command", statement).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %q", err, out)
	}

	return nil
}
