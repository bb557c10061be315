#!/bin/sh
# Lints the JavaScript and Python files that exempt.txt does not list, and type-checks those that
# are not tests. Installs the pinned tools into the user's cache folder on first use.
# With the argument "format", it only formats that JavaScript with Prettier.
# Needs Node.js, npm and Python.
# shellcheck disable=SC2086
set -eu
cd "$(dirname "$0")/../.."
here=deploy/lint
work=$PWD/.cache/lint-scripts
pinned=$({ cat $here/package-lock.json $here/requirements.txt $here/*.config.mjs; "${PYTHON:-python3}" -VV; } | cksum | tr ' ' -)
tools=${XDG_CACHE_HOME:-$HOME/.cache}/comfyume/lint-scripts-$pinned

mkdir -p "$work"
if [ ! -e "$tools/installed" ]; then
	mkdir -p "$tools"
	cp $here/package.json $here/package-lock.json "$tools"
	npm ci --prefix "$tools" --silent --ignore-scripts --no-audit --no-fund
	"${PYTHON:-python3}" -m venv "$tools/python"
	"$tools/python/bin/pip" install --quiet --disable-pip-version-check --requirement $here/requirements.txt
	cp $here/*.config.mjs "$tools" # Their imports resolve beside them.
	touch "$tools/installed"
fi
PATH=$tools/node_modules/.bin:$tools/python/bin:$PATH

new_files() { # PATTERN
	find agent cluster deploy roles ui -type f | grep -E "$1" | grep -vxFf $here/exempt.txt | sort
}
without_tests() { grep -vE '/testdata/|\.test\.m?js$|^deploy/lint/' || true; }

# Generated files are marked as in Go, and are not formatted.
run_prettier() { # FLAG
	prettier --config $here/prettier.json --log-level warn "$1" $(grep -L '^// Code generated .* DO NOT EDIT\.$' $(new_files '\.m?js$'))
}
if [ "${1:-}" = format ]; then
	run_prettier --write
	exit
fi

# tsc also reads the exempt files that new ones import, so only its findings in new files count.
check_javascript_types() { # FILE...
	[ $# -gt 0 ] || return 0
	tsc --allowJs --checkJs --noEmit --pretty false --target esnext --module esnext --moduleResolution bundler ui/api.d.ts "$@" >"$work/tsc.log" && return 0
	if ! grep -q 'error TS' "$work/tsc.log"; then
		cat "$work/tsc.log"
		return 1
	fi
	awk -F '(' 'NR == FNR { exempt[$0]; next } /^[^ ]/ { show = !($1 in exempt) } show { print; found = 1 } END { exit found }' $here/exempt.txt "$work/tsc.log"
}

status=0
run_prettier --check || { echo "To format these files, run: make format"; status=1; }
eslint --config "$tools/eslint.config.mjs" --max-warnings 0 $(new_files '\.m?js$') || status=1
eslint --config "$tools/browsers.config.mjs" ui/assets ui/desk roles/gateway/seat/page || status=1
check_javascript_types $(new_files '\.m?js$' | without_tests) || status=1
ruff check --quiet --no-cache --config $here/ruff.toml $(new_files '\.py$') || status=1
# PyTorch and ComfyUI are not installed here, so their types are unknown.
mypy --strict --ignore-missing-imports --allow-subclassing-any --no-warn-return-any --cache-dir "$work/mypy" --no-error-summary $(new_files '\.py$' | without_tests) || status=1
exit $status
