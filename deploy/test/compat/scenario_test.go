//go:build compat

package compat

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// runScenario uses every command and route of the release on a workshop with real content.
func (w *workshop) runScenario() {
	w.t.Helper()
	// One local server stands in for the model host, the node pack registry and the webhook.
	mock := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		content := []byte("{}")
		if strings.HasSuffix(r.URL.Path, ".safetensors") {
			content = weightstest.Upscaler(1)
		}
		http.ServeContent(out, r, "", time.Time{}, bytes.NewReader(content))
	}))
	w.t.Cleanup(mock.Close)
	w.vars["mock"] = mock.URL
	w.write("api.json", w.encode(e2e.Inverted(2, imageSize, "submitted")))
	flags := w.backupFlags()
	if w.has("model fetch") {
		must(w.t, os.Mkdir(filepath.Join(w.dir, "models"), 0o700))
		flags += " --models-dir={dir}/models --pack-registry={mock}/registry.json --notify={mock}/webhook"
	}
	w.loopback = true
	w.start("state", flags)

	w.setUpClass()
	w.addWork("first")
	w.useAccounts()
	w.useJobs()
	if w.has("class handout") {
		w.useClassroom()
		w.useModelsAndPacks()
		w.useParticipantAPI()
	}
	w.useBackups()
	w.inspect()
	w.probeRoutes(true)
	w.useMachines()
	w.probeRoutes(false)
	if w.has("course show") {
		w.useCoursesAndRenting()
	}
	w.probeVerbs()
	w.run("raft snapshot restore state.snapshot --yes")
}

// useCoursesAndRenting comes last because it ends the course. There is no Verda account to rent from.
func (w *workshop) useCoursesAndRenting() {
	w.t.Helper()
	if w.has("rent replace") {
		w.tryAll(`
			dashboard --no-browser
			rent replace unknown
			rent remove-deployment --yes
			timetable follow --yes
			timetable end`)
	}
	if w.has("rent ignore-balance") {
		w.tryAll(`
			help topics
			rent ignore-balance`)
	}
	w.tryAll(`
		completion bash
		cost rate 1.65 AUD
		rent ls
		rent types
		rent on --max=1 --types=1H100.80S.30V
		rent machine
		rent adopt unknown
		rent release unknown
		rent check
		rent off
		user assistant add robin
		user assistant ls
		user assistant reset robin
		user assistant remove robin
		course set --title=Lighting
		course show
		course end {date} --yes
		course extend {date}
		course reopen
		course archive --yes
		course restore 1 kim
		course ls`)
}

// runAll runs commands, one per line, that must succeed.
func (w *workshop) runAll(lines string) {
	w.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		w.run(strings.TrimSpace(line))
	}
}

// tryAll runs commands, one per line, that a one-machine workshop may refuse.
func (w *workshop) tryAll(lines string) {
	w.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		w.try(strings.TrimSpace(line))
	}
}

func (w *workshop) useAccounts() {
	w.t.Helper()
	w.runAll(`
		user add --count=2 --prefix=guest
		user add --count=1 --prefix=visitor
		user passwd guest001
		user link guest001
		user signout guest001
		user disable guest002
		user disable guest002 --undo`)
	w.tryAll(`
		user add kim
		user disable nobody`)
	w.write("v1/user001/workflows/imported.json", savedWorkflow("Imported"))
	w.run("import v1 --user-data=v1")
	if w.has("user card") {
		w.runAll(`
			user card guest001
			user remove guest002 --files --yes`)
		return
	}
	w.call("site", "POST /api/users", `{"name":"sam"}`)
	w.call("site", "POST /api/users/sam/disable", `{}`)
}

func (w *workshop) useJobs() {
	w.t.Helper()
	w.run("submit api.json --user=kim --wait")
	w.keep("retried", w.run("job retry {finished-first}"), "prompt_id")
	w.awaitJob("kim", "retried")
	w.submit("lee", "moved", e2e.Inverted(3, imageSize, "moved"))
	w.runAll(`
		job move {moved} --first
		job cancel {moved}
		submit api.json --user=lee
		queue pause
		queue resume`)
	w.tryAll(`
		job now {finished-first}
		job show no-such-job`)
	// Neither a missing node type nor an empty workflow reaches the queue.
	w.replies["invalid prompt"] = w.send("kim", "POST /prompt", `{"prompt":{"1":{"class_type":"NoSuchNode","inputs":{}}}}`)
	w.replies["empty prompt"] = w.send("kim", "POST /prompt", `{}`)
}

