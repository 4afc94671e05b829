# shellcheck shell=sh
# Builds the lab. It would ruin a real host, so it runs only as a child of the lab's first process.
[ "$PPID" = 1 ] && [ -d "$PROVISION_LAB_FILES" ] || exit 1
umask 022

mount -n -t proc proc /proc
mount -n -t tmpfs -o mode=755 lab /run
mkdir -p /run/lab/bin /run/lab/etc /run/lab/work /run/lab/home/site
install "$PROVISION_LAB_FILES/provision" /run/lab/bin/
cp -rL "$PROVISION_LAB_FILES/ipxe" /run/lab/ipxe
chmod -R a+rX /run/lab/ipxe
for folder in /var/lib /var/cache /var/log; do mount -t tmpfs -o mode=755 lab $folder; done
mount -t overlay -o lowerdir=/etc,upperdir=/run/lab/etc,workdir=/run/lab/work lab /etc

# These may be links that lead out of the overlay.
rm -rf /etc/provision /etc/hosts /etc/resolv.conf /etc/passwd /etc/group /etc/shadow /etc/sudoers /etc/environment /etc/ssl/certs
mkdir -p /etc/ssl/certs
echo "127.0.0.1 localhost $(uname -n)" >/etc/hosts
echo 'nameserver 10.53.0.53' >/etc/resolv.conf
printf '%s\n' 'root:x:0:0::/run/lab/root:/bin/sh' 'ada:x:4040:4040::/run/lab/home:/bin/bash' >/etc/passwd
printf '%s\n' 'root:x:0:' 'tty:x:5:' 'ada:x:4040:' >/etc/group
printf '%s\n' 'root:*:::::::' 'ada:*:::::::' >/etc/shadow
printf '%s\n' 'Defaults env_reset, use_pty, secure_path="/run/lab/bin:/usr/sbin:/usr/bin:/sbin:/bin"' 'ada ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers
chown -R ada:ada /run/lab/home

ip netns add host
ip -batch - <<END
link set lo up
address add 10.53.0.53/32 dev lo
address add 203.0.113.1/32 dev lo
link add br0 address 06:00:00:00:40:01 type bridge forward_delay 0
link set br0 up promisc on
address add 10.40.0.1/24 dev br0
link add host type veth peer name eno1 netns host
link set host master br0 up
END
ip -n host -batch - <<END
link set lo up
link set eno1 up
address add 10.40.0.2/24 dev eno1
route add default via 10.40.0.1
END
