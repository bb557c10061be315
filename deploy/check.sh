#!/bin/sh
# The stages of `make test`, `make test-all`, `make test-real`, `make lint` and `make dist`. Each
# prints "ok NAME SECONDS", or "FAIL NAME" with the output of what failed.
# deploy/guide/testing.md says which package or build tag belongs to which stage.
set -u
cd "$(dirname "$0")/.." || exit 1
CACHE=$PWD/.cache
mkdir -p "$CACHE"
failed=0
passed=0
: >"$CACHE/times"

# As the binary is built, so that what it is made of is compiled once for everything; only
# the race detector needs a second time. Tests that build something inherit it.
export CGO_ENABLED=0 GOFLAGS="$(go env GOFLAGS) -trimpath -gcflags=all=-dwarf=false -tags=nodynamic"
export COMFYUME_AGENT_BIN="$PWD/bin/comfyume-agent"

# Property tests draw the same cases in every run, so a failure comes from the change under test.
# This seed's first case makes a GPU lose its staged job. RAPID_SEED=0 draws new cases.
export RAPID_SEED="${RAPID_SEED:-3659294893294631238}"

# count_cpu sets cpu to the seconds of processors that all stages have taken. One that takes far
# less than twice its time waits more than it works.
count_cpu() {
	times >"$CACHE/cpu-$name"
	cpu=$(sed -n '2s/[ms]/ /gp' "$CACHE/cpu-$name" | awk '{ printf "%d", 60 * $1 + $2 + 60 * $3 + $4 }')
}

stage() { # NAME COMMAND...
	name=$1
	shift
	log=$CACHE/stage-$name.log
	begin=$(date +%s)
	count_cpu
	before=$cpu
	if "$@" >"$log" 2>&1; then
		passed=$((passed + 1))
		count_cpu
		tests=$(grep -c '^--- PASS' "$log" | sed '/^0$/d; s/^/ tests=/')
		echo "ok   $name $(($(date +%s) - begin))s cpu=$((cpu - before))s$tests$(grep -hE '^(kill9|compat|browser|dist|conformance|chaos|bite|isolation|trust|clients|doctor|rehearsal|packs|idle|notify|cost|class|facts|footage|export|systemd|attack[a-z_]*) ' "$log" | sed 's/^/ | /' | tr '\n' ' ')"
		# What did not run is not counted as having passed: it is named.
		skip_reasons "$log" | sort | uniq -c | sed 's/^ *\([0-9]*\) /     not run (\1): /'
		sed -n 's/^  note: \(.*left out: .*\)/     not run: \1/p' "$log"
	else
		failed=$((failed + 1))
		echo "FAIL $name $(($(date +%s) - begin))s"
		cp "$log" "$CACHE/failed-$name.log"
		reasons "$CACHE/failed-$name.log"
	fi
	grep -hE '^--- (PASS|FAIL): ' "$log" >>"$CACHE/times" || true
}

# run_unclaimed runs each stage that the other of the two shells has not started.
run_unclaimed() { # NAME...
	for wanted; do
		if mkdir "$claims/$wanted" 2>/dev/null || [ ! -d "$claims/$wanted" ]; then run_stage "$wanted"; fi
	done
}

# start_background runs stages one after another, beside the others. None of the stages keeps two
# cores busy by itself.
start_background() { # NAME...
	claims=$(mktemp -d "$CACHE/claims.XXXXXX") || exit 1
	(
		run_unclaimed "$@"
		echo "$passed $failed" >"$CACHE/background.counts"
	) >"$CACHE/background.log" 2>&1 &
	background=$!
	trap 'kill 0' INT # The shell makes its background commands ignore Ctrl-C.
}

# finish_background takes over the stages that are still waiting, then waits for the rest.
finish_background() { # NAME...
	[ -n "${background:-}" ] || return 0
	run_unclaimed "$@"
	wait "$background" && read -r also_passed also_failed <"$CACHE/background.counts" || { also_passed=0 also_failed=1; }
	passed=$((passed + also_passed))
	failed=$((failed + also_failed))
	cat "$CACHE/background.log"
	rm -r "$claims"
}

# skip_reasons prints the last message of each skipped test and subtest.
skip_reasons() { # LOG
	awk '/^=== (RUN|CONT|NAME) / { test = $3 }
		sub(/^ +[a-z0-9_]+\.go:[0-9]+: /, "") { message[test] = $0 }
		/^ *--- SKIP: / { print ($3 in message) ? message[$3] : $3 }' "$1"
}

