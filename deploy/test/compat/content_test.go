//go:build compat

package compat

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"image"
	"image/png"
	"mime/multipart"
	"net/url"
	"strings"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	imageSize     = 32
	waitingColour = 0x336699
)

// savedWorkflow is a workflow in the format that ComfyUI's page saves. Its ID depends on the note.
func savedWorkflow(note string) string {
	return fmt.Sprintf(`{"id":"%08x-1d0e-4b6f-9d57-0c6a3f1e8b11","version":0.4,"last_node_id":1,"last_link_id":0,"links":[],`+
		`"nodes":[{"id":1,"type":"Note","mode":0,"pos":[0,0],"size":[200,100],"widgets_values":[%q]}]}`, crc32.ChecksumIEEE([]byte(note)), note)
}

// addUser creates an account and keeps its generated password.
func (w *workshop) addUser(name string) {
	w.t.Helper()
	path := "password"
	if w.has("user card") {
		path = "cards.0.password"
	}
	w.keep(name+"-password", w.run("user add "+name), path)
}

// submit queues a job and keeps its ID.
func (w *workshop) submit(user, job string, graph e2e.Graph) {
	w.t.Helper()
	body := w.encode(map[string]any{
		"prompt":     graph,
		"client_id":  "page",
		"extra_data": map[string]any{"extra_pnginfo": map[string]any{"workflow": decode([]byte(savedWorkflow(job)))}},
	})
	w.keep(job, w.call(user, "POST /prompt", body), "prompt_id")
}

// upload posts a PNG as a form, with further fields as name and value pairs.
func (w *workshop) upload(user, request, part, name string, fields ...string) any {
	w.t.Helper()
	body, contentType := w.imageForm(part, name, fields...)
	return w.call(user, request, body, "Content-Type", contentType)
}

func (w *workshop) imageForm(part, name string, fields ...string) (_, contentType string) {
	w.t.Helper()
	pixels := image.NewGray(image.Rect(0, 0, imageSize, imageSize))
	copy(pixels.Pix, name)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for i := 0; i < len(fields); i += 2 {
		must(w.t, form.WriteField(fields[i], fields[i+1]))
	}
	file, err := form.CreateFormFile(part, name)
	must(w.t, err)
	must(w.t, png.Encode(file, pixels))
	must(w.t, form.Close())
	return body.String(), form.FormDataContentType()
}

// setUpClass stores the accounts, credentials and rules. Kim's jobs run, and Lee's wait.
func (w *workshop) setUpClass() {
	w.t.Helper()
	for _, name := range []string{"kim", "lee", "blocked"} {
		w.addUser(name)
	}
	w.run("user disable blocked")
	w.keep("revoked", w.run("user token kim --ttl=48h"), "token")
	w.keep("revoked-id", w.run("user token kim --ls"), "tokens.0.id")
	w.run("user token kim --end={revoked-id}")
	w.keep("token", w.run("user token kim"), "token")
	form := url.Values{"name": {"kim"}, "password": {w.vars["kim-password"]}}
	got, cookies := w.exchange("anonymous", "POST /login", form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
	if len(cookies) == 0 {
		w.t.Fatalf("signing in returned %d and no cookie: %.300s", got.status, got.body)
	}
	w.vars["cookie"] = cookies[0].Name + "=" + cookies[0].Value

	w.run("queue mode round-robin")
	w.run("queue class demo")
	w.run("queue pause user/lee --why=lunch")
	w.run("queue quota kim --queued=17 --running=2 --gpu-minutes=600 --disk=3GB")
	w.run("queue boost kim --for=5h")
	w.run("queue quota user001 --queued=1")
	w.run("queue pause user/user001")
	w.submit("user001", "at-limit", e2e.Inverted(5, imageSize, "limit"))
	if !w.has("timetable day") {
		return
	}
	w.run("user rename kim Kím")
	w.run("timetable day {date} 09:00 17:00")
	w.run("cost budget 200 EUR")
	w.run("cost price studio 0.70 EUR")
	w.run("config set retain-temp 72")
	w.run("model settings --country=AU --purpose=non-commercial --limit=40")
	w.run("class looks told")
	if w.hasFilm() {
		w.call("site", "POST /api/course/defaults", `{"fps":30}`)
		w.captureTemplate()
	}
}

// addWork stores one round of participants' and instructor's work.
func (w *workshop) addWork(round string) {
	w.t.Helper()
	w.addClassWork(round)
	if w.hasFilm() {
		w.addFilmWork(round)
	}
}

// addClassWork is the part of addWork that leaves films and cuts unchanged.
func (w *workshop) addClassWork(round string) {
	w.t.Helper()
	w.call("kim", "POST /settings", `{"Comfy.Round.`+round+`":{"zoom":1.25,"tags":["é",null]}}`)
	w.call("kim", "POST /userdata/"+url.PathEscape("workflows/Scene "+round+"/café.json"), savedWorkflow("finished-"+round))
	w.call("lee", "POST /userdata/workflows%2F"+round+".json", savedWorkflow(strings.Repeat(round, 30_000)))
	w.call("kim", "POST /userdata/workflows%2Fdeleted.json", "{}")
	w.call("kim", "DELETE /userdata/workflows%2Fdeleted.json", "")
	w.upload("kim", "POST /upload/image", "image", round+".png")

	graph := e2e.Slow(0, imageSize, 0.01, 1)
	graph["9"].Inputs["filename_prefix"] = "shots/" + round
	graph["1"] = e2e.Node{Class: "LoadImage", Inputs: map[string]any{"image": round + ".png"}}
	w.submit("kim", "finished-"+round, graph)
	if status := text(w.awaitJob("kim", "finished-"+round), "status.status_str"); status != "success" {
		w.t.Fatalf("the job ended with %q", status)
	}
	w.submit("lee", "cancelled-"+round, e2e.Inverted(1, imageSize, "cancelled"))
	w.call("lee", "POST /jobs/{cancelled-"+round+"}/cancel", "")
	w.submit("lee", "waiting-"+round, e2e.Inverted(waitingColour, imageSize, round))
	if !w.has("class handout") {
		return
	}
	w.keep("take", w.call("kim", "GET /workshop/takes", ""), "takes.0.id")
	w.call("kim", "POST /workshop/takes/mark", w.expand(`{"ids":["{take}"],"mark":"star"}`))
	w.call("kim", "POST /workshop/takes/note", w.expand(`{"id":"{take}","note":"Best of the `+round+` round"}`))
	w.keep("daily", w.call("kim", "POST /workshop/takes/{take}/daily", `{"changes":[{"node":"2","input":"steps","value":2}]}`), "id")
	w.call("lee", "POST /workshop/hand", `{"text":"Stuck on the `+round+` step"}`)
	w.write(round+".json", savedWorkflow("Handout "+round))
	w.run("class handout " + round + ".json --note=Open-this")
	w.run("class say Starting the " + round + " round")
}
