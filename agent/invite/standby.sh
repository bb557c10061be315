set -e
case $(uname -sm) in
{{range $platform, $sum := .Digests}}{{word $platform}}) sum={{$sum}} ;; {{end}}*) echo "The server has no ComfyuME binary for this computer ($(uname -sm))." >&2; exit 1 ;; esac
unit=/etc/systemd/system/comfyume.service job=$HOME/Library/LaunchAgents/{{.Label}}.plist root=env
if grep -qsE 'roles=.*(gateway|gpu)' $unit "$job" && ! grep -qs voter=never $unit "$job"
then echo "This computer is already a web server or GPU machine. Run this on another one." >&2; exit 1; fi
[ "$(uname -s)" = Darwin ] || [ "$(id -u)" = 0 ] || root=sudo
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
agent=$dir/comfyume-agent
curl -f --progress-bar -o "$agent" {{word .Door}}/workshop/agent/$sum
{ sha256sum "$agent" 2>/dev/null || shasum -a 256 "$agent"; } | grep -q $sum || { echo "The download is corrupt. Try again." >&2; exit 1; }
chmod 755 "$agent"
echo COMFYUME_TS_AUTHKEY={{word .Key}} >"$dir/key"
if [ -e $unit ] && ! cmp -s "$agent" /usr/local/bin/comfyume-agent; then $root "$agent" upgrade; fi
[ "$(uname -s)" != Darwin ] || [ -e "$job" ] || export COMFYUME_STATE_DIR="$HOME/.comfyume-standby"
$root "$agent" install --env-file="$dir/key"{{range .Flags}} {{word .}}{{end}} </dev/null
