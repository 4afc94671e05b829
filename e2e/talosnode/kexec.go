package talosnode

import "github.com/siderolabs/talos/pkg/machinery/config"

// allowsKexec reports whether Linux lets Talos load a kernel. Otherwise Talos reboots through the firmware
// (Talos v1.14.1, internal/app/machined/pkg/runtime/v1alpha1/bootloader/kexec/kexec.go).
func (s *system) allowsKexec(cfg config.Provider) bool {
	const sysctl = "kernel.kexec_load_disabled"
	if cfg != nil && cfg.SysctlConfig()[sysctl] == "1" {
		return false
	}
	value, _ := s.args.first("sysctl." + sysctl)
	return value != "1"
}

// kexecEnding is that of a sequence with the phase "kexec" (Talos v1.14.1, v1alpha1_sequencer.go).
func (s *system) kexecEnding() ending {
	return ending{kind: endsInReset, kexec: s.allowsKexec(s.active())}
}
