package assets

import (
	"os"
	"path/filepath"
)

// blobDir contains a hard link to each file under its SHA-256. The kernel is the same in all
// schematics of a Talos version, so it is stored only once. A blob without another name is not
// needed and can be removed.
const blobDir = "sha256"

func (c *Cache) blob(sum string) string { return filepath.Join(c.opts.Dir, blobDir, sum) }

// keep gives the complete file its name. If the cache has an equal file, that one gets the name.
func (c *Cache) keep(out *partial, info Info) error {
	blob := c.blob(info.SHA256)
	if holds(blob, info) && c.adopt(blob, out) {
		return nil
	}
	if err := out.commit(); err != nil {
		return err
	}
	// On a file system without hard links, equal files need more space, but everything works.
	if err := c.publish(out.final, blob); err != nil {
		c.log.Debug("a boot file is not shared between schematics", "file", out.final, "err", err)
	}
	return nil
}

// adopt replaces the file that was written with a link to the blob.
func (c *Cache) adopt(blob string, out *partial) bool {
	link := out.Name() + ".link"
	_ = os.Remove(link) // left by a process that was killed at this point
	if err := os.Link(blob, link); err != nil {
		return false // the blob was pruned in the meantime
	}
	if err := os.Rename(link, out.final); err != nil {
		_ = os.Remove(link)
		return false
	}
	// If both names belong to the same file, rename does nothing and leaves both.
	_ = os.Remove(link)
	out.discard()
	if err := syncDir(filepath.Dir(out.final)); err != nil {
		c.log.Warn("a boot file may not survive a power loss", "file", out.final, "err", err)
	}
	c.log.Info("this content was already cached", "file", out.final, "sha256", filepath.Base(blob))
	return true
}

// publish links the file under its hash. It replaces an existing blob, because that one was found
// to be damaged.
func (c *Cache) publish(file, blob string) error {
	if err := os.MkdirAll(filepath.Dir(blob), 0o755); err != nil {
		return err
	}
	link := blob + ".link"
	_ = os.Remove(link) // left by a process that was killed at this point
	if err := os.Link(file, link); err != nil {
		return err
	}
	if err := os.Rename(link, blob); err != nil {
		_ = os.Remove(link)
		return err
	}
	return nil
}

// holds reads the whole file, because its name does not prove its content.
func holds(path string, info Info) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	if stat, err := f.Stat(); err != nil || stat.Size() != info.Size {
		return false
	}
	sum, err := Sum(f)
	return err == nil && sum == info.SHA256
}
