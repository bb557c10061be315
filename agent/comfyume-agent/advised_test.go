//go:build e2e

package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/standin"
)

// advised is a command that people read, and where.
type advised struct{ line, where string }

// ofGuides are the commands of the guides: lines in a code block, and commands within a
// sentence, also those that leave the program's name out.
func ofGuides(t *testing.T) (out []advised) {
	t.Helper()
	paths, err := filepath.Glob("../../deploy/guide/*.md")
	if err != nil || len(paths) < 10 {
		t.Fatalf("%d guides: %v", len(paths), err)
	}
	reference, err := filepath.Glob("../../deploy/guide/reference/*.md")
	if err != nil || len(reference) == 0 {
		t.Fatalf("%d reference pages: %v", len(reference), err)
	}
	short := regexp.MustCompile(`^(status|submit|connect|queue|job|class|course|errors|node|worker|disk|backup|import|raft|user|config|unit|model|pack|rehearse|timetable|cost|rent|comfyui|notify) [a-zA-Z-]`)
	within := regexp.MustCompile("`([^`]+)`")
	for _, path := range slices.Concat(paths, reference, []string{"../../README.md"}) {
		if filepath.Base(path) == "commands.md" {
			out = append(out, helpExamples(t)...)
		}
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for n, text := range strings.Split(string(raw), "\n") {
			where := fmt.Sprintf("%s:%d", strings.TrimPrefix(path, "../../"), n+1)
			if line, code := strings.CutPrefix(text, "    "); code {
				if strings.Contains(line, "comfyume-agent") {
					out = append(out, advised{strings.TrimSpace(line), where})
				}
				continue
			}
			if slices.Contains(reference, path) {
				continue // Their sentences give syntax and names. The examples are in code blocks.
			}
			for _, m := range within.FindAllStringSubmatch(text, -1) {
				switch {
				case strings.HasPrefix(m[1], "comfyume-agent"):
					out = append(out, advised{m[1], where})
				case short.MatchString(m[1]) && !strings.Contains(m[1], ": "):
					out = append(out, advised{"comfyume-agent " + m[1], where})
				}
			}
		}
	}
	return out
}

// helpExamples returns the examples that --help prints, in the order of the command reference.
func helpExamples(t *testing.T) (out []advised) {
	t.Helper()
	root := testParser(t).Model.Node
	for _, task := range tasks() {
		for _, c := range task.commands {
			for _, leaf := range leafCommands(topLevelCommand(t, root, c.name)) {
				for _, e := range examplesFor(commandPath(leaf)) {
					out = append(out, advised{program + " " + e.args, "--help: " + commandPath(leaf)})
				}
			}
		}
	}
	return out
}

// ofCures are the commands of the product's own advice.
func ofCures(t *testing.T) (out []advised) {
	t.Helper()
	raw, err := os.ReadFile("../../cluster/cure/cures.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?m)^\t([A-Z][A-Za-z]*) +Cure = \"(.*)\"$").FindAllStringSubmatch(string(raw), -1) {
		for i, part := range strings.Split(m[2], "`") {
			if i%2 == 1 {
				out = append(out, advised{part, "cure." + m[1]})
			}
		}
	}
	return out
}

// situation is what there must be before a command does something, or what it says where
// there is nothing for it to do, with the reason why that is right.
type situation struct{ line, first, says, reason string }

