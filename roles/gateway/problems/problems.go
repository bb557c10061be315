// Package problems remembers what did not work for whom, for the instructor, and what helps.
// It keeps no names of files and nothing that people wrote.
//
//	problems.go  the last refused or failed requests    cures.go  what to do about them
package problems

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// perUser bounds what is remembered.
const perUser = 50

// Book remembers them, and logs them.
type Book struct {
	log  *slog.Logger
	now  func() time.Time
	mu   sync.Mutex
	user map[cluster.User][]status.Request // newest last
}

// New makes a Book in which nothing stands.
func New(log *slog.Logger, now func() time.Time) *Book {
	return &Book{log: log, now: now, user: map[cluster.User][]status.Request{}}
}

func (p *Book) add(one status.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := append(p.user[one.User], one)
	if over := len(list) - perUser; over > 0 {
		list = append([]status.Request(nil), list[over:]...)
	}
	p.user[one.User] = list
}

// Find finds problems: the last of a user, or those whose error id begins
// with id. Newest first.
func (p *Book) Find(u cluster.User, id string) (out []status.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for user, list := range p.user {
		for _, one := range list {
			if user == u || id != "" && strings.HasPrefix(one.ID, id) {
				out = append(out, one)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b status.Request) int { return cmp.Compare(b.At, a.At) })
	return out
}

// ForgetBefore drops the requests from before a time, in milliseconds since 1970.
func (p *Book) ForgetBefore(at int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for u, list := range p.user {
		if p.user[u] = slices.DeleteFunc(list, func(r status.Request) bool { return r.At < at }); len(p.user[u]) == 0 {
			delete(p.user, u)
		}
	}
}

// All are the last refused or failed requests of every user, newest first
// for each.
func (p *Book) All() map[cluster.User][]status.Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := make(map[cluster.User][]status.Request, len(p.user))
	for u, list := range p.user {
		for i := len(list) - 1; i >= 0; i-- {
			out[u] = append(out[u], list[i])
		}
	}
	return out
}

// expected are answers >= 400 that a healthy page gets at every load, and "not ready"
// as a node says when it is asked for that.
func expected(path string, status int) bool {
	if path == "/healthz" && status == fasthttp.StatusServiceUnavailable {
		return true
	}
	if status != fasthttp.StatusNotFound {
		return status == fasthttp.StatusUnauthorized
	}
	for _, tail := range []string{"user.css", "comfy.templates.json", ".index.json", "favicon.ico", "index_logo.json", "fuse_options.json", "/userdata"} {
		if strings.HasSuffix(path, tail) {
			return true
		}
	}
	return false
}

// intended reports whether a refusal is the workshop working as the instructor set it up: the course
// has ended, or the dashboard itself refused an assistant, which leaves the gateway without an error.
func intended(path string, status int, err error) bool {
	if status != fasthttp.StatusForbidden {
		return false
	}
	if err == nil {
		return strings.HasPrefix(path, "/admin/")
	}
	return errors.Is(err, course.ErrEnded)
}

// asksPageForKey reports whether a refusal is the normal first step of a paid job, after which the page sends its key.
func asksPageForKey(ctx *fasthttp.RequestCtx, err error) bool {
	return isPromptError(err) && promptErrorType(err) == "comfy_key_required" && len(ctx.Request.Header.Peek("Comfyume-User")) > 0
}

// Note logs a request that failed and remembers it for the dashboard. Names in
// the query and bodies are the user's own business and are not kept.
func (p *Book) Note(ctx *fasthttp.RequestCtx) {
	code := ctx.Response.StatusCode()
	if code < 400 {
		return
	}
	path := web.ToldPath(ctx)
	if expected(path, code) {
		return
	}
	user, _ := ctx.UserValue(web.UserKey).(cluster.User)
	id, _ := ctx.UserValue(web.CorrelationKey).(string)
	err, _ := ctx.UserValue(web.ProblemKey).(error)
	if asksPageForKey(ctx, err) {
		return
	}
	level := slog.LevelInfo
	if code >= 500 {
		level = slog.LevelError
	}
	route, _ := ctx.UserValue(web.RouteKey).(string)
	p.log.Log(ctx, level, "request failed", "user", user, "method", string(ctx.Method()), "path", path, "status", code, "id", id, "err", errText(err))
	if user != "" && !intended(string(ctx.Path()), code, err) {
		fix := cureOf(code, err) // It names the user up to twice.
		p.add(status.Request{
			At: p.now().UnixMilli(), User: user, Method: string(ctx.Method()), Route: route, Path: path, Status: code,
			Text: saved.RemoveKeysFromText(problemText(err, code), nil), Cure: fix.Say(user, user), Advice: fix.Advice(), ID: id,
		})
	}
}

// errText is for the operator. A refused workflow's details name values that
// the user typed, so only its type is logged.
func errText(err error) string {
	if err == nil {
		return ""
	}
	var known *cluster.Error
	if errors.As(err, &known) || cluster.CodeOf(err).Status() >= 500 && !isPromptError(err) {
		return err.Error()
	}
	return promptErrorType(err)
}

func problemText(err error, status int) string {
	switch {
	case err == nil:
		return fasthttp.StatusMessage(status)
	case isPromptError(err):
		return promptErrorMessage(err)
	}
	return cluster.MessageOf(err)
}

func isPromptError(err error) bool {
	var p *comfy.PromptError
	return errors.As(err, &p)
}

// promptErrorType is what may be logged of a refused workflow.
func promptErrorType(err error) string {
	var p *comfy.PromptError
	if errors.As(err, &p) {
		return p.Detail.Type
	}
	return err.Error()
}

// promptErrorMessage is what the instructor may read of it: the sentence and
// which kinds of node are concerned, never the values.
func promptErrorMessage(err error) string {
	var p *comfy.PromptError
	if !errors.As(err, &p) {
		return ""
	}
	text := p.Detail.Message
	for id, n := range p.Nodes {
		for _, e := range n.Errors {
			text += "; node " + id + " (" + n.ClassType + "): " + e.Message
		}
	}
	return text
}
