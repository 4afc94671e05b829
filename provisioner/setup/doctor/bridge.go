package doctor

import "io/fs"

// judgeMissingLink only warns of a bridge without ports, because libvirt adds a guest's port at its
// power-on. interfaces is /sys/class/net.
func judgeMissingLink(interfaces fs.FS, name, state string) Finding {
	if ports, err := fs.ReadDir(interfaces, name+"/brif"); err == nil && len(ports) == 0 {
		return warn(name, "it is a bridge without ports", "this is normal while all its virtual machines are off; for servers, add the NIC on their network to it")
	}
	return fail(name, "it has no link: "+state, "plug the cable in, or check the switch port")
}