# reasons prints the output of each failed test, and of each test binary that crashed. Of a long
# output it keeps the beginning and the end. The agents' own logs are only in the file.
reasons() { # LOG
	grep -vE '^ *\{"time":|level=(DEBUG|INFO|WARN|ERROR)' "$1" | awk '
		function excerpt(test,   i, last) {
			last = (test in script_failure) ? script_failure[test] : count[test]
			for (i = 1; i <= last; i++)
				if (i <= 15 || i > last - 25) print line[test, i]
				else if (i == 16) print "     ..."
		}
		/^=== (RUN|CONT|NAME|PAUSE) / { at = $3; if ($2 == "RUN") count[at] = 0; next }
		/^ *--- FAIL: / { print; excerpt($3); next }
		/^(panic: |fatal error: |WARNING: DATA RACE|ThreadSanitizer: |SIG[A-Z]+: )/ { print "during " at ":"; stack = 25 }
		stack-- > 0 || /^(signal: |exit status |FAIL|.*found: )/ { print }
		{ line[at, ++count[at]] = $0 }
		/^ +FAIL: .*\.txt:[0-9]+: / { script_failure[at] = count[at] }' | head -n 150
	grep -vE '^ *\{"time":|^=== |^ *--- (PASS|SKIP)' "$1" | tail -n 40
	echo "     all of it: $1"
}

slowest() {
	[ -s "$CACHE/times" ] || return 0
	echo "the slowest tests:"
	sed -E 's/^--- [A-Z]+: ([^ ]+) \(([0-9.]+)s\)/\2 \1/' "$CACHE/times" | sort -rn | head -n 10 | sed 's/^/     /; s/ \([A-Z]\)/ s  \1/'
}

# figures prints what a measurement says, as it comes, and what failed if it fails.
figures() { # PATTERN COMMAND...
	pattern=$1
	shift
	log=$(mktemp "$CACHE/bench.XXXXXX")
	{ "$@" 2>&1 || echo "it ended with $?" >"$log.failed"; } | tee "$log" | grep --line-buffered -E "$pattern"
	status=0
	if [ -e "$log.failed" ] || ! grep -qE "$pattern" "$log"; then
		status=1
		grep -vE "$pattern" "$log" | tail -n 60 >&2
	fi
	rm -f "$log" "$log.failed"
	return $status
}

# deploy/lint says what is looked for. Neither its folder nor its commit is compiled into it, so
# what did not change is not looked at again.
lint() {
	(cd deploy/lint && go build -buildvcs=false -o "$CACHE/lint/" . mvdan.cc/gofumpt) || return 1
	bad=$("$CACHE/lint/gofumpt" -l agent cluster roles ui deploy)
	[ -z "$bad" ] || { echo "gofumpt -w would change: $bad"; return 1; }
	go vet -tags nodynamic,e2e,browser,compat,emulated,real -vettool="$CACHE/lint/lint" ./...
}

# Linking test binaries is a large part of every stage. go_test leaves vet to the lint stage, strips
# the binaries, and lets the Go tools, but not the tests, collect garbage less often.
go_test() { go test -toolexec 'env GOGC=400 GOMEMLIMIT=1GiB' -vet=off -ldflags=-s -v "$@"; }

# collect_less does the same for everything that a stage starts. It is not for the stages that
# measure an agent's memory, which need the collector's defaults.
collect_less() { export GOGC=400 GOMEMLIMIT=1GiB; }

# tagged_files lists the test files whose build constraint names a tag.
tagged_files() { # TAG
	find agent cluster deploy roles ui -name '*_test.go' -exec grep -lE "^//go:build (.* )?$1( |\$)" {} + | sort
}

# tagged_names lists the tests in those files that have FILTER in their name.
# shellcheck disable=SC2046
tagged_names() { # TAG FILTER
	sed -n 's/^func \(Test[A-Za-z0-9_]*\)(t .*/\1/p' $(tagged_files "$1") | grep -e "$2" | sort -u | grep . ||
		{ echo "no test with the tag $1 has $2 in its name" >&2; return 1; }
}

tagged_tests() { # TAG FILTER ARGUMENTS of go test...
	tag=$1
	selected=$(tagged_names "$1" "$2") || return 1
	shift 2
	named_tests "$tag" "$selected" "$@"
}

# named_tests runs tests that have a build tag. They share packages and helpers with other tests,
# which are compiled but not run.
# shellcheck disable=SC2046
named_tests() { # TAG NAMES ARGUMENTS of go test...
	[ -n "$2" ] || return 0
	tag=$1
	names=$(echo "$2" | paste -sd '|' -)
	shift 2
	go_test -tags "nodynamic,e2e,browser,$tag" -count=1 -run "^($names)\$" "$@" \
		$(grep -lE "^func ($names)\(" $(tagged_files "$tag") | sed 's|^|./|; s|/[^/]*$||' | sort -u)
}

