#!/bin/sh
# Installs, repairs or upgrades a ComfyuME server on Ubuntu or Debian.
set -eu

published_at='' # The release workflow fills this in.
RELEASE_URL=${RELEASE_URL:-$published_at}
cache=/var/cache/comfyume-install
work=$cache/work

usage() {
	cat <<'END'
Usage: install.sh [FLAG...]       Install, repair or upgrade. Takes the flags of comfyume-agent install.
       install.sh --restore=KIT   Replace a lost server, using its recovery kit.
       install.sh binaries        Only put the binaries in /usr/local/bin.

In a copy of the source, this script builds it. In a release folder, it uses that folder's binaries.
Anywhere else, it downloads the release at RELEASE_URL. A published script defaults to the latest.
END
}

say() { printf '%s\n' "$*" >&2; }

fail() {
	say "install.sh: $*"
	exit 1
}

apt_get() { apt-get -qq -o DPkg::Lock::Timeout=300 "$@"; }

install_packages() (
	export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
	if [ -n "$(dpkg --audit)$(ls /var/lib/dpkg/updates)" ]; then
		say "Finishing an interrupted package installation..."
		dpkg --configure -a || apt_get --no-remove --no-install-recommends --fix-broken install || true
	fi
	if ! command -v curl || ! command -v git || [ ! -s /etc/ssl/certs/ca-certificates.crt ]; then
		say "Installing curl and git..."
		apt_get update || true # An unrelated source may be broken.
		apt_get --no-remove --no-install-recommends install ca-certificates curl git || exit
	fi
	# The commands in the manual and on the dashboard start with sudo, which a minimal Debian lacks.
	if ! command -v sudo; then
		apt_get update || true
		apt_get --no-remove --no-install-recommends install sudo || true
	fi
)

download() { # FOLDER_URL NAME
	curl --fail --silent --show-error --location --proto '=https' --retry 3 \
		--connect-timeout 30 --speed-limit 1000 --speed-time 60 --output "$work/$2" "$1/$2"
}

verify() { # NAME SHA256
	[ "$(sha256sum <"$work/$1")" = "$2  -" ] ||
		fail "$1 doesn't match its checksum, so it was not installed. Try again with a new download."
}

has_mac_binary() {
	grep -q darwin-arm64 "$work/sha256sums" &&
		{ [ -f "$here/comfyume-agent-darwin-arm64" ] || [ ! -f "$here/comfyume-agent-linux-$arch" ]; }
}

get_release() {
	for name in sha256sums comfyume-agent-linux-amd64 comfyume-agent-linux-arm64 comfyume-agent-darwin-arm64; do
		if [ "$name" = comfyume-agent-darwin-arm64 ] && ! has_mac_binary; then
			say "Note: this release has no $name, so a Mac can't be added as a standby."
			continue
		fi
		say "Getting $name..."
		if [ -f "$here/sha256sums" ] && [ -f "$here/comfyume-agent-linux-$arch" ]; then
			cp "$here/$name" "$work/" || fail "the release in $here is incomplete."
		else
			[ -n "$RELEASE_URL" ] ||
				fail "there is nothing to install here. Run deploy/install.sh in a complete copy of the source, or set RELEASE_URL."
			download "$RELEASE_URL" "$name" || fail "could not download $RELEASE_URL/$name."
		fi
		if [ "$name" != sha256sums ]; then
			verify "$name" "$(awk -v name="$name" '$2 == name { print $1 }' "$work/sha256sums")"
			chmod 755 "$work/$name"
		fi
	done
}

get_go() {
	say "Downloading Go $go_version..."
	archive=go$go_version.linux-$arch.tar.gz
	for name in "$archive.sha256" "$archive"; do
		download https://dl.google.com/go "$name" || fail "could not download Go. Check the internet connection and try again."
	done
	verify "$archive" "$(cat "$work/$archive.sha256")"
	tar -xzf "$work/$archive" -C "$work"
	sync -f "$work" # A power cut must not leave a partial Go under its final name.
	rm -rf "$cache"/go1.*
	mv "$work/go" "$GOROOT"
}

