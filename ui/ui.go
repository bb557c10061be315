// Package ui is the dashboard: one page of plain ES modules, embedded as they
// are written, and the feed that keeps it live. It promises to work under any
// path prefix, to load nothing from anywhere else and to show when what it
// shows is old. It refuses to decide who may look or act: whoever serves the
// Handler has checked that and says who it is with As.
//
//	ui.go  the page and its requests       feed.go  what keeps it live
//
// The pages of participants stand in desk and are made of the same parts; who serves them
// takes them from File. The dashboard in turn uses their player, which it serves below ./desk/.
//
// In assets/js: app.js draws the page that the address names; store.js has the facts;
// status.js, class-state.js and facts.js alone decide what they mean; views shows them,
// verbs is all that can be done, parts what both are made of.
//
//	GET  ./            the page      GET ./js/…, ./css/…    its modules and styles
//	GET  ./api/status  a View        GET ./api/events  View, then what changes
//	GET  ./api/troubles?of=NAME_OR_ERROR_ID        Troubles
//	POST ./api/do      an Action     POST ./api/link, ./api/token     a Pass
//
// What a part of the workshop answers there by itself it brings as a Room.
package ui

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

//go:embed assets desk
var assets embed.FS

// policy lets the page load its own files and nothing else.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; media-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// maxAction bounds the body of a button, in bytes.
const maxAction = 64 << 10

// Source is where the page gets its numbers and hands its buttons on. View is
// called up to four times a second while somebody looks and must not wait for
// anything; Do commits and audits under actor; Pass lets a participant in without
// a password, likewise. Troubles looks for a person's name or an error id and may wait
// for other nodes, a second at most.
type Source interface {
	Troubles(ctx context.Context, of string) (status.Troubles, error)
	View() status.View
	Do(ctx context.Context, actor string, a status.Action) error
	Pass(ctx context.Context, actor string, u cluster.User, kind status.PassKind) (status.Pass, error)
	// Printed is what a worker's ComfyUI printed last, at most so many lines.
	Printed(ctx context.Context, w cluster.WorkerID, lines int) (status.Printed, error)
}

// Room is what a part of the workshop answers on the page: handlers by "METHOD /api/NAME".
// Who asks is checked before; another site's page cannot.
type Room map[string]http.HandlerFunc

// Handler serves the dashboard at the root of whatever prefix was stripped.
// Who asks is in the request's context, see cluster.ActedBy; their name stands
// in the audit.
func Handler(src Source, rooms ...Room) http.Handler {
	h := &page{src: src, feed: newFeed(src), files: load()}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/status", h.status)
	mux.HandleFunc("GET /api/events", h.feed.serve)
	mux.HandleFunc("GET /api/troubles", h.troubles)
	own := Room{"POST /api/do": h.do, "POST /api/link": h.pass(status.PassLink), "POST /api/token": h.pass(status.PassToken), "POST /api/log": h.log}
	for _, room := range append(rooms, own) {
		for pattern, f := range room {
			mux.Handle(pattern, http.NewCrossOriginProtection().Handler(f))
		}
	}
	mux.HandleFunc("GET /", h.file)
	return mux
}

// Style is what pages of participants share with this one: tokens, text and buttons.
func Style() string {
	files, out := load(), ""
	for _, name := range []string{"tokens", "base", "button"} {
		out += string(files["css/"+name+".css"].body)
	}
	return out
}

// File is a file of participants' pages, by its path in this folder, and what kind it is;
// nil if there is none.
func File(name string) (body []byte, kind string) {
	body, err := assets.ReadFile(name)
	if err != nil {
		return nil, ""
	}
	return body, kindOf(name)
}

type page struct {
	src   Source
	feed  *feed
	files map[string]file // by name, "" is the page itself
}

type file struct {
	body []byte
	kind string // Content-Type
	etag string
}

// load reads the embedded files once. They are few and small.
func load() map[string]file {
	out := map[string]file{}
	err := fs.WalkDir(assets, "assets", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := assets.ReadFile(p)
		if err != nil {
			return err
		}
		f := served(p, b)
		name := strings.TrimPrefix(p, "assets/")
		if name == "index.html" {
			name = ""
		}
		out[name] = f
		return nil
	})
	if err != nil {
		panic(fmt.Sprintf("ui: could not read the embedded files: %v", err)) // they are part of the program
	}
	out[""] = withPreloads(out)
	if err := loadDesk(out); err != nil {
		panic(fmt.Sprintf("ui: could not read the embedded files: %v", err))
	}
	return out
}

// loadDesk adds the desk's styles and modules, which the dashboard imports when it first shows results.
func loadDesk(out map[string]file) error {
	return fs.WalkDir(assets, "desk", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !isDeskFile(p) {
			return err
		}
		b, err := assets.ReadFile(p)
		out[p] = served(p, b)
		return err
	})
}

func isDeskFile(name string) bool {
	return strings.HasPrefix(name, "desk/js/parts/") || strings.HasPrefix(name, "desk/css/")
}

