package session

import (
	"os"
	"path/filepath"
)

// IsRegular reports whether name is a regular file, or a link to one.
func IsRegular(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// RootForReports returns the folder of the inventory relative to the working directory, which in a CI system is the
// root of the repository. It returns an absolute path if the inventory is elsewhere.
func RootForReports(dir string) string {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return filepath.ToSlash(dir)
	}
	if here, err := os.Getwd(); err == nil {
		if relative, err := filepath.Rel(here, absolute); err == nil && filepath.IsLocal(relative) {
			return filepath.ToSlash(relative)
		}
	}
	return filepath.ToSlash(absolute)
}

// ResolveOut returns the file that a command may replace for the value of --out. Root could replace /dev/null or the link
// /dev/stdout, and replacing any link would leave its target stale.
func ResolveOut(file string) (string, error) {
	switch {
	case file == "-", !Exists(file):
		return file, nil
	case !IsRegular(file):
		return "", UsageError("%s is not a regular file, and would be replaced by one: name a file with --out, or redirect standard output", file)
	}

	if _, err := os.Readlink(file); err == nil {
		return filepath.EvalSymlinks(file)
	}

	return file, nil
}

// Exists follows links, and is also false for a path that may not be looked up.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// The editor schemas are next to provision.yaml.
const (
	ConfigSchemaFile    = "provision.schema.json"
	InventorySchemaFile = "inventory.schema.json"
)

// SchemaLine returns the comment by which the YAML language server finds a schema, relative to the file.
func SchemaLine(schema string) string {
	return "# yaml-language-server: $schema=" + filepath.ToSlash(schema) + "\n"
}
