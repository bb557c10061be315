#!/bin/bash
# blank.sh TREE SCRIPT [FOLDER...] runs a script as the first process of a Debian root, with some folders of
# this machine bound read-only. Needs root.
set -eu
tree=$1
cp "$2" "$tree/root/first-boot"
cp --parents -L /etc/resolv.conf /etc/ssl/certs/ca-certificates.crt "$tree"
shift 2
# shellcheck disable=SC2016
exec unshare --mount --pid --fork --uts --mount-proc="$tree/proc" bash -ec '
  for dir; do mkdir -p "$0$dir" && mount --bind -o ro "$dir" "$0$dir"; done
  mount --bind /dev "$0/dev"
  exec env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin OMP_NUM_THREADS=1 chroot "$0" bash /root/first-boot' "$tree" "$@"
