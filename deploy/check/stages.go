package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// A stage is one line of the results. deploy/guide/testing.md describes each one.
type stage struct {
	name string
	run  func(*job) error
	// serial stages run in the order given, and never beside another serial stage.
	serial bool
}

func allStages() []stage {
	return []stage{
		{name: "core", run: func(j *job) error { return core(j, coreSuite()) }, serial: true},
		{name: "rest", run: func(j *job) error { return rest(j, coreSuite()) }, serial: true},
		{name: "smoke", run: smoke, serial: true},
		{name: "changed", run: changed, serial: true},
		{name: "stories", run: stories, serial: true},
		{name: "e2e", run: e2e, serial: true},
		{name: "browser", run: browser, serial: true},
		{name: "slow-browser", run: slowBrowser, serial: true},
		{name: "real", run: realComfyUI, serial: true},
		{name: "upgrades", run: upgrades, serial: true},
		{name: "race", run: race, serial: true},
		{name: "systemd", run: systemd},
		{name: "s3", run: s3},
		{name: "http2", run: http2},
		{name: "untagged", run: untagged},
		{name: "new-ffmpeg", run: newFFmpeg},
		{name: "fuzz", run: fuzz},
		{name: "chaos", run: chaos},
		{name: "compat", run: compat},
		{name: "arm64", run: arm64},
		{name: "lint", run: lint},
		{name: "lint-scripts", run: lintScripts},
		{name: "dist", run: dist},
	}
}

