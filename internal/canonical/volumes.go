package canonical

func (b *builder) volumes() {
	if disks := b.legacy.MachineConfig.MachineDisks; len(disks) > 0 {
		b.keep("machine.disks", encode(disks))
	}
}
