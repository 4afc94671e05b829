//go:build linux

package s3server

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	minio "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/e2e/needs"
)

// Server is a running S3 server.
type Server struct {
	// Endpoint is its URL, and SecretKeyFile a file with SecretKey.
	Endpoint, SecretKeyFile string
	// Client has the rights of an administrator.
	Client *minio.Client
}

const identities = `{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin", "Read", "Write", "List"]}]}`

// Start returns when the bucket can be written. The server ends with the test, which is skipped without the program.
func Start(t testing.TB) *Server {
	t.Helper()
	// Its parts need eight ports, which are free on an address of its own.
	return StartAt(t, fmt.Sprintf("127.253.%d.%d", rand.IntN(256), 1+rand.IntN(254))) //nolint:gosec // no secret
}

// StartAt is Start for an address in a network namespace of the test.
func StartAt(t testing.TB, address string) *Server {
	t.Helper()
	program, dir := needs.Cached(t, "weed"), t.TempDir()
	s := &Server{Endpoint: "http://" + address + ":8333", SecretKeyFile: filepath.Join(dir, "secret-key")}
	for file, text := range map[string]string{s.SecretKeyFile: SecretKey + "\n", filepath.Join(dir, "s3.json"): fmt.Sprintf(identities, AccessKeyID, SecretKey)} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	server := exec.CommandContext(ctx, program, "server", "-dir=.", "-ip="+address, "-ip.bind="+address, //nolint:gosec // a program of `make deps`
		"-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.port=8380", "-volume.max=32", "-volume.minFreeSpace=0",
		"-filer", "-filer.localSocket=filer.sock", "-s3", "-s3.ip.bind="+address, "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock")
	server.Args = append(server.Args, grpcPorts(t)...)
	var output bytes.Buffer
	server.Dir, server.Env, server.Stdout, server.Stderr = dir, []string{"HOME=" + dir, "TMPDIR=" + dir}, &output, &output
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var running errgroup.Group
	running.Go(func() error {
		runtime.LockOSThread() // Pdeathsig comes when the thread ends
		defer stop()
		return server.Run()
	})
	t.Cleanup(func() { stop(); _ = running.Wait() }) // it reports the kill
	if err := s.await(ctx); err != nil {
		stop()
		t.Fatalf("SeaweedFS does not work: %v (%v)\n%s", err, running.Wait(), &output)
	}
	return s
}

// grpcPorts returns flags for ports that no other SeaweedFS on this host has. Its parts call each other through a socket in
// /tmp that is named after the port alone, so servers with the same ports would join, even across network namespaces.
func grpcPorts(t testing.TB) (flags []string) {
	t.Helper()
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		port, socket := 0, ""
		for taken := true; taken; {
			port = 20000 + rand.IntN(10000) //nolint:gosec // no secret
			socket = fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", part, port)
			_, err := os.Lstat(socket)
			taken = err == nil || strings.Contains(strings.Join(flags, " "), strconv.Itoa(port))
		}
		t.Cleanup(func() { _ = os.Remove(socket) }) // a killed server leaves it
		flags = append(flags, fmt.Sprintf("-%s.port.grpc=%d", part, port))
	}
	return flags
}

func (s *Server) await(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	s.Client, err = minio.New(strings.TrimPrefix(s.Endpoint, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(AccessKeyID, SecretKey, ""), Region: "us-east-1", MaxRetries: 1,
	})
	if err != nil {
		return err
	}
	for {
		_ = s.Client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{}) // it exists after the first success
		if _, err = s.Client.PutObject(ctx, Bucket, "ready", strings.NewReader("x"), 1, minio.PutObjectOptions{}); err == nil {
			return s.Client.RemoveObject(ctx, Bucket, "ready", minio.RemoveObjectOptions{})
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Settings returns the value of backup.s3 in provision.yaml.
func (s *Server) Settings() string {
	return fmt.Sprintf("{endpoint: %q, bucket: %s, accessKeyID: %s, secretKeyFile: %q}", s.Endpoint, Bucket, AccessKeyID, s.SecretKeyFile)
}
