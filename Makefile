# `make help` prints the lines that begin with two hashes. deploy/guide/testing.md lists the other targets.
SHELL       := /bin/sh
GO          ?= go
PYTHON      ?= python3
VERSION     := $(shell git describe --always --dirty --abbrev=8 --exclude='*' 2>/dev/null)
LDFLAGS     := -s -w -X main.build=$(VERSION)
# The binaries are stripped, so compiling their debug information would be wasted time.
# Collecting garbage less often saves about a fifth of the compiler's CPU time.
COMPILE     := -trimpath -gcflags=all=-dwarf=false -toolexec 'env GOGC=400 GOMEMLIMIT=1GiB'
# nodynamic: with it AVIF and HEIC are read (roles/picture/avif.go); a build without it reads neither.
BUILD       := CGO_ENABLED=0 $(GO) build $(COMPILE) -tags nodynamic -ldflags '$(LDFLAGS)'
TEST        := $(GO) test $(COMPILE) -tags nodynamic,e2e,browser,real
CACHE       := $(CURDIR)/.cache
WHEELS      := $(CURDIR)/bin/wheels
FRONTENDS   := 1.62.3
NODE_DOCS   := 0.5.21
CATALOGUE   := 0.1.169
# A real ComfyUI gets a workshop of its own, because its templates don't run on sketch.
COMFYUI     :=
STATE       ?= $(CACHE)/$(if $(COMFYUI),real,run)
RUN_ARGS    ?=
# The test runner. Its stages are defined in deploy/check/stages.go.
CHECK       := env CGO_ENABLED=0 $(GO) run $(COMPILE) -tags nodynamic ./deploy/check
# Linux's batch scheduling saves context switches on a busy machine. test-real and the benchmarks
# keep the default that agents and ComfyUI have in production.
BATCH        = $(shell chrt --batch 0 true 2>/dev/null && echo chrt --batch 0)

export COMFYUME_WHEEL_DIR := $(WHEELS)

.PHONY: all help run check test test-rest test-all test-extra test-real drill bench bench-takes bench-transfer sim sim-renting chaos attack lint dist conformance verdicts take-home real-models real-software from-nothing image wheels browser-wheels browser-matrix clean
## make: Build bin/comfyume-agent and download the ComfyUI frontend
all: bin/comfyume-agent wheels

help:
	@awk -F ': ' '/^## / { sub(/^## /, ""); printf (length($$1) > 30 ? "%s\n%32s%s\n" : "%-30s%2s%s\n"), $$1, "", $$2 }' Makefile
	@echo "More targets: deploy/guide/testing.md"

bin/comfyume-agent: FORCE
	@mkdir -p bin
	@$(BUILD) -o $@ ./agent/comfyume-agent
FORCE:

# The stock frontend, the node docs and the template catalogue come from their packages, by pip. The
# agent checks a digest before it serves a byte of one.
wheels:
	@mkdir -p $(WHEELS)
	@for w in $(addprefix comfyui-frontend-package==,$(FRONTENDS)) comfyui-embedded-docs==$(NODE_DOCS) comfyui-workflow-templates-json==$(CATALOGUE) $(AXE); do \
	  ls $(WHEELS)/$$(echo $$w | sed 's/==/-/; s/-\([a-z]\)/_\1/g')-*.whl >/dev/null 2>&1 || \
	  $(PYTHON) -m pip download --quiet --disable-pip-version-check --no-deps --only-binary=:all: --dest $(WHEELS) $$w || \
	  echo "could not fetch $$w with pip; put its wheel into $(WHEELS)" >&2; done
browser-wheels:
	@$(MAKE) --no-print-directory wheels FRONTENDS="1.37.11 1.58.1 1.59.1 1.62.3" AXE=axe-playwright-python==0.1.8

## make run [COMFYUI=latest]: Start a whole workshop on this machine, simulated or with a real ComfyUI
run:
	@echo "building bin/comfyume-agent; the first time this takes some minutes"
	@$(MAKE) --no-print-directory all
	@command -v ffmpeg >/dev/null || echo "To continue from a frame or render a cut, install ffmpeg: apt-get install ffmpeg, or brew install ffmpeg on a Mac." >&2
	@mkdir -p $(STATE)
	@exec bin/comfyume-agent --dev --state-dir $(STATE) --log-level=warn $(if $(COMFYUI),--comfyui-version=$(COMFYUI)) $(RUN_ARGS)