// situations of commands that need one; the first that matches counts.
func situations() []situation {
	const idle = `until comfyume-agent worker free verda-1/0; do sleep 0.2; done` // it answers
	const undrain = "comfyume-agent node drain --undo verda-1"
	const newKit = "rm kit.env && comfyume-agent backup init --new-kit --kit=kit.env && comfyume-agent backup run"
	return []situation{
		{line: `agent upgrade`, says: "service is not installed|no such file", reason: "these agents are not services; the compat stage upgrades one"},
		{line: `raft transfer$`, says: "the only voting server", reason: "two machines have one vote"},
		{line: `raft (promote|recover)`, says: "no recovery is needed", reason: "nobody is lost here; tests of the swarm lose them"},
		{line: `raft salvage .`, says: "there is no archive", reason: "likewise"},
		{line: `backup init --kit=kit.env`, says: "file exists", reason: "this test began with it"},
		{line: `backup drill`, first: newKit},
		{line: `course archive`, first: "comfyume-agent course end tomorrow --yes"},
		{line: `submit .*--wait`, first: undrain + " && comfyume-agent queue class free"},
		{line: `class lower`, says: "has not raised their hand", reason: "nobody here raises one; the browser tests do"},
		{line: `class handout `, first: `echo '{"nodes":[{"id":1,"type":"EmptyImage"}],"links":[],"version":0.4}' >shot.json`},
		{line: `class recall`, says: "Handout 3 not found", reason: "an invented number"},
		{line: `class (unsay|retract)`, first: "comfyume-agent class say Hello"},
		{line: `errors 1a2b3c4d`, says: "no recent request or job", reason: "an invented id"},
		{line: `backup restore --env-file=kit.env$`, first: newKit, says: "must be restored on the leader", reason: "the other one leads here"},
		{line: `model prefetch \w`, says: "No template named", reason: "those of the small ComfyUI load none; TestModelsTravel has one"},
		{line: `model share`, says: "There is no model", reason: "nobody here brings one; TestModelsTravel does"},
		{line: `model (show tint|(fetch|download) tint$|accept tint)`, first: undrain + " && comfyume-agent model fetch loras/tint.safetensors --link $LINK"},
		{line: `model (fetch|download)`, first: undrain},
		{line: `pack (show|approve|rm) `, first: "comfyume-agent pack add file://$HOME/grain"},
		{line: `doctor --diagnostics`, first: "rm -f diagnostics.json", says: "Saved diagnostics.json", reason: "its exit code tells of what the checks find"},
		{line: `doctor$`, says: "(?s)OK +disk.*(Ready|Not ready) for class", reason: "its exit code tells of what it finds: here ComfyUI has no user of its own"},
		{line: `rehearse( first_picture)?$`, first: undrain + " && comfyume-agent queue resume && comfyume-agent queue class free && " + idle, says: "first_picture +verda-1/0 +passed", reason: "the doctor has the last word, also on this machine's disk"},
		{line: `rehearse --last`, says: "(?s)TEMPLATE +GPU.*(Ready|Not ready) for class", reason: "it exits with 1 unless the last rehearsal passed and the doctor finds no fault"},
		{line: `comfyui (update|rollback)`, says: "no machine with an agent-installed ComfyUI is online|nothing to roll back", reason: "TestComfyUIIsInstalledUpdatedAndRolledBack has such a machine"},
		{line: `agent install`, says: "requires root", reason: "a service is only installed inside the test machines of deploy/test/systemd"},
		{line: `rent check --last`, says: "no rental check has been run", reason: "TestRentCheckRunsAJobAndLeavesNothing runs one"},
		{line: `rent (types|on|machine|release|adopt|check)`, says: "Verda isn't connected", reason: "TestRentCheckRunsAJobAndLeavesNothing has a mock account"},
		{line: `unit --launchd`, first: "touch mac.env"},
		{line: `pack allow`, says: "no machine has a node pack", reason: "the small ComfyUI has none"},
		{line: `snapshot restore`, says: "must be restored on the leader", reason: "the other one leads here, and the guide says where it is done"},
		{line: `node (forget|remove)`, says: "is still online: to remove it, run", reason: "it is not gone; tests of the swarm forget one that is"},
		{line: `node leave`, says: "has the only copy of", reason: "the other server stores no files; TestServerWithTheOnlyCopyCannotLeave also lets one leave"},
		{line: `config set offload-files on`, says: "needs a backup bucket", reason: "the backups here go to a folder; the browser tests turn it on with a bucket"},
		{line: `user token user007 --end`, first: "comfyume-agent user token user007"},
		{line: `user (token|link|passwd|card) user007`, first: "comfyume-agent user disable --undo user007"},
		{line: `user add --file class.txt`, first: "echo '1. Ida Berg' >class.txt"},
		{line: `worker (free|log|restart|stop)`, first: idle},
		{line: `import v1`, first: "mkdir -p data/user_data/user001 data/outputs/user001 data/inputs/user001 && echo DOMAIN=comfy.example.net >.env && touch htpasswd"},
	}
}

