package contract

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// attendance says how long a client listens to the installer.
type attendance bool

const (
	stayUntilExit    attendance = true
	leaveAtFirstLine attendance = false
)

// install pulls and runs the installer of a version with the lifecycle API.
func (s server) install(version string, stays attendance) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), limit)
	defer cancel()
	err := s.call(func(ctx context.Context, c *client.Client) error {
		images := &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM}
		pull, err := c.ImageService().Pull(ctx, &machine.ImageServicePullRequest{Containerd: images, ImageRef: s.machine.Installer(version)})
		var pulled *machine.ImageServicePullResponse
		for err == nil && pulled.GetName() == "" {
			pulled, err = pull.Recv()
		}
		if err != nil {
			return fmt.Errorf("pull: %w", err)
		}
		stream, err := c.LifecycleService().Upgrade(ctx, &machine.LifecycleServiceUpgradeRequest{
			Containerd: images, Source: &machine.InstallArtifactsSource{ImageName: pulled.GetName()},
		})
		if err != nil {
			return err
		}
		for {
			answer, err := stream.Recv()
			if err != nil || !stays {
				return err
			}
			if exit, ended := answer.GetProgress().GetResponse().(*machine.LifecycleServiceInstallProgress_ExitCode); ended {
				return expect(exit.ExitCode, 0, nil)
			}
			s.Log(strings.TrimSpace(answer.GetProgress().GetMessage()))
		}
	})(ctx)
	if err != nil {
		s.Fatalf("install %s: %v", version, err)
	}
}

// awaitInstaller waits until no installer runs. A request without an image shows that, and starts none: Talos looks at
// its lock before it looks at the request.
func (s server) awaitInstaller() {
	s.Helper()
	s.eventually("no installer runs", s.call(func(ctx context.Context, c *client.Client) error {
		stream, err := c.LifecycleService().Upgrade(ctx, &machine.LifecycleServiceUpgradeRequest{})
		if err == nil {
			_, err = stream.Recv()
		}
		switch code := status.Code(err); {
		case code == codes.InvalidArgument:
			return nil
		case code == codes.Unavailable, code == codes.DeadlineExceeded:
		case code != codes.FailedPrecondition || !strings.Contains(err.Error(), "already in progress"):
			s.Fatalf("a request without an image is answered with %v", err)
		}
		return err
	}))
}

func (s server) entries() (names []string) {
	s.Helper()
	s.must("list the UKIs", func(context.Context) (err error) {
		names, err = s.machine.BootEntries()
		return err
	})
	return names
}

// nextEntry returns the name that the next UKI of a version gets: it is numbered after those that exist.
func (s server) nextEntry(version string) string {
	s.Helper()
	next := "Talos-" + version + ".efi"
	for _, name := range s.entries() {
		if base, index, _ := strings.Cut(strings.TrimSuffix(name, ".efi"), "~"); base == "Talos-"+version {
			taken, _ := strconv.Atoi(index) // the first one has no number
			next = fmt.Sprintf("%s~%d.efi", base, taken+1)
		}
	}
	return next
}

func (s server) hasEntries(want ...string) look {
	return func(context.Context) error {
		got, err := s.machine.BootEntries()
		return expect(strings.Join(got, " "), strings.Join(slices.Sorted(slices.Values(want)), " "), err)
	}
}

// readDefault reads the EFI variable LoaderEntryDefault: four bytes of attributes, and UTF-16 with a NUL at the end.
func (s server) readDefault(entry *string) look {
	return s.call(func(ctx context.Context, c *client.Client) error {
		file, err := c.Read(ctx, "/sys/firmware/efi/efivars/LoaderEntryDefault-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f")
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		data, err := io.ReadAll(file)
		if err != nil {
			return err
		}
		var units []uint16
		for i := 4; i+1 < len(data); i += 2 {
			units = append(units, binary.LittleEndian.Uint16(data[i:]))
		}
		text, ended := strings.CutSuffix(string(utf16.Decode(units)), "\x00")
		if *entry = text; !ended {
			return fmt.Errorf("the variable %q does not end with a NUL", data)
		}
		return nil
	})
}

func (s server) defaultEntry() (entry string) {
	s.Helper()
	s.must("read the default entry", s.readDefault(&entry))
	return entry
}

func (s server) hasDefault(want string) look {
	return func(ctx context.Context) error {
		var got string
		err := s.readDefault(&got)(ctx)
		return expect(got, want, err)
	}
}

// hasBooted ignores case, as Talos does. The name comes from systemd-boot, or after a kexec from the installer.
func (s server) hasBooted(want string) look {
	return func(ctx context.Context) error {
		r, err := get[*runtime.BootedEntry](ctx, s.node, runtime.BootedEntryID)
		if err != nil {
			return err
		}
		return expect(strings.ToLower(r.TypedSpec().BootedEntry), strings.ToLower(want), nil)
	}
}
