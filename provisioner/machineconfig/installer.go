package machineconfig

import "strings"

// InstallerRegistry returns the Image Factory from which a config installs, as upgrade.registry names it. It is empty
// for any other image.
func (c Config) InstallerRegistry() string {
	name := c.Install().Image
	image, ok := ParseImage(name)
	if !ok || image.Schematic == "" {
		return ""
	}
	repository, _, _ := strings.Cut(name, "/"+image.Schematic)
	return repository[:max(0, strings.LastIndexByte(repository, '/'))]
}