## make demo [DEMO_MINUTES=15]: Run a simulated class on three servers and two GPU machines
DEMO_MINUTES ?= 15
.PHONY: demo
demo:
	@echo "Building the demo. The first build takes several minutes."
	@$(MAKE) --no-print-directory all
	@$(BUILD) -o bin/demo ./deploy/test/demo
	@exec bin/demo -minutes='$(DEMO_MINUTES)'

# The S3 server that the s3, race and e2e stages use. deploy/s3test pins its version.
bin/versitygw: deploy/s3test/go.mod deploy/s3test/go.sum
	@mkdir -p bin
	@cd deploy/s3test && $(BUILD) -o $(CURDIR)/$@ github.com/versity/versitygw/cmd/versitygw

## make check [BASE=HEAD~1]: Lint, the changed packages' tests, and both stories in a browser
check: all browser-wheels
	@BASE='$(BASE)' PYTHON='$(PYTHON)' $(BATCH) $(CHECK) stories changed lint-scripts lint

## make test: The core suite: queue, isolation, sign-in, jobs, drafts, spending and backups
test:
	@echo "...  downloading the frontend and building the test runner"
	@$(MAKE) --no-print-directory wheels
	@$(BATCH) $(CHECK) core smoke

## make test-rest: The unit tests that make test leaves out
test-rest: wheels
	@$(BATCH) $(CHECK) rest

## make test-all: make test, test-rest and test-extra, slow-browser, race, arm64, chaos and make dist
test-all: test
	@$(MAKE) --no-print-directory test-rest
	@$(MAKE) --no-print-directory test-extra STAGES='$(STAGES) slow-browser race arm64 chaos'
	@$(MAKE) --no-print-directory dist

## make test-extra [STAGES=e2e]: Processes, browsers, S3, earlier releases, lint and more
STAGES ?= e2e browser compat lint-scripts s3 http2 untagged new-ffmpeg fuzz lint
test-extra: all browser-wheels bin/versitygw
	@PYTHON='$(PYTHON)' $(BATCH) $(CHECK) $(STAGES)

# Every test with the build tag real. deploy/guide/testing.md explains the variables.
TEST_PYTHON := $(CACHE)/test-python
SCREENSHOTS ?= $(CACHE)/screenshots
PROMPTS     ?= $(CACHE)/prompts
DEBIAN      ?= $(CACHE)/debian
PACKS_DIR   ?= $(COMFYUME_PACKS_DIR)
## make test-real COMFYUI_DIR=DIR [TEMPLATES=DIR] [PACKS_DIR=DIR] [ONLY=Class]: Everything that needs a real ComfyUI
test-real: require-comfyui all browser-wheels $(TEST_PYTHON)/installed
	@mkdir -p '$(PROMPTS)' '$(SCREENSHOTS)'
	@OMP_NUM_THREADS=1 COMFYUME_TEST_COMFYUI='$(abspath $(COMFYUI_DIR))' COMFYUME_TEMPLATES='$(abspath $(TEMPLATES))' \
	  COMFYUME_TEST_PYTHON=$(TEST_PYTHON)/bin/python COMFYUME_SCREENSHOTS='$(abspath $(SCREENSHOTS))' COMFYUME_PACKS_DIR='$(abspath $(PACKS_DIR))' \
	  COMFYUME_PROMPTS='$(abspath $(PROMPTS))' COMFYUME_TEST_DEBIAN='$(abspath $(wildcard $(DEBIAN)))' ONLY='$(value ONLY)' $(CHECK) real $(if $(ONLY),,systemd upgrades)
	@echo "screenshots: $(SCREENSHOTS)"