# The build uses its own copy, because Go would embed the ._ files that a Mac adds.
stage_source() {
	tar -cf "$work/source.tar" -C "$here/.." --exclude='._*' --exclude=.DS_Store agent cluster deploy roles ui go.mod go.sum Dockerfile ||
		fail "could not read the source. Check the free disk space, and copy the source to this server again."
	mkdir "$work/source"
	tar -xof "$work/source.tar" -C "$work/source"
}

# Prints the commit, or a checksum of the source if git can't identify it.
build_id() {
	if [ -e "$here/../.git" ] && git -C "$here/.." describe --always --dirty --abbrev=8 --exclude='*' 2>/dev/null; then
		return
	fi
	find . -type f -exec sha256sum {} + | LC_ALL=C sort | sha256sum | cut -c1-8
}

build() (
	stage_source
	cd "$work/source"
	go_version=$(sed -n 's/^FROM .*golang:\([0-9.]*\).*/\1/p' Dockerfile)
	[ -n "$go_version" ] || fail "the Dockerfile names no version of Go. Copy the source to this server again."
	export GOROOT="$cache/go$go_version" GOPATH="$cache/gopath" GOCACHE="$cache/build" GOMODCACHE="$cache/modules" \
		GOTMPDIR="$work" GOFLAGS='' GOWORK=off CGO_ENABLED=0
	[ -d "$GOROOT" ] || get_go
	# Collecting garbage less often is faster, but needs 1 GiB for each compiler and for go itself.
	if awk -v cores="$(nproc)" '$1 == "MemAvailable:" { free = $2 } END { exit free < (cores + 1) * 1048576 }' /proc/meminfo; then
		export GOGC=400 GOMEMLIMIT=1GiB
	fi
	release=$(sed -n 's/^const release = "\(.*\)"$/\1/p' agent/comfyume-agent/buildversion.go)
	id=$(build_id)
	for target in linux-amd64 linux-arm64 darwin-arm64; do
		say "Building ComfyuME $release for $target. The first build takes up to 30 minutes..."
		GOOS=${target%-*} GOARCH=${target#*-} "$GOROOT/bin/go" build -trimpath -gcflags=all=-dwarf=false -tags nodynamic -buildvcs=false \
			-ldflags "-s -w -X main.build=$id" -o "$work/comfyume-agent-$target" ./agent/comfyume-agent ||
			fail "the build failed. Check the free memory and disk space, then run this command again to resume."
	done
)

main() {
	case ${1:-} in -h | --help)
		usage
		return
		;;
	esac
	if ! command -v apt-get >/dev/null || [ ! -d /run/systemd/system ]; then
		fail "this script needs an Ubuntu or Debian server with systemd."
	fi
	[ "$(id -u)" = 0 ] || fail "run this command again with sudo."
	arch=$(dpkg --print-architecture)
	[ "$arch" = amd64 ] || [ "$arch" = arm64 ] || fail "ComfyuME needs a 64-bit x86 or ARM server, not $arch."
	if [ "${1:-}" = binaries ] && [ -e /etc/systemd/system/comfyume.service ]; then
		fail "ComfyuME is already installed. To upgrade it, run this script without arguments. To replace a lost server, use --restore=KIT."
	fi
	here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)

	umask 022
	mkdir -p "$cache"
	exec 9>"$cache/lock"
	flock --nonblock 9 || fail "another installation is running. Wait for it to finish."
	rm -rf "$work"
	mkdir "$work"
	install_packages </dev/null >/dev/null 9>&- || fail "could not install curl and git."
	if [ -d "$here/../agent/comfyume-agent" ]; then
		build
	else
		get_release
	fi

	if [ "${1:-}" = binaries ]; then
		install "$work"/comfyume-agent-* /usr/local/bin/
		say "The binaries are in /usr/local/bin."
	else
		exec "$work/comfyume-agent-linux-$arch" install --guided "$@"
	fi
}

main "$@"
