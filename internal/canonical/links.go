package canonical

func (b *builder) links() {
	if n := b.legacy.MachineConfig.MachineNetwork; n != nil && len(n.NetworkInterfaces) > 0 {
		b.keep("machine.network.interfaces", encode(n.NetworkInterfaces))
	}
}
