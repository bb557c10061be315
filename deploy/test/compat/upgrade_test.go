//go:build compat

package compat

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// server is a release that is installed as a service and holds a class's work.
type server struct {
	*workshop
	service *service
	oldUnit string
	rounds  []string       // of addWork
	stored  map[string]any // as last observed
	notes   []string       // files whose saving was acknowledged
}

func newServer(t *testing.T, r *release) *server {
	s := &server{workshop: newWorkshop(t, r, "")}
	s.binary = filepath.Join(s.dir, "bin", "comfyume-agent")
	s.agent = &e2e.Agent{URL: "http://" + e2e.FreeAddr(t), StateDir: filepath.Join(s.dir, "state")}
	secrets := []string{"ADMIN_PASSWORD=secret-admin", "USER_CREDENTIALS_USER001=user001:" + s.agent.Client("user001").Pass}
	s.write("etc/comfyume/environment", strings.Join(secrets, "\n"))
	s.service = newService(t, s.dir, append(privateEnvironment(s.dir), secrets...))
	must(t, os.Mkdir(filepath.Dir(s.binary), 0o700))
	s.shell("cp", need(t, r.binary), s.binary)
	s.oldUnit = s.shell(s.binary, s.words(fmt.Sprintf(`unit --os-user=%d --memory-max=1234MiB --state-dir={dir}/state --roles=queue,gateway,gpu --comfyui-url=sketch
		--form --network=loopback --loopback-dir=%s --gateway-listen=%s --site-listen=%s %s %s`,
		os.Geteuid(), e2e.Hall(t), strings.TrimPrefix(s.agent.URL, "http://"), e2e.FreeAddr(t), commonFlags, s.backupFlags()))...)
	s.write("etc/systemd/system/comfyume.service", s.oldUnit)
	s.mustBoot()
	s.setUpClass()
	s.addWork("first")
	s.run("raft snapshot save first.snapshot")
	s.addLogTail("second")
	s.rounds, s.stored = []string{"first", "second"}, s.observe()
	return s
}

// shell runs a program that must succeed.
func (s *server) shell(program string, args ...string) string {
	s.t.Helper()
	got := execute(s.t, program, s.dir, nil, args...)
	if got.code != 0 {
		s.t.Fatalf("%s %s: %s", program, args, got.stderr)
	}
	return got.stdout
}

// boot starts the service. It returns "" once that is ready, or its output if it exits.
func (s *server) boot() (refusal string) {
	s.t.Helper()
	must(s.t, s.service.start())
	agent := s.service.current()
	s.until("the service is ready or has exited", func() bool {
		status, _, _, _ := (&e2e.Client{Base: s.agent.URL}).Do("GET", "/healthz", nil)
		return status == http.StatusOK || !agent.running()
	})
	if !agent.running() {
		return cmp.Or(agent.output.String(), "no output")
	}
	s.connect()
	return ""
}

func (s *server) mustBoot() {
	s.t.Helper()
	if refusal := s.boot(); refusal != "" {
		s.t.Fatalf("the service does not start: %s", refusal)
	}
}

// upgrade starts today's upgrade command.
func (s *server) upgrade(args ...string) *process {
	s.t.Helper()
	cmd := exec.Command(e2e.Binary(s.t), append([]string{"upgrade", "--root=" + s.dir}, args...)...)
	cmd.Env = s.service.environment()
	p, err := launch(cmd, &s.service.log)
	must(s.t, err)
	s.t.Cleanup(func() { p.end(syscall.SIGKILL) })
	return p
}

// expectExit waits for the upgrade command, and checks its exit code and output.
func (s *server) expectExit(p *process, code int, pattern string) {
	s.t.Helper()
	s.until("the upgrade command has exited", func() bool { return !p.running() })
	if got := p.cmd.ProcessState.ExitCode(); got != code || !regexp.MustCompile(pattern).MatchString(p.output.String()) {
		s.t.Fatalf("upgrade exited with %d, want %d and %q:\n%s", got, code, pattern, &p.output)
	}
}

// await waits for a text in the machine's log, unless the upgrade command fails first.
func (s *server) await(p *process, seen <-chan struct{}) {
	s.t.Helper()
	for exited, timeout := p.exited, time.After(patience); ; {
		select {
		case <-seen:
			return
		case <-exited:
			s.expectExit(p, 0, "")
			exited = nil
		case <-timeout:
			s.t.Fatal("the awaited line was never logged")
		}
	}
}