# unit_packages is every package that has tests without a build tag, except the smoke test. The
# slowest come first, so that none is left running alone at the end.
unit_packages() {
	go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./roles/gateway ./agent ./roles/gpu/... ./roles/backup ./cluster/tailnet ./... | grep -v /deploy/test/smoke$
}

# Most tests wait more than they compute, so four packages at once keep two cores busy. With
# COMFYUME_BENCH=short a measurement only shows that it works.
# shellcheck disable=SC2046
unit() {
	(collect_less && export COMFYUME_BENCH=short COMFYUME_STORM=10000 && go_test -short -p 4 -timeout 30m $(unit_packages))
}

# concurrent_packages leaves out the unit packages in which there is no race to find, because
# neither they, their tests, nor any package of ours that they link can start a goroutine.
# shellcheck disable=SC2046
concurrent_packages() {
	grep -rlE --include='*.go' '(^|[{;])[[:space:]]*go |\.Go\(|AfterFunc|Parallel\(|"net/http/httptest"' agent cluster deploy roles ui |
		sed "s|^| $(go list -m)/|; s|/[^/]*\$| |" | sort -u >"$CACHE/concurrent"
	go list -test -f '{{if eq .Name "main"}}{{.ImportPath}} {{join .Deps " "}} {{end}}' $(unit_packages) |
		sed -n 's/^\([^ ]*\)\.test / \1 /p' | grep -Ff "$CACHE/concurrent" | awk '{ print $1 }'
}

# The race detector skips cryptographic arithmetic, which shares nothing and would double the time,
# and the package that compresses the frontend. By default it also makes every process sleep for a
# second before it exits, and clears the shadow memory of each allocation over 64 KB by mapping it
# again, which costs a page fault for every page. Tests get one processor, because with two the
# detector itself can crash when timers fire together in virtual time (https://go.dev/issue/78156).
# shellcheck disable=SC2046,SC2086
race() {
	command -v cc >/dev/null 2>&1 || { echo "the race detector needs a C compiler"; return 1; }
	arithmetic=$(printf ' -gcflags=%s=-race=false' golang.org/x/crypto/blowfish \
		crypto/internal/fips140/bigmod crypto/internal/fips140/edwards25519/... crypto/internal/fips140/nistec/...)
	options="atexit_sleep_ms=0 clear_shadow_mmap_threshold=$((256 << 20))"
	(collect_less && export CGO_ENABLED=1 GORACE="$options" && go_test -race $arithmetic -cpu 1 -p 3 -timeout 30m \
		$(concurrent_packages | grep -v /gateway/frontend$))
}

whole_processes() {
	(export COMFYUME_BENCH=short && tagged_tests e2e Test -short -p 2 -parallel 4 -timeout 30m)
}

browsers() {
	(collect_less && export COMFYUME_BENCH=short CI=true && tagged_tests browser Test -short -parallel 3 -timeout 40m)
}

# What strangers' bytes meet first gets thousands of inputs, made of the known attacks.
# They are chosen blindly: binaries that tell what an input reached take minutes to build
# (go test -fuzz does so). What is found is written into the package's testdata.
fuzz() {
	for line in 'roles/picture FuzzCheck' 'roles/gateway FuzzUpload' 'roles/comfy/events FuzzParseFrame' 'cluster/peer FuzzFrames FuzzGate FuzzLink FuzzVerbs'; do
		# shellcheck disable=SC2086
		set -- $line
		package=$1
		shift
		go_test -c -o "$CACHE/fuzz.test" "./$package" || return 1
		for target; do
			(cd "$package" && "$CACHE/fuzz.test" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "${FUZZ:-5000}x" \
				-test.fuzzminimizetime 1s -test.fuzzcachedir "$CACHE/fuzz" -test.timeout 5m) || return 1
		done
	done
}

# The short form of `make chaos`: one seed, and one of the eight bugs.
chaos() (
	collect_less
	go build -ldflags '-s -w' -o bin/chaos ./deploy/test/chaos &&
		timeout 600 bin/chaos -seeds=1 -jobs=80 &&
		timeout 600 bin/chaos -bug=lost-dedupe
)

# arm64 checks that the server's binary is static, and renders one image with it under an emulator.
arm64() {
	qemu=$(command -v qemu-aarch64-static || command -v qemu-aarch64) || { echo "qemu-user is not installed: apt-get install qemu-user-static"; return 1; }
	binary=$CACHE/comfyume-agent-linux-arm64
	GOGC=400 GOOS=linux GOARCH=arm64 go build -ldflags '-s -w' -o "$binary" ./agent/comfyume-agent || return 1
	for f in "$binary" "$COMFYUME_AGENT_BIN"; do
		file "$f" | grep -q 'statically linked' || { file "$f"; return 1; }
	done
	"$qemu" "$binary" version || return 1
	(export COMFYUME_EMULATOR="$qemu" COMFYUME_EMULATED_BIN="$binary" && tagged_tests emulated Test -timeout 10m)
}

