# make           builds bin/comfyume-agent
# make run       builds it and starts a whole workshop on this machine
# make test      lint and every test (race detector where a C compiler is)
# make test-real COMFYUI_DIR=/opt/ComfyUI [TEMPLATES=DIR]   plays a class in Chromium against a real ComfyUI
# make bench     the figures of the README, one line each
# make bench-queue   our queue beside NATS JetStream, etcd and Redis, about 15 min; QUEUE_ARGS="--rounds 5"
# make bench-transfer  a 2 GB file over a test tailnet beside scp, and killed on its way
# make sim       the queue's modes in virtual time; TRACE=file SEED=n keeps one seed's events and checks its figures
# make lint      formatting, go vet, staticcheck and more; what did not change is not looked at again
# make dist      static binaries for three platforms, with checksums
# make image     builds the two images, with Docker or buildah, and runs a job through them
# make from-nothing COMFYUI_DIR=/opt/ComfyUI   a blank Debian becomes a GPU machine by an invitation's script
# make chaos     breaks a workshop of processes on purpose and judges it from outside; see below
# make attack MINUTES=10   what a participant who means no good can make an agent take, and a minute later
# make conformance COMFYUI_URL=http://127.0.0.1:8188   the same workflows through a real ComfyUI
# make take-home COMFYUI_URL=... HOME_URL=... HOME_DIR=...   work that is carried home gives the same pixels in a plain ComfyUI
# make verdicts COMFYUI_URL=http://127.0.0.1:8188      is refused what that ComfyUI refuses, and nothing else? its templates, whole and damaged
SHELL       := /bin/sh
GO          ?= go
PYTHON      ?= python3
VERSION     := $(shell git describe --always --dirty 2>/dev/null || echo unknown)
LDFLAGS     := -s -w -X main.version=$(VERSION)
# nodynamic: with it AVIF is read (roles/picture/avif.go); a build without it does without that.
BUILD       := CGO_ENABLED=0 $(GO) build -trimpath -tags nodynamic -ldflags '$(LDFLAGS)'
CACHE       := $(CURDIR)/.cache
WHEELS      := $(CURDIR)/bin/wheels
FRONTENDS   := 1.58.1
NODE_DOCS   := 0.5.20
STATE       ?= $(CACHE)/run
RUN_ARGS    ?=

export COMFYUME_WHEEL_DIR := $(WHEELS)

.PHONY: all run test test-real drill bench bench-transfer sim chaos attack lint dist conformance verdicts take-home real-models real-software from-nothing image wheels browser-wheels browser-matrix clean
all: bin/comfyume-agent wheels

bin/comfyume-agent: FORCE
	@mkdir -p bin
	@$(BUILD) -o $@ ./agent/comfyume-agent
FORCE:

# The stock frontend and the node docs come from their packages, by the machine's own pip. The
# agent checks a digest before it serves a byte of one.
wheels:
	@mkdir -p $(WHEELS)
	@for w in $(addprefix comfyui-frontend-package==,$(FRONTENDS)) comfyui-embedded-docs==$(NODE_DOCS) $(AXE); do \
	  ls $(WHEELS)/$$(echo $$w | sed 's/==/-/; s/-\([a-z]\)/_\1/g')-*.whl >/dev/null 2>&1 || \
	  $(PYTHON) -m pip download --quiet --disable-pip-version-check --no-deps --only-binary=:all: --dest $(WHEELS) $$w || \
	  echo "could not fetch $$w with pip; put its wheel into $(WHEELS)" >&2; done
browser-wheels:
	@$(MAKE) --no-print-directory wheels FRONTENDS="1.37.11 1.58.1 1.62.3" AXE=axe-playwright-python==0.1.8

run:
	@echo "building bin/comfyume-agent; the first time this takes some minutes"
	@$(MAKE) --no-print-directory all
	@mkdir -p $(STATE)
	@exec bin/comfyume-agent --dev --state-dir $(STATE) $(RUN_ARGS)

# The S3 server that tests of backups use; its versions and digests stand in deploy/s3test.
bin/versitygw: deploy/s3test/go.mod deploy/s3test/go.sum
	@mkdir -p bin
	@cd deploy/s3test && $(BUILD) -o $(CURDIR)/$@ github.com/versity/versitygw/cmd/versitygw

# make drill [DRILL_GIB=10]   backs a workshop up, wipes it, restores it with the kit, compares
drill: all bin/versitygw
	@DRILL_GIB=$(DRILL_GIB) COMFYUME_BENCH=1 COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent COMFYUME_WHEEL_DIR=$(WHEELS) $(GO) test -count=1 -timeout 90m -run '^TestDrill$$' -v ./deploy/test/e2e | grep -E '^(drill|drill_in_place|--- FAIL|FAIL)'

test: all browser-wheels bin/versitygw
	@sh deploy/check.sh test