// keepSaving saves files as a participant until stop is called. saved counts the acknowledged ones.
func (s *server) keepSaving() (saved *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	client := &e2e.Client{Base: s.agent.URL + "/kim", Token: s.vars["token"]}
	saved = new(atomic.Int64)
	var saving sync.WaitGroup
	saving.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			name := fmt.Sprintf("%x.json", rand.Uint64())
			if status, _, _, err := client.Do("POST", "/userdata/notes%2F"+name, strconv.Quote(name)); err == nil && status == http.StatusOK {
				s.notes = append(s.notes, name)
				saved.Add(1)
			}
		}
	})
	return saved, func() {
		cancel()
		saving.Wait()
	}
}

// expectEverything checks that the running agent has all the work that was ever acknowledged.
func (s *server) expectEverything() {
	s.t.Helper()
	s.connect()
	s.expect(s.stored)
	for _, name := range s.notes {
		if got := s.send("token:token", "GET /userdata/notes%2F"+name, ""); string(got.body) != strconv.Quote(name) {
			s.t.Fatalf("an acknowledged file is lost: %s returned %d", name, got.status)
		}
	}
}

// finishUpgrade runs the command to its end, and checks the result.
func (s *server) finishUpgrade() {
	s.t.Helper()
	s.expectExit(s.upgrade("--settle=0s"), 0, "Upgraded from "+s.release.name+".*loses any work|already installed")
	s.expectEverything()
	s.until("the data format has risen", func() bool { return s.dataFormat() == state.Level })
	s.finishWaitingJobs(s.rounds...)
	if files, err := os.ReadDir(filepath.Dir(s.binary)); err != nil || slices.ContainsFunc(files, func(f os.DirEntry) bool { return strings.Contains(f.Name(), "comfyume-agent.") }) {
		s.t.Errorf("copies of the binary were left behind: %v, %v", files, err)
	}
	unit, err := os.ReadFile(s.service.unit)
	stale := string(unit) == s.oldUnit && s.release.format < 12 // later releases write today's unit
	if err != nil || stale || !strings.Contains(string(unit), "\nMemoryMax=1234M\n") || !strings.Contains(string(unit), "--backup-to=dir:") {
		s.t.Errorf("the unit was not regenerated with its settings (%v):\n%s", err, unit)
	}
}

// killsPerRelease is 1 in the compat stage, and 10 in `make test-upgrades`.
func killsPerRelease(t *testing.T) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("COMFYUME_UPGRADE_KILLS"), "1"))
	must(t, err)
	return n
}

// killMoment is a random time after a line in the machine's log. Anchoring the moments covers
// every phase, although the most dangerous ones last only milliseconds.
func killMoment(r *release, seed int) (after string, delay time.Duration) {
	const ms = time.Millisecond
	converting := "converting the replicated log"
	if r.name != "a23c8c2" {
		converting = "Checking that it stays healthy"
	}
	lastPhase := "all servers support a newer data format"
	if r.format == state.Level { // Its data format doesn't rise.
		lastPhase = "Checking that it stays healthy"
	}
	moments := []struct {
		after  string
		within time.Duration
	}{
		{converting, 20 * ms},
		{"Checking the disk space", 500 * ms},
		{"Stopping the service", 200 * ms},
		{"Saving a snapshot", 500 * ms},
		{"systemctl daemon-reload", 5 * ms},
		{"systemctl reset-failed", 300 * ms},
		{converting, 5 * ms},
		{converting, 50 * ms},
		{"Checking that it stays healthy", 1500 * ms},
		{lastPhase, 10 * ms},
	}
	m := moments[seed%len(moments)]
	random := rand.New(rand.NewPCG(uint64(seed), uint64(r.name[0])))
	return m.after, time.Duration(random.Int64N(int64(m.within)))
}