// placeholders are what people put in the place of words in capitals.
func placeholders(line, it string) string {
	for _, r := range [][2]string{
		{`%s --(queued|disk|gpu-minutes)`, "user007 --$1"},
		{`(model \w+) %s`, "$1 tint"},
		{`LINK_OR_NAME|https://github.com/example/film-grain`, "file://$$HOME/grain"},
		{`loras/film.safetensors --link=URL`, "loras/tint.safetensors --link=LINK"},
		{`(pack (show|rm)) %s`, "$1 grain"},
		{`(pack approve) .*`, "$1 grain $$(git -C grain rev-parse HEAD)"},
		{`rehearse %s`, "rehearse first_picture"},
		{`cost price %s`, "cost price verda-1"},
		{`(LINK|SHA256)`, "$$$1"},
		{`queue mode %s`, "queue mode fair"},
		{`queue resume %s`, "queue resume user/user003"},
		{`(worker \w+) %s`, "$1 verda-1/0"},
		{`user add %s`, "user add zoe"},
		{`--end ID`, `--end $$(comfyume-agent user token user007 --ls | sed -n 2p | cut -d" " -f1)`},
		{`(user \w+( --undo)?) %s`, "$1 user007"},
		{`(node \w+( --undo)?) (%s|NAME)`, "$1 mello"},
		{`raft transfer NAME`, "raft transfer mello"},
		{`NAME/0`, "verda-1/0"},
		{`--user NAME|--user USER`, "--user user001"},
		{`errors (NAME|USER)`, "errors user001"},
		{`(boost|quota) USER`, "$1 user002"},
		{`--env-file=(%s|KIT)`, "--env-file=kit.env"},
		{`--plain=%s`, "--plain=files"},
		{`--comfyui-url=%s`, "--comfyui-url=sketch"},
		{`submit FILE`, "submit workflow.json"},
		{`class handout FILE`, "class handout shot.json"},
		{`snapshot (save|restore) FILE`, "snapshot $1 table.bin"},
		{`"(TIME|2026-11-28 14:30)"`, `"$$(date '+%Y-%m-%d %H:%M:%S')"`},
		{`(job \w+|salvage|--end) (ID|%s|NAME|3f2a9c1e)`, "$1 " + it},
		{`^(.* --watch)$`, `timeout 2 $1; [ $$? = 124 ]`},
		{`/opt/ComfyUI`, "$$HOME/ComfyUI"},
		{`/mnt/\w+(/models)?`, "$$HOME/mnt"},
		{`/tmp/`, "$$HOME/tmp/"},
		{`/var/lib/comfyume|/etc/systemd/system`, "$$HOME"},
		{`:443|:8000`, "127.0.0.1:0"},
		{`^bin/| --state-dir=\.cache/run`, ""},
		{`^(comfyume-agent config set default-template) postcard.app$`, `$1 first_picture`},
		{`^(comfyume-agent connect) https://comfy.example.net$`, `COMFYUME_TOKEN=$$(comfyume-agent user token user007) timeout 2 $1 $$(comfyume-agent node ls | grep -o 'http://[0-9.:]*' | head -n 1) --listen=127.0.0.1:0; [ $$? = 124 ]`},
	} {
		line = regexp.MustCompile(r[0]).ReplaceAllString(line, r[1])
	}
	return line
}

// starter are lines that start an agent.
var starter = regexp.MustCompile(`comfyume-agent (run )?--(dev|roles|network|env-file)`)

// incomplete matches the usage errors of a command that a sentence only mentions by name.
var incomplete = regexp.MustCompile(`expected "<|expected one of|: specify `)

