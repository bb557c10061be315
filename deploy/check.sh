#!/bin/sh
# What `make test`, `make lint`, `make dist` and the gate run, one line per
# stage: "ok NAME SECONDS" or "FAIL NAME" with the output of what failed.
set -u
cd "$(dirname "$0")/.." || exit 1
CACHE=$PWD/.cache
mkdir -p "$CACHE"
failed=0
passed=0

# As the binary is built, so that what it is made of is compiled once for everything; only
# the race detector needs a second time. Tests that build something inherit it.
export CGO_ENABLED=0 GOFLAGS="$(go env GOFLAGS) -trimpath -tags=nodynamic"

# count_cpu sets cpu to the seconds of processors that all stages have taken. One that takes far
# less than twice its time waits more than it works.
count_cpu() {
	times >"$CACHE/cpu"
	cpu=$(sed -n '2s/[ms]/ /gp' "$CACHE/cpu" | awk '{ printf "%d", 60 * $1 + $2 + 60 * $3 + $4 }')
}

stage() { # NAME COMMAND...
	name=$1
	shift
	begin=$(date +%s)
	count_cpu
	before=$cpu
	if "$@" >"$CACHE/stage.log" 2>&1; then
		passed=$((passed + 1))
		count_cpu
		echo "ok   $name $(($(date +%s) - begin))s cpu=$((cpu - before))s$(grep -hE '^(kill9|browser|dist|conformance|chaos|bite|isolation|trust|clients|doctor|rehearsal|packs|notify|cost|class|facts|footage|export|attack[a-z_]*) ' "$CACHE/stage.log" | sed 's/^/ | /' | tr '\n' ' ')"
		# What did not run is not counted as having passed: it is named.
		grep -h -B1 -e '^ *--- SKIP' "$CACHE/stage.log" | sed -n 's/^ *[a-z_]*_test\.go:[0-9]*: /     not run: /p'
		sed -n 's/^  note: \(.*left out: .*\)/     not run: \1/p' "$CACHE/stage.log"
	else
		failed=$((failed + 1))
		echo "FAIL $name $(($(date +%s) - begin))s"
		cp "$CACHE/stage.log" "$CACHE/failed-$name.log"
		reasons "$CACHE/failed-$name.log"
	fi
	grep -hE '^--- (PASS|FAIL): ' "$CACHE/stage.log" >>"$CACHE/times"
}

# reasons prints what the tests that failed said themselves, and how it ended. What nodes
# under test logged is far longer, and stands in the file.
reasons() { # LOG
	grep -vE '^ *\{"time":|level=(DEBUG|INFO|WARN|ERROR)' "$1" | awk '
		/^=== (RUN|CONT|NAME|PAUSE) / { at = $3; next }
		/^ *--- FAIL: / { print; printf "%s", said[$3]; next }
		/^(panic: |fatal error: |WARNING: DATA RACE|FAIL|.*found: )/ { print }
		{ if (length(said[at]) < 4000) said[at] = said[at] $0 "\n" }' | head -n 100
	grep -vE '^ *\{"time":|^=== |^ *--- (PASS|SKIP)' "$1" | tail -n 40
	echo "     all of it: $1"
}

slowest() {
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
	go vet -vettool="$CACHE/lint/lint" ./...
}

# The race detector needs a C compiler. It does not look into the arithmetic of bcrypt,
# which has nothing to share: that took half of the gate, since every node hashes passwords.
raced() { # ARGUMENTS of go test...
	if command -v cc >/dev/null 2>&1 || command -v gcc >/dev/null 2>&1; then
		CGO_ENABLED=1 go test -race -gcflags=golang.org/x/crypto/blowfish=-race=false "$@"
	else
		echo "  note: the race detector is left out: there is no C compiler"
		go test "$@"
	fi
}

# touched lists our packages: first what the last commit or the working tree changed and what
# imports that, then the others. Go's cache passes over what neither changed nor failed.
touched() {
	changed=$(git diff --name-only HEAD~1 -- '*.go' 2>/dev/null | sed 's|/[^/]*$||' | sort -u | tr '\n' ' ')
	go list -f '{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}' ./... |
		awk -v changed="$changed" -v module="$(go list -m)/" '
			BEGIN { n = split(changed, dirs, " "); for (i = 1; i <= n; i++) is[module dirs[i]] = 1 }
			{ for (i = 1; i <= NF; i++) if ($i in is) { print $1; next } rest = rest $1 "\n" }
			END { printf "%s", rest }'
}