// TestUpgradeKilled kills the upgrade command and the agent together while a participant is saving
// files. The service must start as it was left. The old binary is then put back, and must either
// have everything or refuse the folder. A second upgrade must lose nothing.
func TestUpgradeKilled(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *release) {
		need(t, r.binary) // A skipped release must print no figures.
		var started, refused, files atomic.Int64
		t.Cleanup(func() {
			if !t.Failed() {
				fmt.Printf("compat upgrade from=%s kills=%d old_started=%d old_refused=%d saved_meanwhile=%d lost=0\n", r.name, killsPerRelease(t), started.Load(), refused.Load(), files.Load())
			}
		})
		for seed := range killsPerRelease(t) {
			t.Run(strconv.Itoa(seed), func(t *testing.T) {
				s := newServer(t, r)
				var script string
				if s.has("class handout") {
					script = text(s.run("node invite --gpu --no-models"), "script")
				}
				after, delay := killMoment(r, seed)
				seen := s.service.log.await(after)
				_, stopSaving := s.keepSaving()
				command := s.upgrade("--settle=1s")
				s.await(command, seen)
				<-time.After(delay)
				s.service.powerCut(command)
				stopSaving()

				s.copyState("as-killed")
				s.mustBoot()
				s.expectEverything()
				s.service.current().end(syscall.SIGKILL)
				must(t, errors.Join(os.RemoveAll(s.agent.StateDir), os.Rename(filepath.Join(s.dir, "as-killed"), s.agent.StateDir)))

				opened := s.putOldBinaryBack()
				t.Logf("killed %s after %q; the old binary started: %v", delay, after, opened)
				if opened {
					started.Add(1)
					s.expectEverything()
					s.addWork("third")
					s.rounds, s.stored = append(s.rounds, "third"), s.observe()
				} else {
					refused.Add(1)
				}

				s.finishUpgrade()
				files.Add(int64(len(s.notes)))
				if script != "" {
					s.expectDownload(script)
				}
				if r.format == state.Level {
					if !s.putOldBinaryBack() {
						t.Error("the old binary refused its own data format")
					}
					return
				}
				s.expectDowngradeRefused()
				if s.putOldBinaryBack() {
					t.Error("the old binary started after the data format had risen")
				}
			})
		}
	})
}

// expectDowngradeRefused gives the release's binary to the upgrade command after the data format has
// risen. A release that has this command takes over, and must refuse the data itself.
func (s *server) expectDowngradeRefused() {
	s.t.Helper()
	running := s.service.current()
	s.expectExit(s.upgrade(need(s.t, s.release.binary)), 1, "is an older release|left as it is: .*newer")
	if !running.running() {
		s.t.Fatal("a refused downgrade stopped the service")
	}
}

// putOldBinaryBack reinstalls the release by hand. It must either start or refuse the folder clearly.
func (s *server) putOldBinaryBack() (started bool) {
	s.t.Helper()
	s.service.current().end(syscall.SIGKILL)
	must(s.t, os.Remove(s.binary))
	s.shell("cp", need(s.t, s.release.binary), s.binary)
	s.write("etc/systemd/system/comfyume.service", s.oldUnit)
	refusal := s.boot()
	if refusal != "" && !strings.Contains(refusal, "the version that ran here before, or a newer one") {
		s.t.Fatalf("the old binary neither started nor refused clearly:\n%s", refusal)
	}
	return refusal == ""
}

// expectDownload checks that the gateway still serves the binary that a setup script pins.
func (s *server) expectDownload(script string) {
	s.t.Helper()
	pinned := regexp.MustCompile(`sum=([0-9a-f]{64})`).FindStringSubmatch(script)
	if pinned == nil {
		return // on macOS, the gateway has no Linux binary to offer
	}
	got := s.send("anonymous", "GET /workshop/agent/"+pinned[1], "")
	if sum := fmt.Sprintf("%x", sha256.Sum256(got.body)); sum != pinned[1] {
		s.t.Errorf("the saved setup script's download returned %d with another digest", got.status)
	}
}

