package canonical

func (b *builder) install() {
	if i := b.legacy.MachineConfig.MachineInstall; i != nil {
		b.keep("machine.install", encode(i))
	}
}