# shellcheck disable=SC2086
tests() {
	: >"$CACHE/times"
	# The stage lint has looked at everything, and nobody debugs these binaries: sixty of
	# them are made.
	quick='-vet=off -ldflags=-s'
	stage lint lint
	# The whole-process and browser tests time out under the race detector's
	# load on two cores; the agent binary they drive is built without it.
	units=$(touched | grep -v -e /deploy/test/e2e -e /deploy/test/browser -e /agent/comfyume-agent -e /policy/sim$ -e /gateway/frontend$)
	# What moves much data, or plays out many minutes of a workshop that others play out
	# too, runs without the race detector: with it that takes a third of the gate.
	slow_with_races="
		TestSources TestKilled(Receiver|Holder|Sender) TestSendingGoesOn TestBenchTransfer TestFlippedByteIsFound
		TestWhatIsHereIsReadAgain TestDamagedFileComesBackFromTheOtherMachine TestTruncatedTransferGoesOn TestFalseList TestListOfChunks
		TestPartialBlobsExpire TestLargeUploadGoesOnWhereItBroke TestTakesAreSmall TestDescriptionsAreBounded TestTooMuchForPagesIsLeftOut
		TestReaderThatNeedsTooMuchIsEnded TestPicturesFromWebPages TestPreviews TestNoClassReachesANeighboursFiles
		TestWhoHasTheRightPasswordGetsIn TestManyNamesDoNotMakeGuessesForgotten TestLyingNode TestJobOutlivesTheDeathOfLeaders
		TestQuietChangesNothing TestCostsOfThreeProviders"
	alone="^($(echo $slow_with_races | tr ' ' '|'))\$"
	isolation='^TestNobodyReachesAnothersThings$' # in a stage of its own, with more requests
	# Most tests wait more than they work: three packages keep two cores busy.
	stage unit-and-system-tests raced $quick -v -p 3 -timeout 15m -skip "$alone|$isolation" $units
	stage one-thing-after-the-other go test $quick -timeout 5m ./cluster/policy/sim ./roles/gateway/frontend
	# Measurements only show that they work: their figures count when nothing else runs.
	short='env COMFYUME_BENCH=short'
	stage large-files-and-lies $short go test $quick -count=1 -timeout 10m -v -run "$alone" ./agent ./cluster/blob ./cluster/consensus ./cluster/copies ./cluster/takes ./roles/backup \
		./roles/comfy/inventory ./roles/gateway ./roles/gateway/signin ./roles/gpu ./roles/picture
	stage isolation env COMFYUME_STORM=10000 go test $quick -count=1 -timeout 5m -v -run "$isolation" ./roles/gateway
	export COMFYUME_AGENT_BIN="$PWD/bin/comfyume-agent"
	stage whole-process-tests $short go test $quick -count=1 -p 2 -parallel 3 -timeout 15m -skip '^TestBenchSignInFlood$' -v ./deploy/test/e2e ./agent/comfyume-agent/...
	stage browser-tests $short go test $quick -short -count=1 -timeout 25m -v ./deploy/test/browser
	stage fuzz fuzz
	stage chaos chaos
	slowest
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
		go test -c -o "$CACHE/fuzz.test" "./$package" || return 1
		for target; do
			(cd "$package" && "$CACHE/fuzz.test" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "${FUZZ:-5000}x" \
				-test.fuzzminimizetime 1s -test.fuzzcachedir "$CACHE/fuzz" -test.timeout 5m) || return 1
		done
	done
}

# The short form of `make chaos`: one seed, and one of the eight bugs.
chaos() {
	go build -ldflags '-s -w' -o bin/chaos ./deploy/test/chaos &&
		timeout 300 bin/chaos -seeds=1 -jobs=80 &&
		timeout 300 bin/chaos -bug=lost-dedupe
}

# real runs the tests that need a real ComfyUI, one at a time. CI=true makes a missing browser a
# failure, and a test that skips fails the stage.
real() { # PATTERN
	: >"$CACHE/times"
	stage real-comfyui without_skips env CI=true go test -vet=off -ldflags=-s -count=1 -p 1 -parallel 1 -timeout 60m -v -run "$1" ./deploy/test/e2e ./deploy/test/browser
	slowest
}

without_skips() { # COMMAND...
	"$@" >"$CACHE/real.log" 2>&1
	status=$?
	cat "$CACHE/real.log"
	[ "$status" -eq 0 ] && grep -q '^--- PASS' "$CACHE/real.log" && ! grep -q '^ *--- SKIP' "$CACHE/real.log"
}

dist_build() {
	rm -rf dist && mkdir -p dist || return 1
	for target in linux/amd64 linux/arm64 darwin/arm64; do
		out=dist/comfyume-agent-$(echo "$target" | tr / -)
		GOOS=${target%/*} GOARCH=${target#*/} go build -ldflags "-s -w -X main.version=${VERSION:-unknown}" -o "$out" ./agent/comfyume-agent || return 1
	done
	# What participants on Windows need of it, by itself.
	GOOS=windows GOARCH=amd64 go build -ldflags '-s -w' -o dist/comfyume-connect-windows-amd64.exe ./agent/comfyume-agent/local/comfyume-connect || return 1
	(cd dist && sha256sum comfyume-* >sha256sums && sha256sum -c sha256sums)
}

dist_static() {
	command -v file >/dev/null 2>&1 || { echo "file is not installed: apt-get install file"; return 1; }
	for f in dist/comfyume-agent-linux-*; do
		file "$f" | grep -q 'statically linked' || { file "$f"; return 1; }
		echo "dist $f bytes=$(wc -c <"$f")"
	done
}

dist_arm64() {
	qemu=$(command -v qemu-aarch64-static || command -v qemu-aarch64) || { echo "qemu-user is not installed: apt-get install qemu-user-static"; return 1; }
	"$qemu" dist/comfyume-agent-linux-arm64 version || return 1
	COMFYUME_EMULATOR=$qemu COMFYUME_EMULATED_BIN=$PWD/dist/comfyume-agent-linux-arm64 go test -count=1 -timeout 10m -run '^TestEmulated' -v ./deploy/test/e2e
}

dist() {
	stage build dist_build
	stage static dist_static
	if [ "$(uname -s)/$(uname -m)" = Linux/x86_64 ]; then
		stage arm64-runs-a-job dist_arm64
	fi
}

case ${1:-} in
test) tests ;;
real) real "$2" ;;
lint) stage lint lint ;;
lint-scripts) stage lint-scripts sh deploy/lint/scripts.sh ;;
dist) dist ;;
figures)
	shift
	figures "$@"
	exit
	;;
*)
	echo "usage: $0 test|real PATTERN|lint|lint-scripts|dist" >&2
	exit 2
	;;
esac
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
