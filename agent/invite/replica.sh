#!/bin/bash
# Starts a replica in a stock Debian image. Only the shared volume outlasts it.
set -eu
umask 022
# The key is reusable, so it is never written to a file, and only the agent inherits it.
key=${COMFYUME_TS_AUTHKEY:-}
unset COMFYUME_TS_AUTHKEY
# A container's first process ignores signals unless it handles them.
trap 'exit 143' TERM
export DEBIAN_FRONTEND=noninteractive
agent=/usr/local/bin/comfyume-agent state=/var/lib/comfyume cache={{word .Share}}/software
# Without root, the agent joins only to report that it can't run jobs.
[ "$(id -u)" = 0 ] || { state=$(mktemp -d); agent=$state/agent; }
{{template "digest" .}}
{{template "functions" .}}
attempts=0
until {{template "download" .}}; do
  echo "Could not download the agent from the workshop (attempt $((++attempts)) of 10)." >&2
  [ "$attempts" -lt 10 ] || exit 1
  sleep 15
done

# cached_packages uses apt once, and keeps the package files on the volume for later starts.
cached_packages() {
  local dir archive part
  dir=$(mktemp -d) && mkdir "$dir/partial" || return
  archive=$cache/packages-$({ dpkg-query -W; echo "$@"; } | sha256sum | cut -c-16).tar
  # Root runs these files, so ignore an archive that another user could have written or replaced.
  if [ "$(stat -c %u:%a "$cache" "$archive" 2>/dev/null | xargs)" = "$EUID:755 $EUID:600" ] && tar -xf "$archive" -C "$dir"; then
    # A package that needs another to be configured first takes a second pass.
    for _ in 1 2 3; do dpkg --force-unsafe-io --skip-same-version --install "$dir"/*.deb && return; done
  fi
  echo "Dir::Cache::archives \"$dir\";" >"$dir/apt.conf"
  APT_CONFIG=$dir/apt.conf packages "$@" || return
  mkdir -p "$cache" && part=$(mktemp "$archive.XXXXXX") || return 0
  (cd "$dir" && tar -cf "$part" ./*.deb) && mv -T "$part" "$archive" || rm -f "$part"
}
steps() {
  # Python's own image has all of these.
  hash git gcc python3 || cached_packages git ca-certificates python3 python3-dev gcc libc6-dev libgomp1
}
media() {
  cached_packages libgl1 ffmpeg
}
{{template "prepare" .}}
if [ "$(id -u)" = 0 ]; then
  install -d -m 700 "$state"
  : >"$state/prepare.log"
  # A subshell would still show the key in /proc, so this starts a new shell.
  bash -c "$(declare -p cache; declare -f); prepare $state/prepare.log $state/prepare-media.log" &
fi
prefix=${WORKSHOP_REPLICA_NAME:+$WORKSHOP_REPLICA_NAME-}
name=${prefix:-{{.NamePrefix}}}$(od -An -N4 -tx4 /dev/urandom | tr -d ' ')
COMFYUME_TS_AUTHKEY=$key exec "$agent" run --state-dir="$state" --hostname="$name"{{range .Flags}} {{word .}}{{end}}
