#!/bin/sh
# layers.sh CACHE DEBIAN_SH LAYER builds one overlay layer of the test machines in CACHE/LAYER.
# Run it as root in a mount namespace of its own, after the layers listed above the one you want.
#
#   base      Debian with systemd and sshd, like a newly rented machine
#   packages  what the guide and the setup script install, and the harness's own tools. The
#             package files go to CACHE/debs, from where a blank machine installs them offline.
#   vm        qemu, a kernel and an NFS server
set -eu
cd "$1"
debian=$2 layer=$3
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
rm -rf "$layer.new" work root
mkdir work root

inside() { chroot root sh -ec "$1"; }
add() { inside "apt-get -qy --no-install-recommends -o APT::Keep-Downloaded-Packages=true install $*"; }

case $layer in
base)
	sh "$debian" "$PWD/base.new"
	mount --bind base.new root
	echo force-unsafe-io >root/etc/dpkg/dpkg.cfg.d/fast
	;;
packages | vm)
	lower=base
	[ "$layer" = packages ] || lower=packages:base
	mkdir "$layer.new"
	mount -t overlay overlay -o "lowerdir=$lower,upperdir=$layer.new,workdir=work" root
	;;
esac
mount -t proc proc root/proc
cp -L /etc/resolv.conf /etc/hosts root/etc/
printf '#!/bin/sh\nexit 101\n' >root/usr/sbin/policy-rc.d # start no service on this machine
chmod 755 root/usr/sbin/policy-rc.d
inside 'apt-get -q update && apt-get clean'

case $layer in
base)
	add systemd systemd-sysv dbus iproute2 procps curl openssh-server
	;;
packages)
	add git certbot python3 python3-dev gcc libc6-dev libgomp1 libgl1 ffmpeg nfs-common \
		systemd-container pebble bindfs apt-utils jq
	inside 'apt-get -qy --no-install-recommends --download-only install sudo nginx python3-certbot-nginx'
	inside 'cd /var/cache/apt/archives && apt-ftparchive packages . >Packages'
	rm -rf debs && mkdir debs
	mv root/var/cache/apt/archives/*.deb root/var/cache/apt/archives/Packages debs
	;;
vm)
	add qemu-system-x86 nfs-kernel-server kmod e2fsprogs
	# The kernel is only unpacked, because it boots without an initramfs.
	# shellcheck disable=SC2016
	inside 'systemctl disable nfs-server
		cd /tmp
		apt-get -q download $(apt-cache depends linux-image-cloud-amd64 | sed -n "s/ *Depends: //p")
		dpkg -x linux-image-*.deb kernel
		mv kernel/boot/vmlinuz-* /boot/vmlinuz
		mkdir -p /usr/lib/modules && mv kernel/lib/modules/* /usr/lib/modules/
		depmod "$(ls /usr/lib/modules)"
		rm -r kernel linux-image-*.deb'
	;;
esac

inside 'apt-get clean; rm -f /var/lib/apt/lists/*_* /usr/sbin/policy-rc.d /etc/ssh/ssh_host_*'
umount root/proc root
rm -rf work root
mv "$layer.new" "$layer"
