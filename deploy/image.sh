#!/bin/bash
# make image: builds both images and has each rehearse a template by itself, the GPU image with its ComfyUI on
# the CPU. Without a Docker engine it takes buildah, as root; then COMFYUI_DIR may name a clone of ComfyUI to
# install from, and base images that cannot be pulled are made from Debian's packages and this machine's Go.
set -euo pipefail
cd "$(dirname "$0")/.."
mkdir -p .cache
log=$PWD/.cache/image.log
trap 'tail -n 30 "$log"; echo "all of it: $log"' ERR
: >"$log"

stand_ins() {
	local debian=docker.io/library/debian:bookworm-slim go c
	go=$(sed -n 's/^FROM \(.*golang.*\) AS build/\1/p' Dockerfile)
	buildah pull --policy missing --retry 0 "$debian" && buildah pull --policy missing --retry 0 "$go" && return
	make "$DEBIAN" DEBIAN="$DEBIAN"
	c=$(buildah from scratch)
	buildah add "$c" "$DEBIAN" /
	buildah add "$c" /etc/ssl/certs/ca-certificates.crt /usr/local/share/ca-certificates/host.crt
	buildah config --env PATH=/usr/local/go/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$c"
	buildah run "$c" update-ca-certificates
	buildah commit "$c" "$debian"
	buildah add "$c" "$(go env GOROOT)/" /usr/local/go
	buildah config --env GOPATH=/go "$c"
	buildah commit --rm "$c" "$go"
}

if docker info >/dev/null 2>&1; then
	build=(docker build)
	inside() { docker run --rm -v "$PWD/bin/wheels:/wheels:ro" --entrypoint bash "$1" -ec "$2"; }
else
	export BUILDAH_ISOLATION=chroot
	stand_ins >>"$log" 2>&1
	build=(buildah build --pull-never --network host -v "$(go env GOMODCACHE):/go/pkg/mod" -v "$(go env GOCACHE):/root/.cache/go-build")
	[ -z "$COMFYUI_DIR" ] || build+=(-v "$COMFYUI_DIR:/source:ro" --build-arg SOURCE=file:///source)
	inside() {
		local c status=0
		c=$(buildah from --pull-never "$1")
		buildah run --network host -v "$PWD/bin/wheels:/wheels:ro" "$c" -- bash -ec "$2" || status=$?
		buildah rm "$c"
		return $status
	}
fi

try() { # TARGET ROLES FLAGS
	local began=$SECONDS built image=comfyume-$1:${VERSION:-local} options=(--target "$1") # Verda rejects the tag "latest".
	[ "$1" != gpu ] || options+=(--platform linux/amd64)
	"${build[@]}" "${options[@]}" --build-arg "VERSION=$VERSION" -t "$image" -t "comfyume-$1" . >>"$log" 2>&1
	built=$SECONDS
	inside "$image" "comfyume-agent --dev --roles=queue,gateway,gpu --gateway-listen=127.0.0.1:0 $3 &
		trap 'kill \$!; wait' EXIT
		until comfyume-agent worker ls 2>&1 | grep -q ' idle '; do [ \$SECONDS -lt 300 ]; sleep 0.5; done
		comfyume-agent rehearse first_picture | grep 'received and verified'" >>"$log" 2>&1
	echo "image roles=$2 built=$((built - began))s ready=$((SECONDS - built))s tag=$image"
}

set -E
try agent gateway,queue ""
try gpu gpu "--comfyui-args=--cpu --wheel-dir=/wheels"
