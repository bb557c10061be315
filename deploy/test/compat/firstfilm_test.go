//go:build compat

package compat

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// TestFinishedFilmBecomesTheFirstFilm lets each release with cuts finish a portrait film, and opens it with
// today's build from the state folder, a backup and an archive.
func TestFinishedFilmBecomesTheFirstFilm(t *testing.T) {
	t.Parallel()
	for _, r := range releases[3:] {
		t.Run(r.name, func(t *testing.T) {
			old := newWorkshop(t, r, need(t, r.binary))
			old.start("state", old.backupFlags())
			old.finishFilm()
			old.run("backup init --kit=kit.env")
			old.keep("backup", old.run("backup run"), "name")
			want := old.observeFinishedFilm()
			old.agent.Stop(t)
			old.copyState("stopped")

			old.start("state", old.backupFlags())
			old.run("course end {date} --yes")
			old.run("course archive --yes")
			next := maps.Clone(old.vars)
			next["user001-password"] = text(old.run("user add user001"), "cards.0.password") // start signs in with it
			old.agent.Stop(t)

			check := func(name string, open func(w *workshop)) {
				t.Run(name, func(t *testing.T) {
					w := &workshop{t: t, release: r, binary: e2e.Binary(t), dir: old.dir, vars: maps.Clone(old.vars), replies: map[string]reply{}}
					open(w)
					w.expectFilm("once opened", want)
					w.call("site", "POST /api/course/defaults", `{"shape":"1:1","fps":30}`)
					w.expectFilm("with other class defaults", want)
					w.call("kim", "POST /workshop/films", `{"title":"Second exercise"}`)
					w.call("kim", "POST /workshop/film", `{"title":"Harbour"}`)
					w.expectFilm("after saving it beside a second film", want)
				})
			}
			check("state folder", func(w *workshop) { w.start("stopped", "") })
			check("archive", func(w *workshop) {
				w.vars = next
				w.start("state", w.backupFlags())
				w.run("course restore 1 kim --as=kim")
				w.keep("kim-password", w.run("user card kim"), "cards.0.password")
			})
			check("backup", func(w *workshop) {
				w.vars["state"] = filepath.Join(w.dir, "restored")
				w.run("backup restore {backup} --env-file=kit.env")
				w.start("restored", w.backupFlags())
			})
		})
	}
}

// finishFilm saves two versions of a cut, renders the second, and has a comment added to the render.
func (w *workshop) finishFilm() {
	w.addUser("kim")
	if w.hasFilm() {
		w.call("site", "POST /api/course/defaults", `{"shape":"9:16","fps":25}`)
		w.call("kim", "POST /workshop/film/shots", `{"shots":[{"title":"Planned","prompt":"A café at dusk"}]}`)
	}
	portrait := mediatest.Clip{Rate: "25", Width: 192, Height: 320}
	clips := w.trimmedUploads(portrait, portrait)
	object(clips[1])["muted"] = true
	for n := range clips {
		revision := field(w.call("kim", "GET /workshop/cut", ""), "revision")
		w.call("kim", "POST /workshop/cut", w.encode(map[string]any{"revision": revision, "title": "Harbour", "clips": clips[:n+1], "keep_previous": true}))
	}
	w.renderedFrames("kim")
	w.keep("render", w.call("kim", "GET /workshop/cut/render", ""), "take")
	w.call("kim", "POST /workshop/takes/{render}/share", `{"class":true,"title":"Harbour"}`)
	w.keep("share", w.call("kim", "GET /workshop/shared", ""), "mine.0.id")
	w.call("admin", "POST /admin/api/shares/comments", w.expand(`{"share":"{share}","text":"Hold this longer","at_ms":700}`))
}

func (w *workshop) observeFinishedFilm() map[string]any {
	read := func(path string) any { return w.call("kim", "GET /workshop/"+path, "") }
	seen := map[string]any{"cut": read("cut")}
	render := field(read("takes"), "takes.0.file")
	seen["render"] = fmt.Sprintf("%s %x", text(render, "filename"), sha256.Sum256(w.send("kim", "GET "+viewPath(render), "").body))
	comment := field(read("shared/"+text(read("shared"), "mine.0.id")+"/comments"), "comments.0")
	if got := text(comment, "text") + " at " + text(comment, "at_ms"); got != "Hold this longer at 700" {
		w.t.Errorf("%s: the render's comment is %v", w.binary, comment)
	}
	if w.hasFilm() {
		seen["film"] = read("film")
		versions := list(field(read("cut?versions=true"), "versions"))
		if len(versions) < 2 {
			w.t.Errorf("%s: the versions are %v, want an edit and a render", w.binary, versions)
		}
		for _, v := range versions {
			seen["version "+text(v, "id")] = []any{v, read("cut?version=" + text(v, "id"))}
		}
	}
	return seen
}

func (w *workshop) expectFilm(when string, want map[string]any) {
	w.t.Helper()
	for _, lost := range lostValues("", want, w.observeFinishedFilm(), nil) {
		w.t.Errorf("%s: %s", when, lost)
	}
}