# real runs the tests that need a real ComfyUI, one at a time, and beside them the systemd tests,
# which mostly wait. CI=true makes a missing browser a failure. A test that skips fails the stage,
# unless its reason begins with "optional:".
real() { # FILTER
	selected=$(tagged_names real "$1") || return 1
	(export CI=true && named_tests real "$(echo "$selected" | grep ^TestSystemd)" -parallel 1 -timeout 3h) >"$CACHE/systemd.log" 2>&1 &
	systemd_tests=$!
	trap 'kill 0' INT # The shell makes its background commands ignore Ctrl-C.
	(export CI=true && named_tests real "$(echo "$selected" | grep -v ^TestSystemd)" -p 1 -parallel 1 -timeout 3h) >"$CACHE/real.log" 2>&1
	status=$?
	wait "$systemd_tests" || status=1
	trap - INT
	cat "$CACHE/systemd.log" >>"$CACHE/real.log"
	cat "$CACHE/real.log"
	skip_reasons "$CACHE/real.log" | grep -v '^optional: ' | sed 's/^/FAIL, because a test was skipped: /' | grep . && return 1
	[ "$status" -eq 0 ] && grep -q '^--- PASS' "$CACHE/real.log"
}

compat() { (collect_less && tagged_tests compat Test -timeout 30m); }

# upgrades is the full form of the compat stage's upgrade tests: ten kills for each release.
upgrades() { (export COMFYUME_UPGRADE_KILLS=10 && tagged_tests compat TestUpgrade -timeout 30m); }

build_agent() { # OS ARCHITECTURE
	out=dist/comfyume-agent-$1-$2
	GOOS=$1 GOARCH=$2 go build -ldflags "-s -w -X main.version=${VERSION:-unknown}" -o "$out" ./agent/comfyume-agent &&
		echo "dist $out bytes=$(wc -c <"$out")"
}

# dist runs two builds at a time, because linking uses little more than one core.
dist() {
	rm -rf dist && mkdir -p dist || return 1
	build_agent linux amd64 && build_agent linux arm64 &
	linux_builds=$!
	status=0
	build_agent darwin arm64 || status=1
	# What participants on Windows need of it, by itself.
	GOOS=windows GOARCH=amd64 go build -ldflags '-s -w' -o dist/comfyume-connect-windows-amd64.exe ./agent/comfyume-agent/local/comfyume-connect || status=1
	wait "$linux_builds" && [ "$status" -eq 0 ] || return 1
	(cd dist && sha256sum comfyume-* >sha256sums && sha256sum -c sha256sums)
}

run_stage() { # NAME
	case $1 in
	unit | lint | race | fuzz | chaos | dist) stage "$1" "$1" ;;
	smoke) stage smoke go_test -count=1 ./deploy/test/smoke ;;
	lint-scripts) stage lint-scripts sh deploy/lint/scripts.sh ;;
	e2e) stage e2e whole_processes ;;
	browser) stage browser browsers ;;
	compat) stage compat compat ;;
	upgrades) stage upgrades upgrades ;;
	real)
		stage real real "${ONLY:-Test}"
		[ -n "${ONLY:-}" ] || stage upgrades upgrades
		;;
	arm64)
		if [ "$(uname -s)/$(uname -m)" = Linux/x86_64 ]; then
			stage arm64 arm64
		else
			echo "     not run: arm64, which emulates the server's processor on x86 Linux"
		fi
		;;
	*)
		echo "unknown stage: $1" >&2
		exit 2
		;;
	esac
}

if [ "${1:-}" = figures ]; then
	shift
	figures "$@"
	exit
fi
[ $# -gt 0 ] || { echo "usage: $0 STAGE... | figures PATTERN COMMAND..." >&2; exit 2; }
# Batch scheduling stops a waking thread from preempting a running one, which saves context switches
# on a busy machine. The real stage keeps the default that agents and ComfyUI have in production.
case " $* " in
*" real "*) ;;
*) chrt --batch --pid 0 $$ 2>/dev/null || true ;; # Only Linux has it.
esac
front=
others=
for wanted; do
	case $wanted in
	e2e | browser) front="$front $wanted" ;;
	*) others="$others $wanted" ;;
	esac
done
# shellcheck disable=SC2086
if [ -n "$front" ] && [ -n "$others" ]; then
	start_background $others
	set -- $front
fi
for wanted; do run_stage "$wanted"; done
# shellcheck disable=SC2086
finish_background $others
slowest
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