// TestUpgradeRolledBack crashes the new build after it has acknowledged work and taken a snapshot.
func TestUpgradeRolledBack(t *testing.T) {
	t.Parallel()
	for i, r := range releases {
		if i >= killsPerRelease(t) && i < len(releases)-1 {
			continue // The oldest is the hardest, and the newest is the usual one.
		}
		t.Run(r.name, func(t *testing.T) {
			s := newServer(t, r)
			old, format := s.service.current(), s.dataFormat()
			const dropIn = "etc/systemd/system/comfyume.service.d/accounts.conf"
			s.write(dropIn, "[Service]\nEnvironment=COMFYUME_HTPASSWD=/missing\n")
			s.expectExit(s.upgrade(), 1, "left as it is: cannot read the htpasswd file")
			if i == 0 {
				s.expectExit(s.upgrade(need(t, r.binary)), 1, "is an older release")
			}
			if !old.running() {
				t.Fatal("a refused upgrade stopped the service")
			}
			must(t, os.Remove(filepath.Join(s.dir, dropIn)))

			seen := s.service.log.await("Checking that it stays healthy")
			command := s.upgrade("--settle=1h")
			s.await(command, seen)
			s.connect()
			s.run("raft snapshot save trial.snapshot")
			s.addClassWork("third")
			if s.hasSeveralFilms() {
				s.addFilmWork("third")
			} else if s.hasFilm() { // The release couldn't read the edit after a rollback.
				if got := s.send("kim", "POST /workshop/film", `{"title":"Trial"}`).status; got != http.StatusServiceUnavailable {
					t.Errorf("editing a film during the trial returned %d, want 503", got)
				}
			}
			s.rounds, s.stored = append(s.rounds, "third"), s.observe()
			// The new build's JSON has fields that the release lacks, so only compare the downloads.
			maps.DeleteFunc(s.stored, func(label string, _ any) bool {
				return !strings.Contains(label, " /userdata/") && !strings.Contains(label, " /view?")
			})
			saved, stopSaving := s.keepSaving()
			s.until("the new build has saved files", func() bool { return saved.Load() > 10 })
			if got := s.dataFormat(); got != format {
				t.Errorf("the data format rose from %d to %d during the trial", format, got)
			}
			if got := fmt.Sprint(s.call("site", "GET /api/status", "")); strings.Contains(got, "has a newer version") {
				t.Error("status asks for other machines to be upgraded during the trial")
			}
			s.service.current().end(syscall.SIGKILL)
			s.expectExit(command, 1, r.name+" is running again")
			stopSaving()

			unit, err := os.ReadFile(s.service.unit)
			if version := text(s.run("version"), "version"); err != nil || version != r.name || string(unit) != s.oldUnit {
				t.Errorf("after the rollback, %s is installed with this unit (%v):\n%s", version, err, unit)
			}
			s.expectEverything()
			if s.hasSeveralFilms() && text(s.call("kim", "GET /workshop/film?film={film}", ""), "title") != "Exercise third" {
				t.Error("the film that was made during the trial is missing")
			}
			s.finishWaitingJobs(s.rounds...)
		})
	}
}

// TestFolderWithTwoLogs follows a manual upgrade that went wrong: 43d700e converts the folder and
// exits, and a23c8c2 then runs on it without the work since its last snapshot.
func TestFolderWithTwoLogs(t *testing.T) {
	t.Parallel()
	first, second := need(t, releases[0].binary), need(t, releases[1].binary)
	w := newWorkshop(t, releases[0], first)
	w.start("state", "")
	w.addUser("kim")
	save := func(name string) { w.call("kim", "POST /userdata/"+name+".json", `"saved"`) }
	expectFiles := func(want ...string) {
		t.Helper()
		got := slices.DeleteFunc([]string{"snapshot", "tail", "between"}, func(name string) bool {
			return w.send("kim", "GET /userdata/"+name+".json", "").status != http.StatusOK
		})
		if !slices.Equal(got, want) {
			t.Fatalf("%s has the files %q, want %q", w.binary, got, want)
		}
	}
	save("snapshot")
	w.run("raft snapshot save first.snapshot")
	save("tail")
	w.addUser("lee")
	w.agent.Stop(t)

	failStart := func(binary, flags string) (converted bool) {
		t.Helper()
		got := execute(t, binary, w.dir, nil, w.words("--dev --state-dir={state} --site-listen=127.0.0.1:0 --gateway-listen=127.0.0.1:0 "+flags)...)
		if got.code == 0 {
			t.Fatalf("%s started with %s", binary, flags)
		}
		_, err := os.Stat(filepath.Join(w.agent.StateDir, "raft/log/store.db"))
		return err == nil
	}
	for _, flags := range []string{"--frontend-wheel={dir}/missing.whl", commonFlags + " --notify=nowhere"} {
		if failStart(e2e.Binary(t), flags) {
			t.Fatalf("a start that failed because of %s converted the log", flags)
		}
	}
	if !failStart(second, commonFlags+" --notify=nowhere") {
		t.Fatal("43d700e did not convert the log")
	}
	w.start("state", "")
	expectFiles("snapshot")
	save("between")
	w.agent.Kill()

	w.binary = e2e.Binary(t)
	w.start("state", "")
	expectFiles("snapshot", "between")
	warned := func() bool {
		return slices.Contains(list(field(w.send("site", "GET /healthz", "").json(), "degraded")), any("history"))
	}
	if !warned() {
		t.Error("the health checks don't mention the archived work")
	}
	w.keep("history", w.run("raft salvage"), "left.0.name")
	if got := w.try("raft salvage {history} --yes"); got.code != 0 || !strings.Contains(got.stderr, "accounts not restored: lee;") || strings.Contains(got.stderr, "passwd") {
		t.Errorf("salvage exited with %d: %s", got.code, got.stderr)
	}
	expectFiles("snapshot", "tail", "between")
	if warned() {
		t.Error("the warning remains after the work was restored")
	}
}
