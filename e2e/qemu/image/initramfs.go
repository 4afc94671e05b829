package image

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"

	"github.com/cavaliergopher/cpio"
)

// writeInitramfs packs the init and the modules into a compressed cpio archive of the "newc"
// format. The modules are numbered in loading order. The program gzip compresses it, because
// compress/gzip takes over a second for each megabyte under the race detector.
func writeInitramfs(ctx context.Context, path string, program []byte, modules []module) error {
	var archive bytes.Buffer
	if err := packInitramfs(&archive, program, modules); err != nil {
		return fmt.Errorf("packing the initramfs: %w", err)
	}
	gzip := exec.CommandContext(ctx, "gzip")
	gzip.Stdin = &archive
	compressed, err := gzip.Output()
	if err != nil {
		return fmt.Errorf("compressing the initramfs with gzip: %w", err)
	}
	return os.WriteFile(path, compressed, 0o644)
}

func packInitramfs(w io.Writer, program []byte, modules []module) error {
	archive := cpio.NewWriter(w)
	for _, dir := range []string{"dev", "proc", "sys", "lib", "lib/modules"} {
		if err := archive.WriteHeader(&cpio.Header{Name: dir, Mode: cpio.TypeDir | 0o755}); err != nil {
			return err
		}
	}
	if err := addFile(archive, "init", 0o755, program); err != nil {
		return err
	}
	for i, m := range modules {
		if err := addFile(archive, fmt.Sprintf("lib/modules/%02d-%s.ko", i, m.name), 0o644, m.data); err != nil {
			return err
		}
	}
	return archive.Close()
}

func addFile(archive *cpio.Writer, name string, mode cpio.FileMode, data []byte) error {
	header := &cpio.Header{Name: name, Mode: cpio.TypeReg | mode, Size: int64(len(data))}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err := archive.Write(data)
	return err
}