// TestAdvisedCommands types every command that the guides and the product's own advice
// have, as an ordinary user, in a workshop where there is something to it.
func TestAdvisedCommands(t *testing.T) {
	t.Parallel()
	all := append(ofGuides(t), ofCures(t)...)
	for _, args := range []string{ // The command reference names these without an example.
		"user add --file class.txt", "class retract", "class lower user007", "class recall 3", "rent check --last",
		"model prefetch upscale", "model share user001:upscale_models/mine.safetensors",
		"course end tomorrow", "course extend tomorrow", "course reopen",
	} {
		all = append(all, advised{program + " " + args, "commands.md"})
	}
	if len(all) < 150 {
		t.Fatalf("only %d commands were found", len(all))
	}
	p := newTypist(t, "workshop")
	model := weightstest.Noise(1, 999)
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(model) }))
	defer origin.Close()
	p.env = append(p.env, "LINK="+origin.URL, "SHA256="+weightstest.Sum(model))
	p.must("mkdir models grain && cd grain && touch __init__.py && git init && git add . && git -c user.name=a -c user.email=a@example.net commit -ma")
	hall := " --network=loopback --loopback-dir=$HOME/hall --gateway-listen=127.0.0.1:0 --site-listen=127.0.0.1:0 --log-format=json"
	p.begin("comfyume-agent --roles=queue,gateway,gpu --hostname=verda-1 --comfyui-dir=$HOME/ComfyUI --comfyui-args=--cpu --models-dir=$HOME/models --node-docs=false --notify=$LINK --backup-to=dir:$HOME/keep --state-dir=$HOME/verda-1" + hall)
	p.begin("comfyume-agent --roles=queue --hostname=mello --state-dir=$HOME/mello" + hall)
	p.env = append(p.env, "COMFYUME_STATE_DIR="+p.home+"/verda-1")
	p.until("comfyume-agent node ls", `(?m)^mello .*(online|idle)`)
	p.until("comfyume-agent worker ls", `(?m)^verda-1/0 +idle`)
	p.until("comfyume-agent user ls", `(?m)^user020 `)
	ended := p.job("user007", "--wait")
	p.saves("user007", "documents/workflows/shot1.json")
	p.must("comfyume-agent backup init --kit=kit.env && comfyume-agent backup run")
	// What undoes or ends the workshop is typed when all else was.
	last := []string{"model rm", "backup restore", "snapshot restore", "course end", "course extend", "course reopen", "course archive", "course ls", "course restore", "node forget", "node remove", "node leave"}
	rank := func(a advised) int {
		return slices.IndexFunc(last, func(s string) bool { return strings.Contains(a.line, s) })
	}
	slices.SortStableFunc(all, func(a, b advised) int { return cmp.Compare(rank(a), rank(b)) })
	known, done := situations(), map[string]bool{}
	used := map[int]bool{}
	for _, a := range all {
		if done[a.line] || starter.MatchString(a.line) || strings.Contains(a.line, "~/") || a.line == "comfyume-agent" || a.line == "comfyume-agent/" {
			continue
		}
		done[a.line] = true
		it := ended
		if regexp.MustCompile(`job (cancel|now|move)`).MatchString(a.line) {
			p.must("comfyume-agent queue pause")
			it = p.job("user007")
		}
		line := placeholders(a.line, it)
		i := slices.IndexFunc(known, func(s situation) bool { return regexp.MustCompile(s.line).MatchString(line) })
		if i >= 0 && known[i].first != "" {
			p.must(known[i].first)
		}
		code, said := p.types(line)
		expected := func() bool {
			return i >= 0 && known[i].says != "" && regexp.MustCompile(known[i].says).MatchString(said)
		}
		for end := time.Now().Add(time.Minute); code == exitDegraded && !expected() && time.Now().Before(end); time.Sleep(pollInterval) {
			code, said = p.types(line) // a check has yet to see what the command before did
		}
		if strings.Contains(said, "run it again with --yes") {
			code, said = p.types(line + " --yes")
		}
		if it != ended {
			p.must("comfyume-agent queue resume")
		}
		switch {
		case code == 0 || expected():
		case strings.HasPrefix(a.where, "deploy/") && code == exitUsage && !strings.Contains(line, " --") && incomplete.MatchString(said): // the name of a command, not a line to type
			continue
		default:
			t.Errorf("%s: %s (typed %s)\nended with %d: %s", a.where, a.line, line, code, said)
		}
		used[i] = true
	}
	for i, s := range known {
		if !used[i] {
			t.Errorf("nothing is like %q any more", s.line)
		}
	}
}