// served returns a file as the dashboard serves it. On disk, assets and desk are siblings, but the
// dashboard serves the contents of assets at its root, so imports between the two are adjusted.
func served(name string, body []byte) file {
	if path.Ext(name) == ".js" {
		body = []byte(strings.NewReplacer("../assets/js/", "../js/", "../desk/js/", "desk/js/").Replace(string(body)))
	}
	return file{body: body, kind: kindOf(name), etag: etag(body)}
}

// withPreloads is the page with the names of all modules: a browser asks for them at once,
// and not for each when it has read who imports it.
func withPreloads(all map[string]file) file {
	var links strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if path.Ext(name) == ".js" {
			fmt.Fprintf(&links, "<link rel=\"modulepreload\" href=\"%s\">\n", name)
		}
	}
	page := all[""]
	page.body = bytes.Replace(page.body, []byte("<script type"), []byte(links.String()+"<script type"), 1)
	page.etag = etag(page.body)
	return page
}

func etag(body []byte) string {
	sum := sha256.Sum256(body)
	return `"` + hex.EncodeToString(sum[:8]) + `"`
}

func kindOf(name string) string {
	switch ext := path.Ext(name); ext {
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	default:
		return mime.TypeByExtension(ext)
	}
}

// IsFile reports whether Handler has a file of that name, "" for the page itself.
// Files show nothing of the workshop.
func IsFile(name string) bool {
	if name == "" {
		return true
	}
	stored := path.Join("assets", name)
	if isDeskFile(name) {
		stored = name
	}
	info, err := fs.Stat(assets, stored)
	return err == nil && !info.IsDir() && fs.ValidPath(name) && name != "index.html"
}

// PlaybackPath is where the player streams results from. A <video> element cannot send the tab's
// sign-in, so the handler at this path checks a ticket in the URL instead.
const PlaybackPath = "playback"

// IsPublic reports whether a GET request for name may reach Handler without a sign-in.
func IsPublic(name string) bool { return IsFile(name) || name == PlaybackPath }

func (h *page) file(w http.ResponseWriter, r *http.Request) {
	f, ok := h.files[strings.TrimPrefix(r.URL.Path, "/")]
	if !ok {
		answerError(w, cluster.Errorf(cluster.NotFound, "page not found"))
		return
	}
	head := w.Header()
	head.Set("Content-Type", f.kind)
	head.Set("Content-Security-Policy", policy)
	head.Set("X-Content-Type-Options", "nosniff")
	head.Set("Referrer-Policy", "no-referrer")
	// No page of this address that another one opened, or that opened it, gets hold
	// of this one: theirs run scripts of custom nodes.
	head.Set("Cross-Origin-Opener-Policy", "same-origin")
	head.Set("Cross-Origin-Resource-Policy", "same-origin")
	head.Set("X-Frame-Options", "DENY")
	head.Set("Cache-Control", "no-cache") // kept, but asked for again: a new build is seen at once
	head.Set("ETag", f.etag)
	if strings.Contains(r.Header.Get("If-None-Match"), f.etag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	_, _ = w.Write(f.body) // a reader that went away is not our failure
}

func (h *page) status(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, h.src.View().Filled())
}

func (h *page) troubles(w http.ResponseWriter, r *http.Request) {
	t, err := h.src.Troubles(r.Context(), r.URL.Query().Get("of"))
	if err != nil {
		answerError(w, err)
		return
	}
	answer(w, http.StatusOK, t.Filled())
}

func (h *page) do(w http.ResponseWriter, r *http.Request) {
	a, actor, err := asked(w, r)
	if err == nil {
		err = h.src.Do(r.Context(), actor, a)
	}
	if err != nil {
		answerError(w, err)
		return
	}
	answer(w, http.StatusOK, struct{}{})
}

// log answers what a worker's ComfyUI printed last.
func (h *page) log(w http.ResponseWriter, r *http.Request) {
	a, _, err := asked(w, r)
	var p status.Printed
	if err == nil {
		p, err = h.src.Printed(r.Context(), a.Worker, a.Lines)
	}
	if err != nil {
		answerError(w, err)
		return
	}
	p.Lines = append([]status.Line{}, p.Lines...) // the page walks them
	answer(w, http.StatusOK, p)
}

// pass makes a pass of a kind for the user of an Action.
func (h *page) pass(kind status.PassKind) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		a, actor, err := asked(w, r)
		var p status.Pass
		if err == nil {
			p, err = h.src.Pass(r.Context(), actor, a.User, kind)
		}
		if err != nil {
			answerError(w, err)
			return
		}
		answer(w, http.StatusOK, p)
	}
}

// asked reads what a button asks for, and who pressed it.
func asked(w http.ResponseWriter, r *http.Request) (a status.Action, actor string, err error) {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxAction)).Decode(&a); err != nil {
		return a, "", cluster.Errorf(cluster.Invalid, "the request body must be a JSON object with fields such as \"verb\", \"user\" and \"prompt_id\"")
	}
	if actor = cluster.Actor(r.Context()); actor == "" {
		return a, "", cluster.Errorf(cluster.Unauthorized, "sign in first")
	}
	return a, actor, nil
}

func answer(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v)
}

func answerError(w http.ResponseWriter, err error) {
	code := cluster.CodeOf(err)
	answer(w, code.Status(), cluster.Error{Code: code, Message: cluster.MessageOf(err)})
}
