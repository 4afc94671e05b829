package taloslab

import (
	"archive/tar"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/pxe/ipxe"
)

// daemonImage is the image that deploy/kubernetes names.
const daemonImage = "talos-provision"

// writeDaemon stands in for the Dockerfile. The image trusts the CA of ServeInternet, which must have been called.
func (l *Lab) writeDaemon(layer *layerWriter) error {
	const authorities = "etc/ssl/certs/ca-certificates.crt"
	return errors.Join(
		layer.copyWithNetworkCapabilities("usr/bin/provision", filepath.Join(l.Files, "provision")),
		layer.addLink("usr/local/bin/"+daemonImage, "/usr/bin/provision"),
		layer.copyFile("usr/bin/sops", filepath.Join(l.Files, "sops")),
		layer.copyFile("usr/lib/ipxe/"+ipxe.SNPOnly, filepath.Join(l.Files, "ipxe", ipxe.SNPOnly)),
		layer.copyFile("usr/lib/ipxe/"+ipxe.Undionly, filepath.Join(l.Files, "ipxe", ipxe.Undionly)),
		layer.copyFile(authorities, "/"+authorities),
		layer.addFile("etc/passwd", []byte("provision:x:65532:65532:provision:/var/lib/provision:/usr/sbin/nologin\n")),
	)
}

// copyWithNetworkCapabilities adds a program as after `setcap cap_net_bind_service,cap_net_raw+ep`.
func (w *layerWriter) copyWithNetworkCapabilities(name, source string) error {
	content, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	// The values and the layout of vfs_cap_data are from linux/capability.h.
	const (
		revision2      = 0x02000000
		effective      = 1
		netBindService = 1 << 10
		netRaw         = 1 << 13
	)
	capabilities := make([]byte, 20)
	binary.LittleEndian.PutUint32(capabilities, revision2|effective)
	binary.LittleEndian.PutUint32(capabilities[4:], netBindService|netRaw)
	err = w.WriteHeader(&tar.Header{
		Name: name, Mode: 0o755, Size: int64(len(content)),
		PAXRecords: map[string]string{"SCHILY.xattr.security.capability": string(capabilities)},
	})
	if err == nil {
		_, err = w.Write(content)
	}
	return err
}

const localVolume = `apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec:
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOncePod]
  local: {path: %s}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%s]}]}]
`

// AddLocalVolume adds a PersistentVolume that root owns, as a new file system. Unlike a hostPath, it gets the pod's fsGroup.
func (c *Cluster) AddLocalVolume(n *Node, name string) {
	c.lab.t.Helper()
	folder := "/var/lib/kubelet/lab-" + name // the kubelet sees only some of the node's folders
	c.lab.check(writeTree(n.disk()+folder, map[string]string{"lost+found/": ""}))
	c.lab.WriteFile(c.Name+"/volume.yaml", fmt.Sprintf(localVolume, name, folder, n.Name))
	c.Kubectl("apply -f volume.yaml")
}