// TestAdvisedStarts starts an agent with each line of the guides that does so, as an
// ordinary user, and finds it with `comfyume-agent status`. The guides' own example of
// several machines runs all at once.
func TestAdvisedStarts(t *testing.T) {
	t.Parallel()
	guides, n := map[string][]string{}, 0
	for _, a := range append(ofGuides(t), ofCures(t)...) {
		where, _, _ := strings.Cut(a.where, ":")
		if line := placeholders(a.line, ""); (starter.MatchString(line) || strings.Contains(line, "~/")) && !slices.Contains(guides[where], line) {
			guides[where] = append(guides[where], line)
			n++
		}
	}
	if n < 12 {
		t.Fatalf("only %d lines were found", n)
	}
	authority := httptest.NewTLSServer(http.NotFoundHandler()) // No example may order a real certificate.
	defer authority.Close()
	for where, lines := range guides {
		t.Run(filepath.Base(where), func(t *testing.T) {
			p := newTypist(t, "starts")
			p.env = append(p.env, "ADMIN_PASSWORD=secret-admin", "USER_CREDENTIALS_USER001=user001:secret-one")
			if err := certificate(p.home); err != nil {
				t.Fatal(err)
			}
			p.must("mkdir restored && echo COMFYUME_DEV=true | tee kit.env >restored/settings.env")
			for i, line := range lines {
				line = strings.Replace(line, "--acme-accept-terms", "--acme-accept-terms --acme-directory="+authority.URL, 1)
				switch {
				case strings.Contains(line, "~/hall"):
					p.begin(line)
				case !starter.MatchString(line): // it asks those that run
					p.must(line)
				default:
					if !strings.Contains(line, "--dev") && !strings.Contains(line, "--env-file") { // there is no tailnet here
						line = fmt.Sprintf("COMFYUME_NETWORK=loopback COMFYUME_LOOPBACK_DIR=$HOME/hall%d %s", i, line)
					}
					p.begin(fmt.Sprintf("COMFYUME_STATE_DIR=$HOME/state%d %s", i, line))()
				}
			}
		})
	}
}

// certificate writes one for comfy.example.net into a folder, as the guide names its files.
func certificate(dir string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	form := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"comfy.example.net"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(90 * 24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, form, form, &key.PublicKey, key)
	if err != nil {
		return err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, "fullchain.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644),
		os.WriteFile(filepath.Join(dir, "privkey.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o644))
}

var uuid = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)

// job queues a workflow and returns its id.
func (p *typist) job(user string, more ...string) string {
	p.t.Helper()
	return uuid.FindString(p.must("comfyume-agent submit workflow.json --user=" + user + " " + strings.Join(more, " ")))
}

// saves keeps a workflow as the user's page does.
func (p *typist) saves(user, name string) {
	p.t.Helper()
	door := regexp.MustCompile(`web address (http\S+)`).FindStringSubmatch(p.must("comfyume-agent node ls"))
	token := regexp.MustCompile(`"token":"([^"]+)"`).FindStringSubmatch(p.must("comfyume-agent user token " + user + " --json"))
	if door == nil || token == nil {
		p.t.Fatal("no door, or no token")
	}
	to := door[1] + "/" + user + "/api/userdata/" + url.PathEscape(strings.TrimPrefix(name, "documents/"))
	r, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, to, strings.NewReader("{}"))
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token[1])
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := answer.Body.Close(); err != nil || answer.StatusCode != http.StatusOK {
		p.t.Fatalf("%s: %s, %v", to, answer.Status, err)
	}
}

// until types a line until it says something.
func (p *typist) until(line, says string) {
	p.t.Helper()
	want := regexp.MustCompile(says)
	for limit := time.Now().Add(time.Minute); ; time.Sleep(pollInterval) {
		_, said := p.types(line)
		if want.MatchString(said) {
			return
		}
		if time.Now().After(limit) {
			p.t.Fatalf("%s does not say %s after a minute: %s", line, says, said)
		}
	}
}

// must types what the test itself needs.
func (p *typist) must(line string) string {
	p.t.Helper()
	code, said := p.types(line)
	if code != 0 {
		p.t.Fatalf("%s ended with %d: %s", line, code, said)
	}
	return said
}

// comfyui is a ComfyUI as an agent starts it, with sketch in its place: the program is
// called python here.
func comfyui() {
	flags := flag.NewFlagSet("comfyui", flag.ExitOnError)
	port, listen, output := flags.String("port", "", ""), flags.String("listen", "", ""), flags.String("output-directory", "", "")
	for _, name := range []string{"input-directory", "temp-directory", "user-directory", "extra-model-paths-config", "preview-method", "max-upload-size"} {
		flags.String(name, "", "")
	}
	flags.Bool("disable-auto-launch", false, "")
	flags.Bool("cpu", false, "")
	if err := flags.Parse(os.Args[3:]); err != nil {
		os.Exit(2)
	}
	fmt.Println(standin.Serve(net.JoinHostPort(*listen, *port), filepath.Dir(*output), standin.Options{Args: os.Args[3:]}))
	os.Exit(1)
}

