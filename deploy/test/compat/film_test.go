//go:build compat

package compat

import "fmt"

// hasFilm reports whether the release stores films, cut versions and captured templates.
func (w *workshop) hasFilm() bool { return w.release.format >= 14 }

// hasSeveralFilms reports whether the release stores its films in films.json.
func (w *workshop) hasSeveralFilms() bool { return w.release.format >= 15 }

// addFilmWork plans a shot, names a reference, and replaces the cut so that an earlier version is kept.
func (w *workshop) addFilmWork(round string) {
	w.t.Helper()
	w.call("kim", "POST /workshop/film", `{"title":"Harbour","shape":"9:16","fps":25}`)
	w.call("kim", "POST /workshop/film/shots", fmt.Sprintf(`{"shots":[{"title":"Planned %s","prompt":"A café at dusk"}]}`, round))
	w.call("kim", "POST /workshop/film/references", fmt.Sprintf(`{"name":%q,"value":"%[1]s.png"}`, round))
	w.call("kim", "POST /workshop/cut/add", w.expand(`{"ids":["{take}"]}`))
	cut := w.call("kim", "GET /workshop/cut", "")
	w.call("kim", "POST /workshop/cut", w.encode(map[string]any{
		"revision": field(cut, "revision"), "title": "The " + round + " cut", "clips": field(cut, "clips"), "keep_previous": true,
	}))
	if w.hasSeveralFilms() {
		w.addOtherFilms(round)
	}
}

// addOtherFilms adds a film with its own format, shot and cut, and a deleted film.
func (w *workshop) addOtherFilms(round string) {
	w.t.Helper()
	w.keep("film", w.call("kim", "POST /workshop/films", `{"title":"Exercise `+round+`","shape":"4:3","fps":24}`), "id")
	w.call("kim", "POST /workshop/film/shots?film={film}", `{"shots":[{"title":"Pier","prompt":"Gulls in fog"}]}`)
	w.call("kim", "POST /workshop/cut/add?film={film}", w.expand(`{"ids":["{take}"]}`))
	w.keep("deleted-film", w.call("kim", "POST /workshop/films", `{"title":"Abandoned `+round+`"}`), "id")
	w.call("kim", "POST /workshop/films/delete", w.expand(`{"id":"{deleted-film}"}`))
}

// observeOtherFilms adds the list of films, and each film with its cut.
func (w *workshop) observeOtherFilms(seen map[string]any) {
	w.t.Helper()
	seen["films"] = w.call("kim", "GET /workshop/films", "")
	films := list(field(seen["films"], "films"))
	if len(films) < 2 {
		w.t.Errorf("%s: the films are %v, want several", w.binary, seen["films"])
	}
	for _, film := range films {
		if field(film, "deleted") != nil {
			continue
		}
		for _, route := range []string{"film", "cut"} {
			path := "/workshop/" + route + "?film=" + text(film, "id")
			seen[path] = w.call("kim", "GET "+path, "")
		}
	}
}

// observeFilm adds the film, the cut with its versions, and the captured template.
func (w *workshop) observeFilm(seen map[string]any) {
	w.t.Helper()
	seen["film"], seen["cut"] = w.call("kim", "GET /workshop/film", ""), w.call("kim", "GET /workshop/cut", "")
	versions := list(field(w.call("kim", "GET /workshop/cut?versions=true", ""), "versions"))
	if seen["cut versions"] = versions; len(versions) == 0 {
		w.t.Errorf("%s: the cut has no earlier versions", w.binary)
	}
	for _, version := range versions {
		seen["cut version "+text(version, "id")] = w.call("kim", "GET /workshop/cut?version="+text(version, "id"), "")
	}
	seen["class defaults"] = field(w.call("site", "GET /api/course", ""), "fps")
	seen["capture"] = field(w.awaitCapture("done"), "templates")
	if w.hasSeveralFilms() {
		w.observeOtherFilms(seen)
	}
}

// pageOnlyWorkflow has a file name that only ComfyUI's page can fill in, so its prompt has to be captured.
const pageOnlyWorkflow = `{"version":0.4,"links":[[1,1,0,9,0,"IMAGE"]],"nodes":[
{"id":1,"type":"EmptyImage","outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":[32,32,1,0]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["%EmptyImage.width%"]}]}`

func (w *workshop) awaitCapture(state string) (listing any) {
	w.t.Helper()
	w.until("the template's capture is "+state, func() bool {
		listing = w.call("token:instructor-token", "POST /workshop/capture/next", "{}")
		return text(listing, "templates.0.state") == state
	})
	return listing
}

// captureTemplate does what the instructor's ComfyUI tab does.
func (w *workshop) captureTemplate() {
	w.t.Helper()
	w.keep("instructor-token", w.call("site", "POST /api/token", "{}"), "text")
	listing := w.awaitCapture("due")
	prompt := decode([]byte(`{"1":{"class_type":"EmptyImage","inputs":{"width":32,"height":32,"batch_size":1,"color":0}},
		"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"32"}}}`))
	report := map[string]any{
		"name": field(listing, "templates.0.name"), "version": field(listing, "templates.0.version"), "page": field(listing, "page"),
		"first": prompt, "reopened": map[string]any{"prompt": prompt, "workflow": field(listing, "templates.0.workflow")},
	}
	if probes := list(field(w.call("token:instructor-token", "POST /workshop/capture", w.encode(report)), "probes")); len(probes) > 0 {
		report["probes"] = make([]any, len(probes))
		w.call("token:instructor-token", "POST /workshop/capture", w.encode(report))
	}
	w.awaitCapture("done")
}
