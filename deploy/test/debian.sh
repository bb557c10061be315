#!/bin/sh
# debian.sh DIR creates a minimal Debian 12 tree in DIR. It needs root, and installs nothing on
# this machine: without debootstrap, it unpacks that package into a temporary folder.
set -eu
tree=$1
mkdir -p "$(dirname "$tree")"
rm -rf "$tree.new"
if ! command -v debootstrap >/dev/null; then
	tools=$(mktemp -d)
	trap 'rm -rf "$tools"' EXIT
	(
		cd "$tools"
		mkdir -p lists/partial
		apt() { apt-get -qq -o Dir::State::Lists="$tools/lists" -o Dir::Cache="$tools" -o APT::Sandbox::User=root "$@"; }
		apt update || true # an unrelated source may be broken
		apt download debootstrap
		dpkg -x debootstrap_*.deb .
	)
	export DEBOOTSTRAP_DIR="$tools/usr/share/debootstrap" PATH="$tools/usr/sbin:$PATH"
fi
# In a mount namespace, so that an interrupted run leaves nothing mounted in the tree.
unshare --mount debootstrap --variant=minbase --include=ca-certificates bookworm "$tree.new" >/dev/null
mv "$tree.new" "$tree"
