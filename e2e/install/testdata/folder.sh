#!/bin/bash
# An ordinary user makes a folder with init, and types the manual's steps from there to the service,
# which are in /share/steps.sh. It prints what it finds as name=value.
set -u
export LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin

person() { runuser -u person -- bash -ec "cd ~/rack; $1"; }

facts() {
	ip link set lo up
	ip link add eth1 type veth peer name server1
	ip link set server1 up
	ip addr add 10.77.0.1/24 dev eth1
	ip link set eth1 up
	useradd -m person
	echo 'person ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/person
	install -d -o person /home/person/rack
	person '
		(umask 077; echo for-the-service >bmc-password)
		PROVISION_IPXE_FROM=/share/ipxe provision init --no-doctor --interface eth1 --range 10.77.0.100-10.77.0.199 \
			--gateway 10.77.0.1 --dns 10.77.0.1 --bmc-password-file bmc-password
		mkdir -p nodes/a
		printf "%s\n" "install: true" "mac: 0c:c4:7a:00:00:01" "bmc: {address: 10.77.0.1}" >nodes/a/n1.yaml
		provision cluster init a --control-planes n1 --addresses 10.77.0.11-10.77.0.20 --install-disk /dev/sda
		sudo provision hold n1 --cluster a --reason from-before'
	echo "prepared=$?"
	echo "before=$(stat -c %U /var/lib/provision/state.db)"

	person '. /share/steps.sh'
	echo "steps=$?"
	echo "after=$(stat -c %U /var/lib/provision/state.db)"
	echo "holds=$(provision hold | grep -c from-before)"
	provision release n1 --cluster a --inventory /etc/provision/nodes
	# The service only gets as far as the missing BMC if it can read the machine config and the password.
	echo "cause=$(provision plan --cluster a -o json | sed -n 's/.*"cause": "\(.*\)".*/\1/p')"
	echo "secrets=$(stat -c %a /etc/provision/bmc-password /etc/provision/configs/a/secrets.yaml | sort -u)"
}

facts >/share/facts 2>&1
journalctl -u provision --no-pager >>/share/facts 2>&1
systemctl poweroff --force --no-block