# Every test named TestReal..., against the ComfyUI in COMFYUI_DIR (main.py and .venv, readable by everyone).
# TEMPLATES is the workshop's templates folder; without it, the matching official templates are used.
# ONLY=Class runs one test. Screenshots of every step are written to SCREENSHOTS.
TEST_PYTHON := $(CACHE)/test-python
SCREENSHOTS ?= $(CACHE)/screenshots
test-real: require-comfyui all browser-wheels $(TEST_PYTHON)/installed
	@OMP_NUM_THREADS=1 COMFYUME_TEST_COMFYUI='$(abspath $(COMFYUI_DIR))' COMFYUME_TEST_TEMPLATES='$(abspath $(TEMPLATES))' \
	  COMFYUME_TEST_PYTHON=$(TEST_PYTHON)/bin/python COMFYUME_SCREENSHOTS='$(abspath $(SCREENSHOTS))' \
	  COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent sh deploy/check.sh real '^TestReal$(ONLY)'
	@echo "screenshots: $(SCREENSHOTS)"
.PHONY: require-comfyui
require-comfyui:
	@test -f "$(COMFYUI_DIR)/main.py" -a -x "$(COMFYUI_DIR)/.venv/bin/python" || \
	  { echo "COMFYUI_DIR must be a folder with main.py and .venv: make test-real COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@test -z "$(TEMPLATES)" -o -d "$(TEMPLATES)" || { echo "TEMPLATES is not a folder: $(TEMPLATES)"; exit 2; }
$(TEST_PYTHON)/installed: deploy/test/requirements.txt
	@$(PYTHON) -m venv $(TEST_PYTHON)
	@$(TEST_PYTHON)/bin/pip install --quiet --disable-pip-version-check --requirement $<
	@touch $@

# A participant's day and all that we ask of the page, with each of the frontends; `make test` has it with one, and short visits in the others.
browser-matrix: all browser-wheels
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(GO) test -trimpath -count=1 -timeout 30m -v -run '^Test(Matrix|App|WhoWaits|Handout)' ./deploy/test/browser

# With SHORT=short each measurement only shows that it works.
SHORT   ?=
FIGURES := COMFYUME_BENCH=$(or $(SHORT),1) sh deploy/check.sh figures
bench: all
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(FIGURES) '^[a-z0-9_]+ [a-z_0-9]+=' $(GO) test -count=1 -timeout 20m -run '^TestBench' -v ./deploy/test/e2e
	@$(FIGURES) '^Benchmark' $(GO) test -run '^$$' -bench . -benchtime $(if $(SHORT),1x,1s) ./cluster/... ./roles/...

# The page of takes with 2,000 of them, in the browser.
bench: bench-takes
bench-takes: all browser-wheels
	@COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(FIGURES) '^takes ' $(GO) test -count=1 -timeout 10m -run '^TestBenchTakes$$' -v ./deploy/test/browser

# Large files between nodes: 2 GB over a test tailnet beside scp (SSHD=path if it is not /usr/sbin/sshd), and processes killed 20 times in 2 GB each.
bench: bench-transfer
bench-transfer:
	@$(FIGURES) '^(transfer|killed) ' $(GO) test -count=1 -timeout 40m -run '^(TestBenchTransfer|TestKilled)' -v ./cluster/copies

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
chaos: all
	@$(BUILD) -o bin/chaos ./deploy/test/chaos
	@$(if $(BUG),,COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent) bin/chaos -seeds=$(SEEDS) -seed=$(SEED) -jobs=$(JOBS) -minutes=$(MINUTES) -net=$(NET) -profile=$(PROFILE) -bug=$(BUG) -scenario=$(SCENARIO) -keep=$(KEEP)

bench: bench-queue
bench-queue:
	@mkdir -p bin $(CACHE)
	@$(BUILD) -o bin/benchnode ./deploy/bench/benchnode
	@cd deploy/bench/queuebench && $(BUILD) -o $(CURDIR)/bin/queuebench .
	@$(FIGURES) '^(env|bench|kill|hogs|ratio) ' bin/queuebench --ours $(CURDIR)/bin/benchnode --dir $(CACHE) $(if $(SHORT),--quick) $(QUEUE_ARGS)

# The same package that the agent links, in virtual time. The check shares no code with it.
TRACE ?=
sim:
	@mkdir -p bin
	@$(BUILD) -o bin/policysim ./cluster/policy/sim/policysim
	@$(if $(TRACE),$(BUILD) -o bin/policycheck ./cluster/policy/sim/policycheck)
	@$(if $(TRACE),bin/policysim -trace $(TRACE) -seed $(SEED) > $(TRACE).figures && cat $(TRACE).figures && bin/policycheck $(TRACE) $(TRACE).figures,bin/policysim)

conformance: all
	@test -n "$(COMFYUI_URL)" || { echo "name the ComfyUI: make conformance COMFYUI_URL=http://127.0.0.1:8188"; exit 2; }
	@COMFYUME_CONFORMANCE_URL=$(COMFYUI_URL) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(GO) test -count=1 -timeout 20m -run '^(TestConformance|TestClients)' -v ./deploy/test/e2e

# A model travels to three real ComfyUIs on the CPU, which make the right pixels with it. COMFYUI_DIR has main.py and .venv.
real-models: all browser-wheels
	@test -n "$(COMFYUI_DIR)" || { echo "name its folder: make real-models COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@COMFYUME_TEST_COMFYUI=$(COMFYUI_DIR) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(FIGURES) '^models ' $(GO) test -trimpath -count=1 -timeout 20m -p 1 -run 'InARealComfyUI$$' -v ./deploy/test/e2e ./deploy/test/browser

# Rehearsal, packs and an update on real ComfyUIs. COMFYUI_DIR is a Git clone with a .venv that everybody may read.
real-software: all
	@test -n "$(COMFYUI_DIR)" || { echo "name its folder: make real-software COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@$(REAL) '^(rehearsal|packs|update) ' $(GO) test -trimpath -count=1 -timeout 60m -parallel 1 -run '^Test(RehearsalNames|PacksAre|ComfyUIIs)' -v ./deploy/test/e2e

# As root: an invitation's script in a blank Debian, three times. COMFYUI_DIR is a clone with the tag v0.29.0.
DEBIAN ?= $(CACHE)/debian
REAL    = OMP_NUM_THREADS=1 COMFYUME_TEST_COMFYUI=$(COMFYUI_DIR) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(FIGURES)
from-nothing: all $(DEBIAN)
	@test -n "$(COMFYUI_DIR)" || { echo "name its folder: make from-nothing COMFYUI_DIR=/opt/ComfyUI"; exit 2; }
	@COMFYUME_TEST_DEBIAN=$(DEBIAN) $(REAL) '^from_nothing ' $(GO) test -trimpath -count=1 -timeout 60m -run '^TestFromNothing$$' -v ./deploy/test/e2e
$(DEBIAN):
	@mkdir -p $(CACHE) && debootstrap --variant=minbase --include=ca-certificates bookworm $@.new >/dev/null && mv $@.new $@

image: wheels
	@VERSION='$(VERSION)' DEBIAN='$(DEBIAN)' COMFYUI_DIR='$(COMFYUI_DIR)' bash deploy/image.sh

# Work that is carried home opens in another ComfyUI, with its own page: HOME_DIR is its folder (--base-directory).
take-home: all browser-wheels
	@test -n "$(COMFYUI_URL)" -a -n "$(HOME_URL)" -a -n "$(HOME_DIR)" || { echo "name both, and the second one's folder: make take-home COMFYUI_URL=http://127.0.0.1:8188 HOME_URL=http://127.0.0.1:8189 HOME_DIR=/home/me/ComfyUI"; exit 2; }
	@COMFYUME_CONFORMANCE_URL=$(COMFYUI_URL) COMFYUME_HOME_URL=$(HOME_URL) COMFYUME_HOME_DIR=$(HOME_DIR) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent CGO_ENABLED=0 $(GO) test -trimpath -count=1 -timeout 30m -v -run '^TestWorkOpensAtHome$$' ./deploy/test/browser | grep -E '^(home|--- FAIL|FAIL| +home_test)'

# Its own page makes prompts of its official templates, which takes ten minutes and is done once. Where the models lie that they
# name (empty files do) most are accepted, and more can be told apart. Nothing runs: use a ComfyUI that nobody works with.
PROMPTS ?= $(CACHE)/prompts
VERDICTS = @COMFYUME_CONFORMANCE_URL=$(COMFYUI_URL) COMFYUME_PROMPTS=$(PROMPTS) CGO_ENABLED=0 $(GO) test -trimpath -count=1 -timeout 60m -v
verdicts: $(PROMPTS)
	$(VERDICTS) -run '^TestConformance$$' ./roles/comfy/validation ./roles/comfy/saved
$(PROMPTS):
	@test -n "$(COMFYUI_URL)" || { echo "name the ComfyUI: make verdicts COMFYUI_URL=http://127.0.0.1:8188"; exit 2; }
	@mkdir -p $@
	$(VERDICTS) -run '^TestTemplatesBecomePrompts$$' ./deploy/test/browser || { rm -r $@; exit 1; }

# A participant attacks for ten minutes, in every way that deploy/guide/limits.md has a bound for; `make test` has a short form.
attack: all
	@COMFYUME_ATTACK_MINUTES=$(MINUTES) COMFYUME_AGENT_BIN=$(CURDIR)/bin/comfyume-agent $(GO) test -count=1 -timeout 90m -run '^TestAttack$$' -v ./deploy/test/e2e | grep -E '^(attack|--- FAIL|FAIL)'

lint:
	@sh deploy/check.sh lint

# ESLint, tsc, ruff and mypy, for the files that deploy/lint/exempt.txt does not list. Needs Node.js and npm.
.PHONY: lint-scripts
lint-scripts:
	@PYTHON='$(PYTHON)' sh deploy/check.sh lint-scripts

dist:
	@VERSION='$(VERSION)' sh deploy/check.sh dist

clean:
	@rm -rf bin dist .cache