.PHONY: require-comfyui
require-comfyui:
	@test -f "$(COMFYUI_DIR)/main.py" -a -x "$(COMFYUI_DIR)/.venv/bin/python" || \
	  { echo "COMFYUI_DIR must be a folder with main.py and .venv: make test-real COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@test -z "$(TEMPLATES)" -o -d "$(TEMPLATES)" || { echo "TEMPLATES is not a folder: $(TEMPLATES)"; exit 2; }
	@test -z "$(PACKS_DIR)" -o -d "$(PACKS_DIR)" || { echo "PACKS_DIR is not a folder: $(PACKS_DIR)"; exit 2; }
$(TEST_PYTHON)/installed: deploy/test/requirements.txt
	@$(PYTHON) -m venv $(TEST_PYTHON)
	@$(TEST_PYTHON)/bin/pip install --quiet --disable-pip-version-check --requirement $<
	@touch $@

## make lint: Run the Go linters
lint:
	@$(BATCH) $(CHECK) lint

# make lint-scripts: Run Prettier, ESLint, tsc, ruff and mypy (needs Node.js and npm)
.PHONY: lint-scripts
lint-scripts:
	@PYTHON='$(PYTHON)' $(BATCH) $(CHECK) lint-scripts

## make format: Format new JavaScript with Prettier
.PHONY: format
format:
	@PYTHON='$(PYTHON)' sh deploy/lint/scripts.sh format

## make docs: Regenerate the references, the OpenAPI file and the dashboard's types
.PHONY: docs
docs:
	@CGO_ENABLED=0 $(GO) test $(COMPILE) -tags nodynamic -run '^TestReference' ./agent ./agent/comfyume-agent -update

## make dist: Build a release: binaries, install script, licence notices and checksums
dist:
	@VERSION='$(VERSION)' $(BATCH) $(CHECK) dist

# make drill [DRILL_GIB=10]: Back up a workshop, wipe it, restore it and compare
drill: all bin/versitygw
	@DRILL_GIB=$(DRILL_GIB) COMFYUME_TEST_SLOW=1 COMFYUME_BENCH=1 COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent COMFYUME_WHEEL_DIR=$(WHEELS) $(TEST) -count=1 -timeout 90m -run '^TestDrill$$|^TestOffloadedFilesSurvive' -v ./deploy/test/e2e | grep -E '^(drill|drill_in_place|bucket_faults|--- FAIL|FAIL)'

# A participant's day and all that we ask of the page, with each of the frontends; `make test-all` has it with one, and short visits in the others.
# make browser-matrix: Play a participant's day in all three frontend versions
browser-matrix: all browser-wheels
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(TEST) -count=1 -timeout 30m -v -run '^Test(Matrix|App|WhoWaits|Handout)' ./deploy/test/browser

# With SHORT=short each measurement only shows that it works.
SHORT   ?=
FIGURES := COMFYUME_BENCH=$(or $(SHORT),1) $(CHECK) figures
## make bench [SHORT=short]: Run every benchmark
bench: all
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(FIGURES) '^[a-z0-9_]+ [a-z_0-9]+=' $(TEST) -count=1 -timeout 20m -run '^TestBench' -v ./deploy/test/e2e
	@$(FIGURES) '^Benchmark' $(TEST) -run '^$$' -bench . -benchtime $(if $(SHORT),1x,1s) ./cluster/... ./roles/...

# The Film page with 1,000 takes, in the browser.
bench: bench-takes
# make bench-takes: Measure the Film page with 1,000 takes in 100 shots
bench-takes: all browser-wheels
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(FIGURES) '^takes ' $(TEST) -count=1 -timeout 10m -run '^TestBench(Takes|JobBytes)$$' -v ./deploy/test/browser

# deploy/guide/performance.md describes the method and the variables.
RUNS ?= 3
PEER ?= 1
LOCKSTEP ?= 0
PACKETS ?= 0
# make bench-classroom COMFYUI_DIR=DIR [ROWS=canvas,takes] [RUNS=3] [PEER=0] [LOCKSTEP=1] [PACKETS=1] [WATERFALLS=DIR]: Measure pages over a 300 ms link, beside ComfyUI behind Caddy
.PHONY: bench-classroom
bench-classroom: require-comfyui all
	@OMP_NUM_THREADS=1 COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent COMFYUME_TEST_COMFYUI='$(abspath $(COMFYUI_DIR))' COMFYUME_SCREENSHOTS='$(abspath $(SCREENSHOTS))' \
	  $(FIGURES) '^classroom ' $(TEST) -vet=off -ldflags=-s -run '^$$' -bench '^BenchmarkClassroom$$' -benchtime 1x -v ./deploy/test/browser -args \
	  -classroom.rows='$(ROWS)' -classroom.runs=$(RUNS) -classroom.peer=$(PEER) -classroom.lockstep=$(LOCKSTEP) -classroom.packets=$(PACKETS) -classroom.waterfalls='$(abspath $(WATERFALLS))' -classroom.cache='$(CACHE)/classroom'
	@test -n '$(ROWS)' || $(MAKE) --no-print-directory bench-gpu-time

# make bench-dashboard: Measure an idle server and an open dashboard, beside an earlier release
.PHONY: bench-dashboard
bench-dashboard: all
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(FIGURES) '^dashboard ' $(TEST) -run '^$$' -bench '^BenchmarkDashboard$$' -benchtime 1x -v ./deploy/test/e2e

# make bench-wifi: Play a cut, select a shot and queue a take at 3 Mbit/s, beside an earlier release
.PHONY: bench-wifi
bench-wifi: all
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent \
	  $(FIGURES) '^classroom ' $(TEST) -vet=off -ldflags=-s -run '^$$' -bench '^BenchmarkWiFi$$' -benchtime 1x -v ./deploy/test/browser -args -classroom.cache='$(CACHE)/classroom'

# make bench-screening: Play twenty clips in the projector window over the same link
.PHONY: bench-screening
bench-screening: all
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent \
	  $(FIGURES) '^classroom ' $(TEST) -vet=off -ldflags=-s -run '^$$' -bench '^BenchmarkScreening$$' -benchtime 1x -v ./deploy/test/browser -args -classroom.cache='$(CACHE)/classroom'

# make bench-gpu-time COMFYUI_DIR=DIR: Measure a distant server's delay, cache reuse and model read-ahead (as root)
.PHONY: bench-gpu-time
bench-gpu-time: require-comfyui all
	@OMP_NUM_THREADS=1 COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent COMFYUME_TEST_COMFYUI='$(abspath $(COMFYUI_DIR))' CGO_ENABLED=0 \
	  $(FIGURES) '^(classroom |--- SKIP)' $(TEST) -vet=off -ldflags=-s -count=1 -parallel 1 -timeout 30m -v \
	  -run '^(TestBenchMac|TestBenchReadAhead|TestRealCacheSurvivesAnotherUsersJob)$$' ./deploy/test/e2e

# make bench-gpu COMFYUI_DIR=DIR [TEMPLATES=DIR] [BENCH_ARGS=--help]: Measure takes an hour and seconds by phase, beside a plain ComfyUI
.PHONY: bench-gpu
bench-gpu: require-comfyui all
	@'$(COMFYUI_DIR)/.venv/bin/python' -B deploy/test/gpubench/bench.py bin/comfyume-agent '$(COMFYUI_DIR)' $(if $(TEMPLATES),--templates='$(TEMPLATES)') $(BENCH_ARGS)

# make bench-first-load: Measure a new machine's time to its first job on a slow volume (as root)
.PHONY: bench-first-load
bench-first-load: all
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent COMFYUME_WHEEL_DIR=$(WHEELS) CGO_ENABLED=0 \
	  $(FIGURES) '^(systemd |--- SKIP)' $(TEST) -vet=off -ldflags=-s -count=1 -timeout 60m -v -run '^TestBenchFirstLoad$$' ./deploy/test/systemd

# Large files between nodes: 2 GB over a test tailnet beside scp (SSHD=path if it is not /usr/sbin/sshd), and processes killed 20 times in 2 GB each.
bench: bench-transfer
# make bench-transfer: Measure a 2 GB transfer beside scp
bench-transfer:
	@$(FIGURES) '^(transfer|killed) ' $(TEST) -count=1 -timeout 40m -run '^(TestBenchTransfer|TestKilled)' -v ./cluster/copies

# make chaos SEEDS=3 JOBS=200            jobs and faults, one line for each seed
# make chaos BUG=all                     plants eight bugs, one after the other; each must be caught
# make chaos SCENARIO=leaderkill MINUTES=10   or shapes, killall, join, silent, serverless, lying
# NET=tailnet: on a test tailnet; PROFILE=site: raft's short times; KEEP=1: keep the logs
SEEDS    ?= 3
SEED     ?= 1
JOBS     ?= 200
MINUTES  ?= 10
NET      ?= loopback
PROFILE  ?= wan
BUG      ?=
SCENARIO ?=
KEEP     ?= 0
# make chaos [SEEDS=3] [JOBS=200] [BUG=all] [SCENARIO=NAME]: Inject faults into a workshop of six processes
chaos: all
	@$(BUILD) -o bin/chaos ./deploy/test/chaos
	@$(if $(BUG),,COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent) bin/chaos -seeds=$(SEEDS) -seed=$(SEED) -jobs=$(JOBS) -minutes=$(MINUTES) -net=$(NET) -profile=$(PROFILE) -bug=$(BUG) -scenario=$(SCENARIO) -keep=$(KEEP)

# The same package that the agent links, in virtual time. The check shares no code with it.
DAYS ?= 1000
WAIT ?= 0
COMPARE ?= 0
COURSES ?= 200
COHORTS ?= 40
# make sim-renting [DAYS=1000] [COURSES=200] [COHORTS=40] [SEED=1] [WAIT=3m] [COMPARE=3]: Simulate class days and courses with rented GPUs, leader changes and API faults
sim-renting:
	@$(FIGURES) '^renting ' $(TEST) -count=1 -timeout 3h -run 'TestSimulatedClassDays|TestSimulatedFullCourses|TestSimulatedDefaults|TestSimulatedFixedChoices|TestCostCase|TestSimulatedMovedCourses|TestSimulatedMarketDays|TestPersistentFault|TestEightHourClass|TestTargetWaitFollows' -v ./agent/operator/internal/capacity -days=$(DAYS) -courses=$(COURSES) -cohorts=$(COHORTS) -seed=$(SEED) -target=$(WAIT) -compare=$(COMPARE)

TRACE ?=
# make sim [TRACE=FILE] [SEED=1]: Simulate the queue's modes in virtual time
sim:
	@mkdir -p bin
	@$(BUILD) -o bin/policysim ./cluster/policy/sim/policysim
	@$(if $(TRACE),$(BUILD) -o bin/policycheck ./cluster/policy/sim/policycheck)
	@$(if $(TRACE),bin/policysim -trace $(TRACE) -seed $(SEED) > $(TRACE).figures && cat $(TRACE).figures && bin/policycheck $(TRACE) $(TRACE).figures,bin/policysim)

# make conformance COMFYUI_URL=URL: Compare the gateway's answers with a running ComfyUI's
conformance: all
	@test -n "$(COMFYUI_URL)" || { echo "name the ComfyUI: make conformance COMFYUI_URL=http://127.0.0.1:8188"; exit 2; }
	@COMFYUME_CONFORMANCE_URL=$(COMFYUI_URL) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(TEST) -count=1 -timeout 20m -run '^(TestConformance|TestClients)' -v ./deploy/test/e2e

# A model travels to three real ComfyUIs on the CPU, which make the right pixels with it. COMFYUI_DIR has main.py and .venv.
# make real-models COMFYUI_DIR=DIR: Download a model and render with it on real ComfyUIs
real-models: all browser-wheels
	@test -n "$(COMFYUI_DIR)" || { echo "name its folder: make real-models COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@COMFYUME_TEST_COMFYUI=$(COMFYUI_DIR) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(FIGURES) '^models ' $(TEST) -count=1 -timeout 20m -p 1 -run 'InARealComfyUI$$' -v ./deploy/test/e2e ./deploy/test/browser

# Rehearsal, packs and an update on real ComfyUIs. COMFYUI_DIR is a Git clone with a .venv that everybody may read.
# make real-software COMFYUI_DIR=DIR: Rehearse, install node packs and update real ComfyUIs
real-software: all
	@test -n "$(COMFYUI_DIR)" || { echo "name its folder: make real-software COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@$(REAL) '^(rehearsal|packs|update) ' $(TEST) -count=1 -timeout 60m -parallel 1 -run '^Test(RehearsalNames|PacksAre|ComfyUIIs)' -v ./deploy/test/e2e

# As root: an invitation's script in a blank Debian, three times. COMFYUI_DIR is a clone with a release tag.
REAL    = OMP_NUM_THREADS=1 COMFYUME_TEST_COMFYUI=$(COMFYUI_DIR) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(FIGURES)
# make from-nothing COMFYUI_DIR=DIR: Turn a blank Debian into a GPU machine (as root)
from-nothing: all $(DEBIAN)
	@test -n "$(COMFYUI_DIR)" || { echo "name its folder: make from-nothing COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@COMFYUME_TEST_DEBIAN=$(DEBIAN) $(REAL) '^from_nothing ' $(TEST) -count=1 -timeout 60m -run '^TestFromNothing$$' -v ./deploy/test/e2e
$(DEBIAN):
	@sh deploy/test/debian.sh $@

## make image: Build the two container images and run a job in each
image: wheels
	@VERSION='$(VERSION)' DEBIAN='$(DEBIAN)' COMFYUI_DIR='$(COMFYUI_DIR)' bash deploy/image.sh

# Work that is carried home opens in another ComfyUI, with its own page: HOME_DIR is its folder (--base-directory).
# make take-home COMFYUI_URL=URL HOME_URL=URL HOME_DIR=DIR: Reproduce exported work in a plain ComfyUI
take-home: all browser-wheels
	@test -n "$(COMFYUI_URL)" -a -n "$(HOME_URL)" -a -n "$(HOME_DIR)" || { echo "name both, and the second one's folder: make take-home COMFYUI_URL=http://127.0.0.1:8188 HOME_URL=http://127.0.0.1:8189 HOME_DIR=/home/me/ComfyUI"; exit 2; }
	@COMFYUME_CONFORMANCE_URL=$(COMFYUI_URL) COMFYUME_HOME_URL=$(HOME_URL) COMFYUME_HOME_DIR=$(HOME_DIR) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(TEST) -count=1 -timeout 30m -v -run '^TestWorkOpensAtHome$$' ./deploy/test/browser | grep -E '^(home|--- FAIL|FAIL| +home_test)'

# Its own page makes prompts of its official templates, which takes ten minutes and is done once. Where the models lie that they
# name (empty files do) most are accepted, and more can be told apart. Nothing runs: use a ComfyUI that nobody works with.
VERDICTS = @COMFYUME_CONFORMANCE_URL=$(COMFYUI_URL) COMFYUME_PROMPTS=$(PROMPTS) CGO_ENABLED=0 $(TEST) -count=1 -timeout 60m -v
# make verdicts COMFYUI_URL=URL: Compare workflow validation with a running ComfyUI's
verdicts: $(PROMPTS)
	$(VERDICTS) -run '^TestConformance$$' ./roles/comfy/validation ./roles/comfy/saved
$(PROMPTS):
	@test -n "$(COMFYUI_URL)" || { echo "name the ComfyUI: make verdicts COMFYUI_URL=http://127.0.0.1:8188"; exit 2; }
	@mkdir -p $@
	$(VERDICTS) -run '^TestTemplatesBecomePrompts$$' ./deploy/test/browser || { rm -r $@; exit 1; }

# A participant attacks for ten minutes, in every way that deploy/guide/limits.md has a bound for; `make test-all` has a short form.
# make attack [MINUTES=10]: Push every per-participant limit of a local agent
attack: all
	@COMFYUME_ATTACK_MINUTES=$(MINUTES) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(TEST) -count=1 -timeout 90m -run '^TestAttack$$' -v ./deploy/test/e2e | grep -E '^(attack|--- FAIL|FAIL)'

## make clean: Delete builds and test files, but keep the workshops of make run
WORKSHOPS := $(foreach name,run real,.cache/$(name) .cache/$(name)-comfyui)
clean:
	@rm -rf bin dist
	@test ! -d .cache || find .cache -mindepth 1 -maxdepth 1 $(addprefix ! -path ,$(WORKSHOPS)) -exec rm -rf {} +
