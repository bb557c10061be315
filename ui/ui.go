// Package ui is the dashboard: one page of plain ES modules, embedded as they
// are written, and the feed that keeps it live. It promises to work under any
// path prefix, to load nothing from anywhere else and to show when what it
// shows is old. It refuses to decide who may look or act: whoever serves the
// Handler has checked that and says who it is with As.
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
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// maxAction bounds the body of a button, in bytes.
const maxAction = 64 << 10

// Source is where the page gets its numbers and hands its buttons on. View is
// called up to four times a second while somebody looks, and may wait two seconds
// at most; Do commits and audits under actor; Pass lets a participant in without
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

// Handler serves the dashboard's files and these routes, without the built-in ones.
func (room Room) Handler() http.Handler {
	mux := &router{ServeMux: http.NewServeMux()}
	for pattern, f := range room {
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

// PlaybackPath is where the player streams results from. A <video> element cannot send the tab's
// sign-in, so the handler at this path checks a ticket in the URL instead.
const PlaybackPath = "playback"

// IsPublic reports whether a GET request for name may reach Handler without a sign-in.
func IsPublic(name string) bool { return IsFile(name) || name == PlaybackPath }

// SourceRoutes returns the built-in routes, which a Source answers.
func SourceRoutes(src Source) Room {
	pass := func(kind status.PassKind) http.HandlerFunc {
		return serveAction(func(ctx context.Context, a status.Action) (any, error) {
			if a.User == "" && (len(a.Users) > 0 || strings.HasPrefix(a.Scope, "user/")) { // It would be the instructor's.
				return nil, cluster.Errorf(cluster.Invalid, "Specify one participant in the \"user\" field.")
			}
			return src.Pass(ctx, cluster.Actor(ctx), a.User, kind)
		})
	}
	return Room{
		"GET /api/events": serveEvents(src),
		"GET /api/status": func(w http.ResponseWriter, r *http.Request) { answer(w, viewFor(r, src.View()).Filled(), nil) },
		"GET /api/troubles": func(w http.ResponseWriter, r *http.Request) {
			t, err := src.Troubles(r.Context(), r.URL.Query().Get("of"))
			answer(w, t.Filled(), err)
		},
		"POST /api/link":  pass(status.PassLink),
		"POST /api/token": pass(status.PassToken),
		"POST /api/do": serveAction(func(ctx context.Context, a status.Action) (any, error) {
			return struct{}{}, src.Do(ctx, cluster.Actor(ctx), a)
		}),
		"POST /api/log": serveAction(func(ctx context.Context, a status.Action) (any, error) {
			p, err := src.Printed(ctx, a.Worker, a.Lines)
			p.Lines = append([]status.Line{}, p.Lines...) // the page walks them
			return p, err
		}),
	}
}

func serveAction(run func(context.Context, status.Action) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var reply any
		a, err := ReadAction(w, r)
		if err == nil {
			reply, err = run(r.Context(), a)
		}
		answer(w, reply, err)
	}
}

// limiting matches field names that ask for a dry run, or say who or what an action is for.
var limiting = regexp.MustCompile(`(?i)^(dry.?(run)?|preview|simulate|undo|only|except|exclude|to|for|who|` +
	`(name|user|person|people|participant|student|account|owner|recipient|target|scope|job|prompt|worker|gpu|node|machine|host)[-_]?(name|id)?s?)$`)

// ReadAction reads the request of a signed-in caller. Released clients may add fields of their own, so
// an unknown one is refused only if the action would do more without it.
func ReadAction(w http.ResponseWriter, r *http.Request) (a status.Action, _ error) {
	var raw json.RawMessage
	var fields map[string]any
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxAction)).Decode(&raw)
	if err != nil || json.Unmarshal(raw, &a) != nil || json.Unmarshal(raw, &fields) != nil {
		return a, cluster.Errorf(cluster.Invalid, "the request body must be a JSON object with fields such as \"verb\", \"user\" and \"prompt_id\"")
	}
	if cluster.Actor(r.Context()) == "" {
		return a, cluster.Errorf(cluster.Unauthorized, "sign in first")
	}
	known := []string{"user", "users", "scope", "jobs", "prompt_id", "worker", "node"}
	for name, value := range fields {
		if value != nil && value != false && value != "" && limiting.MatchString(name) && !slices.Contains(known, strings.ToLower(name)) {
			return a, cluster.Errorf(cluster.Invalid, "The field %q isn't supported, so nothing was changed. Actions have no dry run, and can only be limited by %s.", name, strings.Join(known, ", "))
		}
	}
	return a, nil
}

func answer(w http.ResponseWriter, reply any, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if err != nil {
		w.WriteHeader(cluster.CodeOf(err).Status())
		reply = cluster.Error{Code: cluster.CodeOf(err), Message: cluster.MessageOf(err)}
	}
	_ = json.NewEncoder(w).Encode(reply)
}
