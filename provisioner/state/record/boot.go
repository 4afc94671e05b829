package record

// BootSource is where a Talos was loaded from. The zero value means that this is unknown.
type BootSource string

// The sources.
const (
	FromNetwork BootSource = "network"
	FromMedia   BootSource = "media"
	FromDisk    BootSource = "disk"
)

// LastBoot is the last boot of a machine that a job has seen. The zero value means that none is known, as in an older state.
type LastBoot struct {
	ID      string     `json:"id,omitempty"`
	Version string     `json:"version,omitempty"`
	Source  BootSource `json:"source,omitempty"`
	// ByFirmware is false if it may have been started by kexec.
	ByFirmware bool   `json:"byFirmware,omitempty"`
	Schematic  string `json:"schematic,omitempty"`
	// Contents are those of its schematic, without the arguments that hold a secret (I9).
	Contents Contents `json:"contents,omitzero"`
	// FailedImage is the upgrade that it has installed, and from which it has not come back by itself.
	FailedImage string `json:"failedImage,omitempty"`
}

// ProvesInstallation reports whether the machine will come back after a power cut (I28).
func (b LastBoot) ProvesInstallation() bool { return b.Source == FromDisk && b.ByFirmware }

// FindSuspectDefault returns the image that may still be the default boot entry of a machine that runs a version, or "".
// GRUB does not show its default, and a person may have selected the old entry in its menu.
func (b LastBoot) FindSuspectDefault(running string) string {
	if running != b.Version {
		return ""
	}

	return b.FailedImage
}
