// Package ui is the dashboard: one page of plain ES modules, embedded as they
// are written, and the feed that keeps it live. It promises to work under any
// path prefix, to load nothing from anywhere else and to show when what it
// shows is old. It refuses to decide who may look or act: whoever serves the
// Handler has checked that and says who it is with As.
//
//	ui.go  its requests    files.go  the page and its files    feed.go  what keeps it live
//
// The pages of participants stand in desk and are made of the same parts; who serves them
// takes them from DeskFiles. The dashboard in turn uses their player, which it serves below ./desk/.
//
// In assets/js: app.js draws the page that the address names; store.js has the facts;
// status.js, class-state.js and facts.js alone decide what they mean; views shows them,
// verbs is all that can be done, parts what both are made of.
//
//	GET  ./            the page      GET ./js/…, ./css/…    its modules and styles
//	GET  ./v/DIGEST/js/…, ./v/DIGEST/css/…        the same, cached permanently
//	GET  ./api/status  a View        GET ./api/events  View, then what changes
//	GET  ./api/troubles?of=NAME_OR_ERROR_ID        Troubles
//	POST ./api/do      an Action     POST ./api/link, ./api/token     a Pass
//
// What a part of the workshop answers there by itself it brings as a Room.
package ui

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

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
// in the audit. A room's route replaces a built-in one with the same pattern.
func Handler(src Source, rooms ...Room) http.Handler {
	h := &page{src: src, feed: newFeed(src)}
	mux := &router{ServeMux: http.NewServeMux()}
	own := Room{
		"GET /api/status": h.status, "GET /api/events": h.feed.serve, "GET /api/troubles": h.troubles,
		"POST /api/do": h.do, "POST /api/link": h.pass(status.PassLink), "POST /api/token": h.pass(status.PassToken), "POST /api/log": h.log,
	}
	for _, room := range rooms {
		maps.Copy(own, room)
	}
	for pattern, f := range own {
		mux.Handle(pattern, http.NewCrossOriginProtection().Handler(f))
		mux.patterns = append(mux.patterns, pattern)
	}
	mux.HandleFunc("GET /", serveFile)
	return mux
}

type router struct {
	*http.ServeMux
	patterns []string
}

// Routes lists the patterns that a handler made by Handler answers, apart from the page's files.
func Routes(h http.Handler) []string { return slices.Clone(h.(*router).patterns) }

type page struct {
	src  Source
	feed *feed
}

// PlaybackPath is where the player streams results from. A <video> element cannot send the tab's
// sign-in, so the handler at this path checks a ticket in the URL instead.
const PlaybackPath = "playback"

// IsPublic reports whether a GET request for name may reach Handler without a sign-in.
func IsPublic(name string) bool { return IsFile(name) || name == PlaybackPath }

func (h *page) status(w http.ResponseWriter, r *http.Request) {
	answer(w, http.StatusOK, viewFor(r, h.src.View()).Filled())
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
		if err == nil && a.User == "" && (len(a.Users) > 0 || strings.HasPrefix(a.Scope, "user/")) { // It would be the instructor's.
			err = cluster.Errorf(cluster.Invalid, "Specify one participant in the \"user\" field.")
		}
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