func selectStages(names []string) ([]stage, error) {
	all := allStages()
	var selected []stage
	for _, name := range names {
		i := slices.IndexFunc(all, func(s stage) bool { return s.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown stage %q; deploy/guide/testing.md lists the stages", name)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

// lessGC saves CPU time. Stages that measure an agent's memory must not use it.
func lessGC(j *job) *job { return j.with("GOGC=400", "GOMEMLIMIT=1GiB") }

const (
	// shortBench makes a benchmark only show that it works.
	shortBench = "COMFYUME_BENCH=short"
	// needBrowser makes a missing browser a failure instead of a skip.
	needBrowser = "CI=true"
	// quick skips the tests that the s3 and http2 stages run.
	quick = "COMFYUME_TEST_SLOW="
)

// unitTests runs untagged tests.
func unitTests(j *job, packages []string, flags ...string) error {
	return lessGC(j).with(shortBench, "COMFYUME_STORM=10000").goTest(append([]string{"-short", "-p", testsPerStage(), "-timeout", "30m"}, flags...), packages...)
}

// changed runs the unit tests of the packages that differ from the commit BASE.
func changed(j *job) error {
	files, err := changedFiles(cmp.Or(os.Getenv("BASE"), "HEAD~1"))
	if err != nil {
		return err
	}
	all, err := unitPackages()
	if err != nil {
		return err
	}
	return unitTests(j.with(quick), packagesContaining(files, all))
}

func http2(j *job) error {
	return unitTests(j, []string{"./roles/gateway"}, "-run", "^(TestOverHTTP2|TestIsolationOnTheSpareAddress)$")
}

// untagged checks that a build without the tag nodynamic, such as a plain `go install`, says what it lacks.
func untagged(j *job) error {
	if err := unitTests(j, []string{"./roles/picture", "./agent/doctor"}, "-tags=", "-run", "^TestMissingBuildTagIsNamed$"); err != nil {
		return err
	}
	return j.report.requireTestsRan()
}

// smoke builds the agent first, so that the core stage needn't wait for it.
func smoke(j *job) error {
	if err := j.command("make", "--no-print-directory", "bin/comfyume-agent"); err != nil {
		return err
	}
	if err := j.goTest([]string{"-count=1"}, "./deploy/test/smoke"); err != nil {
		return err
	}
	return j.report.requireTestsRan()
}

func e2e(j *job) error {
	return j.with(shortBench).taggedTests("e2e", "", "-short", "-p", "1", "-parallel", testsPerStage(), "-timeout", "40m")
}

func browserTests(j *job, tests []taggedTest) error {
	return lessGC(j).with(shortBench, needBrowser).namedTests("browser", tests, "-short", "-parallel", testsPerStage(), "-timeout", "50m")
}

func matchingBrowserTests(j *job, filter string) error {
	tests, err := findTagged(".", "browser", filter)
	if err != nil {
		return err
	}
	return browserTests(j, tests)
}

func stories(j *job) error { return matchingBrowserTests(j, "Story$") }

func compat(j *job) error {
	return lessGC(j).taggedTests("compat", "", "-parallel", testsPerStage(), "-timeout", "40m")
}

// upgrades is the full form of the compat stage's upgrade tests: ten kills for each release.
func upgrades(j *job) error {
	return j.with("COMFYUME_UPGRADE_KILLS=10").taggedTests("compat", "TestUpgrade", "-parallel", testsPerStage(), "-timeout", "90m")
}

// systemdPrefix begins the names of the systemd tests that need no ComfyUI.
const systemdPrefix = "TestSystemd"

func systemd(j *job) error {
	if err := j.taggedTests("real", "^"+systemdPrefix, "-parallel", "1", "-timeout", "2h"); err != nil {
		return err
	}
	return j.report.requireTestsRan()
}

// realComfyUI runs the tests that need a real ComfyUI one at a time, or the tests whose names match ONLY.
func realComfyUI(j *job) error {
	tested, err := testedComfyUI(".")
	if err != nil {
		return err
	}
	j.report.closing = describeComfyUI(os.Getenv("COMFYUME_TEST_COMFYUI"), tested) + "\n"
	only := os.Getenv("ONLY")
	tests, err := findTagged(".", "real", only)
	if err != nil {
		return err
	}
	if only == "" {
		tests = slices.DeleteFunc(tests, func(test taggedTest) bool { return strings.HasPrefix(test.name, systemdPrefix) })
	}
	if err := j.with(needBrowser).namedTests("real", tests, "-p", "1", "-parallel", "1", "-timeout", "3h"); err != nil {
		return err
	}
	return j.report.requireTestsRan()
}

func race(j *job) error {
	if _, err := exec.LookPath("cc"); err != nil {
		return errors.New("the race detector needs a C compiler")
	}
	packages, err := concurrentPackages()
	if err != nil {
		return err
	}
	// Compressing the frontend is too slow under the detector.
	packages = slices.DeleteFunc(packages, func(name string) bool { return name == module+"roles/gateway/frontend" })
	// With two processors, the detector can crash when timers fire together in virtual time
	// (https://go.dev/issue/78156).
	flags := []string{"-race", "-cpu", "1", "-p", testsPerStage(), "-timeout", "30m"}
	// Cryptographic arithmetic shares nothing, and instrumenting it would double the time.
	for _, name := range []string{"golang.org/x/crypto/blowfish", "crypto/internal/fips140/bigmod", "crypto/internal/fips140/edwards25519/...", "crypto/internal/fips140/nistec/..."} {
		flags = append(flags, "-gcflags="+name+"=-race=false")
	}
	// By default, every process sleeps for a second before it exits, and the shadow memory of each
	// allocation over 64 KB is cleared by mapping it again, which costs a page fault for every page.
	options := fmt.Sprint("GORACE=atexit_sleep_ms=0 clear_shadow_mmap_threshold=", 256<<20)
	return lessGC(j).with("CGO_ENABLED=1", options).goTest(flags, packages...)
}

// fuzz mutates the seeds without coverage guidance, because the instrumented binaries of
// `go test -fuzz` take minutes to build. A failing input is written to the package's testdata.
func fuzz(j *job) error {
	binary := filepath.Join(j.cache, "fuzz.test")
	for _, p := range []struct{ dir, targets string }{
		{"roles/picture", "FuzzCheck"},
		{"roles/internal/mediafile", "FuzzDescribe FuzzParts"},
		{"roles/gateway", "FuzzUpload"},
		{"roles/comfy/events", "FuzzParseFrame"},
		{"cluster/peer", "FuzzFrames FuzzGate FuzzLink FuzzVerbs"},
	} {
		if err := j.command(goTestCommand("-c", "-o", binary, "./"+p.dir)...); err != nil {
			return err
		}
		for target := range strings.FieldsSeq(p.targets) {
			err := j.in(p.dir).command(binary, "-test.run", "^$", "-test.fuzz", "^"+target+"$", "-test.fuzztime", cmp.Or(os.Getenv("FUZZ"), "5000")+"x",
				"-test.fuzzminimizetime", "1s", "-test.fuzzcachedir", filepath.Join(j.cache, "fuzz"), "-test.timeout", "5m")
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// chaos is the short form of `make chaos`: one seed, and one of the planted bugs.
func chaos(j *job) error {
	j = lessGC(j)
	if err := j.command("go", "build", "-ldflags", "-s -w", "-o", "bin/chaos", "./deploy/test/chaos"); err != nil {
		return err
	}
	if err := j.command("timeout", "600", "bin/chaos", "-seeds=1", "-jobs=80"); err != nil {
		return err
	}
	return j.command("timeout", "600", "bin/chaos", "-bug=lost-dedupe")
}

// arm64 checks that the Linux binaries are static, and renders one image with the ARM one under qemu.
func arm64(j *job) error {
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		return fmt.Errorf("%w: arm64, which emulates the server's processor on x86 Linux", errNotRun)
	}
	qemu, err := exec.LookPath("qemu-aarch64-static")
	if err != nil {
		qemu, err = exec.LookPath("qemu-aarch64")
	}
	if err != nil {
		return errors.New("qemu-user is not installed: apt-get install qemu-user-static")
	}
	binary := filepath.Join(j.cache, "comfyume-agent-linux-arm64")
	if err := lessGC(j).with("GOOS=linux", "GOARCH=arm64").command("go", "build", "-ldflags", "-s -w", "-o", binary, "./agent/comfyume-agent"); err != nil {
		return err
	}
	for _, path := range []string{binary, os.Getenv("COMFYUME_AGENT_BIN")} {
		kind, err := output("file", path)
		if err != nil {
			return err
		}
		if !strings.Contains(kind, "statically linked") {
			return fmt.Errorf("not statically linked: %s", kind)
		}
	}
	if err := j.command(qemu, binary, "version"); err != nil {
		return err
	}
	return j.with("COMFYUME_EMULATOR="+qemu, "COMFYUME_EMULATED_BIN="+binary).taggedTests("emulated", "", "-timeout", "10m")
}

// lint runs gofumpt and the analyzers of deploy/lint. The commit is not compiled into the linter,
// so Go's cache skips the packages that have not changed.
func lint(j *job) error {
	tools := filepath.Join(j.cache, "lint") + "/"
	if err := lessGC(j).in("deploy/lint").command("go", "build", "-buildvcs=false", "-o", tools, ".", "mvdan.cc/gofumpt"); err != nil {
		return err
	}
	unformatted, err := output(tools+"gofumpt", append([]string{"-l"}, sourceFolders()...)...)
	if err != nil {
		return err
	}
	if unformatted != "" {
		return fmt.Errorf("gofumpt -w would change:\n%s", unformatted)
	}
	return lessGC(j).command("go", "vet", "-tags", "nodynamic,e2e,browser,compat,emulated,real", "-vettool="+tools+"lint", "./...")
}

func lintScripts(j *job) error { return j.command("sh", "deploy/lint/scripts.sh") }

const (
	agentSource   = "./agent/comfyume-agent"
	connectSource = agentSource + "/local/comfyume-connect"
)

// dist runs two builds at a time, because linking uses little more than one core.
func dist(j *job) error {
	if err := errors.Join(os.RemoveAll("dist"), os.Mkdir("dist", 0o755)); err != nil {
		return err
	}
	build := func(system, architecture, name, ldflags, source string) error {
		path := "dist/" + name
		if err := lessGC(j).with("GOOS="+system, "GOARCH="+architecture).command("go", "build", "-ldflags", ldflags, "-o", path, source); err != nil {
			return err
		}
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		j.report.addText(fmt.Sprintf("dist %s bytes=%d\n", path, info.Size()))
		return nil
	}
	agent := func(system, architecture string) error {
		ldflags := "-s -w -X main.build=" + os.Getenv("VERSION")
		return build(system, architecture, "comfyume-agent-"+system+"-"+architecture, ldflags, agentSource)
	}
	connect := func() error {
		return build("windows", "amd64", "comfyume-connect-windows-amd64.exe", "-s -w", connectSource)
	}
	err := together(
		func() error { return errors.Join(agent("linux", "amd64"), agent("linux", "arm64")) },
		func() error { return errors.Join(agent("darwin", "arm64"), connect()) },
	)
	if err != nil {
		return err
	}
	notices, err := thirdPartyNotices(".")
	if err != nil {
		return err
	}
	if err := os.WriteFile("dist/third-party-notices.txt", []byte(notices), 0o644); err != nil { //nolint:gosec // It is published.
		return err
	}
	script, err := releaseScript(".", os.Getenv("GITHUB_REPOSITORY"))
	if err != nil {
		return err
	}
	if err := os.WriteFile("dist/install.sh", []byte(script), 0o755); err != nil { //nolint:gosec // It is published.
		return err
	}
	return j.in("dist").command("sh", "-c", "sha256sum comfyume-* install.sh *.txt >sha256sums && sha256sum -c sha256sums")
}

// releaseScript returns install.sh, set to download from the GitHub repository that publishes it, if any.
func releaseScript(root, repository string) (string, error) {
	script, err := os.ReadFile(root + "/deploy/install.sh")
	if err != nil || repository == "" {
		return string(script), err
	}
	return strings.Replace(string(script), "published_at=''", "published_at='https://github.com/"+repository+"/releases/latest/download'", 1), nil
}
