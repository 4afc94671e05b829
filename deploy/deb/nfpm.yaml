# This file defines the Debian package. deploy/deb/build.sh fills in the variables and generates the
# files that are not in the repository.
name: provision
arch: ${DEB_ARCH}
platform: linux
version: ${DEB_VERSION}
version_schema: none
section: admin
priority: optional
maintainer: provision maintainers <maintainers@talos-provision.org>
description: |
  install Talos Linux on bare-metal servers through their BMCs
  provision reads an inventory in YAML, finds each server by its BMC (Redfish),
  boots it once from the network into the right Talos Linux, and confirms over
  the Talos API that the right machine came up. DHCP, TFTP, HTTP and iPXE are
  served by the same program.
  .
  The service is installed, and neither enabled nor started. The command
  "provision assets ipxe" fetches the iPXE binaries, and "provision demo" shows
  a run with emulated servers.
homepage: https://github.com/talos-provision/provision
license: Apache-2.0
mtime: ${DEB_MTIME}
depends:
- passwd
recommends:
- ca-certificates
- ipxe (>= 1.21.1+git20220113)
suggests:
- bash-completion
- sops
changelog: ${DEB_BUILD}/changelog.yaml
scripts:
  postinstall: deploy/deb/postinst
  preremove: deploy/deb/prerm
  postremove: deploy/deb/postrm
contents:
- {src: "${DEB_BUILD}/provision", dst: /usr/bin/provision, file_info: {mode: 0755}}
- {src: "${DEB_BUILD}/fleetsim", dst: /usr/bin/fleetsim, file_info: {mode: 0755}}
- {src: deploy/systemd/provision.service, dst: /lib/systemd/system/provision.service, file_info: {mode: 0644}}
- {src: deploy/systemd/provision.sysusers, dst: /usr/lib/sysusers.d/provision.conf, file_info: {mode: 0644}}
- {src: docs/examples/provision.yaml, dst: /etc/provision/provision.yaml, type: config, file_info: {mode: 0644}}
- {dst: /etc/provision/nodes, type: dir, file_info: {mode: 0755}}
- {src: docs/examples/nodes, dst: /usr/share/doc/provision/examples/nodes, type: tree}
- {src: deploy/deb/copyright, dst: /usr/share/doc/provision/copyright, file_info: {mode: 0644}}
- {src: "${DEB_BUILD}/sbom.cdx.json", dst: /usr/share/doc/provision/sbom.cdx.json, file_info: {mode: 0644}}
- {src: "${DEB_BUILD}/THIRD-PARTY-NOTICES.gz", dst: /usr/share/doc/provision/THIRD-PARTY-NOTICES.gz, file_info: {mode: 0644}}
- {src: deploy/deb/lintian-overrides, dst: /usr/share/lintian/overrides/provision, file_info: {mode: 0644}}
- {src: "${DEB_BUILD}/man/*.1.gz", dst: /usr/share/man/man1/, file_info: {mode: 0644}}
- {src: "${DEB_BUILD}/completions/provision.bash", dst: /usr/share/bash-completion/completions/provision, file_info: {mode: 0644}}
- {src: "${DEB_BUILD}/completions/_provision", dst: /usr/share/zsh/vendor-completions/_provision, file_info: {mode: 0644}}
- {src: "${DEB_BUILD}/completions/provision.fish", dst: /usr/share/fish/vendor_completions.d/provision.fish, file_info: {mode: 0644}}