// typist is an ordinary user of a machine, with a home and the program in their path.
type typist struct {
	t    *testing.T
	home string
	env  []string
	who  *syscall.Credential // nil: who runs the test is no root
}

func newTypist(t *testing.T, name string) *typist {
	t.Helper()
	home, err := os.MkdirTemp("", "comfyume-"+name+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	p := &typist{t: t, home: home}
	for _, dir := range []string{"bin", "tmp"} {
		if err := os.Mkdir(filepath.Join(home, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	me, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p.copy(me, "bin/comfyume-agent")
	if err := errors.Join(os.MkdirAll(filepath.Join(home, "ComfyUI/venv/bin"), 0o755), os.WriteFile(filepath.Join(home, "ComfyUI/main.py"), nil, 0o600),
		os.Link(filepath.Join(home, "bin/comfyume-agent"), filepath.Join(home, "ComfyUI/venv/bin/python")), os.Mkdir(filepath.Join(home, "mnt"), 0o755), os.Mkdir(filepath.Join(home, "keep"), 0o755),
		os.WriteFile(filepath.Join(home, "workflow.json"), []byte(workflow), 0o600)); err != nil {
		t.Fatal(err)
	}
	e := testscript.Env{WorkDir: home}
	if err := setup(&e); err != nil {
		t.Fatal(err)
	}
	p.env = append(e.Vars, "PATH="+home+"/bin:"+os.Getenv("PATH"), "TMPDIR="+home+"/tmp", "LANG=C.UTF-8",
		"COMFYUME_COMFYUI_PORT="+e2e.FreePort(t), "COMFYUME_COMFYUI_SOURCE=file://"+home+"/ComfyUI")
	if os.Getuid() == 0 {
		p.who = &syscall.Credential{Uid: 54321, Gid: 54321}
		p.owns()
	}
	return p
}

// owns gives the person all that lies in their home.
func (p *typist) owns() {
	p.t.Helper()
	err := filepath.WalkDir(p.home, func(path string, _ os.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, 54321, 54321))
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *typist) copy(from, to string) {
	p.t.Helper()
	in, err := os.Open(from)
	if err != nil {
		p.t.Fatal(err)
	}
	defer in.Close()
	out, err := os.OpenFile(filepath.Join(p.home, to), os.O_CREATE|os.O_WRONLY, 0o755)
	if err != nil {
		p.t.Fatal(err)
	}
	if _, err := io.Copy(out, in); err != nil {
		p.t.Fatal(err)
	}
	if err := out.Close(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *typist) shell(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Dir, cmd.Env = p.home, p.env
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.who, Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	return cmd
}

// types runs a line as the person does, and returns its exit code and what it said.
func (p *typist) types(line string) (code int, said string) {
	p.t.Helper()
	ctx, stop := context.WithTimeout(p.t.Context(), 2*time.Minute)
	defer stop()
	out, err := p.shell(ctx, line).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		p.t.Fatalf("%s: %v", line, err)
	}
	if exit != nil {
		code = exit.ExitCode()
	}
	return code, string(out)
}

// begin starts an agent and waits until commands find it. end ends it.
func (p *typist) begin(line string) (end func()) {
	p.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	cmd := p.shell(ctx, "exec env "+line)
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	end = func() { stop(); <-ended }
	p.t.Cleanup(func() {
		if end(); p.t.Failed() {
			p.t.Logf("%s\nsaid:\n%s", line, said.String())
		}
	})
	answers := func(flags string) bool {
		code, _ := p.types("comfyume-agent status" + flags)
		return code >= 0 && code != 4 // whatever it says
	}
	// Without the flag, an agent that was started earlier can answer in this one's place.
	stateDir := regexp.MustCompile(` --state-dir[= ]\S+`).FindString(line)
	for limit := time.Now().Add(time.Minute); ; time.Sleep(pollInterval) {
		if (stateDir == "" || answers(stateDir)) && answers("") {
			return end
		}
		select {
		case <-ended:
			p.t.Fatalf("%s\nended at once", line)
		default:
		}
		if time.Now().After(limit) {
			p.t.Fatal("no agent answers after a minute")
		}
	}
}

const workflow = `{"1":{"class_type":"EmptyImage","inputs":{"width":16,"height":16,"batch_size":1,"color":2}},"3":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`