func (w *workshop) useClassroom() {
	w.t.Helper()
	w.runAll(`
		class hands
		class handouts
		class look kim
		class lesson Lighting
		class lesson --end
		class say Withdrawn
		class unsay
		class dailies
		timetable add {date} 12:00 demo`)
	w.call("kim", "POST /workshop/hand", `{"text":"Never mind"}`)
	w.run("class lower kim")
	w.keep("step", w.run("timetable ls"), "steps.0.id")
	w.keep("handout", w.run("class handout first.json --name=Recalled --to=kim"), "number")
	w.runAll(`
		timetable move {step} {date} 08:00
		timetable skip {step}
		timetable rm {step}
		class recall {handout}
		config set
		notify test`)
	w.try("rehearse")
}

func (w *workshop) useModelsAndPacks() {
	w.t.Helper()
	w.runAll(`
		model fetch upscale_models/tiny.safetensors --link={mock}/tiny.safetensors
		model verify tiny.safetensors
		model keep tiny.safetensors
		model show tiny.safetensors
		model ls
		model prefetch
		pack ls
		comfyui ls`)
	w.tryAll(`
		model accept tiny.safetensors
		model cancel tiny.safetensors
		model share unknown.safetensors
		model rm unknown.safetensors
		pack add unknown
		pack show unknown
		pack approve unknown 0123456
		pack rm unknown
		pack rollback unknown
		pack allow unknown
		pack forbid unknown
		comfyui rollback`)
	if w.has("pack strict") {
		w.try("pack strict common off")
	}
}

func (w *workshop) useParticipantAPI() {
	w.t.Helper()
	w.keep("asset", w.upload("kim", "POST /api/v2/assets", "file", "asset.png", "file_path", "asset.png", "content_type", "image/png"), "id")
	w.call("lee", "POST /api/v2/jobs", w.encode(map[string]any{"workflow": e2e.Inverted(4, imageSize, "v2")}))
	w.keep("upload", w.call("kim", "POST /workshop/uploads", `{"name":"notes.txt","size":5,"mark":"1"}`), "id")
	w.call("kim", "PUT /workshop/uploads/{upload}?at=0", "notes")
	w.call("kim", "POST /workshop/uploads/{upload}/finish", "{}")
	w.call("kim", "POST /workshop/takes/remove", w.expand(`{"ids":["{take}"]}`))
	w.call("kim", "POST /workshop/takes/restore", w.expand(`{"ids":["{take}"]}`))
}

func (w *workshop) useBackups() {
	w.t.Helper()
	w.runAll(`
		backup init --kit=kit.env
		backup run
		backup ls
		backup verify
		backup drill --env-file=kit.env
		backup status
		backup restore --env-file=kit.env --user=kim --yes
		raft snapshot save state.snapshot`)
}

// inspect runs the commands that only read.
func (w *workshop) inspect() {
	w.t.Helper()
	w.runAll(`
		version
		queue ls --state=all
		queue mode
		queue class
		job show {finished-first}
		job show {waiting-first}
		errors kim
		user ls
		node ls
		node show studio
		worker ls
		raft ls
		raft salvage
		config show
		unit --roles=queue,gateway`)
	w.tryAll(`
		status
		disk
		worker log studio/0`)
	if w.has("doctor") {
		w.try("doctor")
		w.run("cost ls")
	}
	for _, path := range []string{"/api/jobs?state=all", "/api/job?id={finished-first}", "/api/users/kim/token", "/api/raft/take?verb=recover"} {
		w.call("site", "GET "+path, "")
	}
	for _, path := range []string{"/queue", "/jobs", "/userdata?dir=workflows&recurse=true&full_info=true"} {
		w.call("lee", "GET "+path, "")
	}
}

// useMachines comes after the reads because it disturbs the worker.
func (w *workshop) useMachines() {
	w.t.Helper()
	w.runAll(`
		node invite --gpu
		node drain studio
		node drain studio --undo`)
	if w.has("worker paid-only") {
		w.runAll(`
			worker paid-only studio/0
			worker paid-only studio/0 --undo`)
	}
	w.tryAll(`
		worker free studio/0
		worker release studio/0
		worker restart studio/0
		worker stop studio/0
		worker start studio/0
		node forget unknown --yes
		raft remove unknown --yes
		raft transfer studio
		raft promote --yes
		raft recover --yes
		node leave --yes`)
}
