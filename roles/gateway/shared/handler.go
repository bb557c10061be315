package shared

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	rows "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/idempotency"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// MaxRequest bounds the body of a request about shares, in bytes.
const MaxRequest = 16 << 10

// Handler serves a participant's routes below /workshop/shared.
type Handler struct {
	Store      *Store
	Instructor cluster.User // the instructor's own workspace, which receives what is shared with staff
	Takes      *takes.Desk
	TakeRows   func(func(*rows.Table, *files.Table))
	History    func(context.Context, cluster.Ref) (comfy.HistoryEntry, error)
	Catalogue  func() *catalogue.Table
	Documents  *userdata.Store
	Media      *media.Store
	Propose    cluster.Proposer
	Quotas     *quota.Book
	// RenderTitle returns the title of a rendered cut, or "" for any other file. It may be nil.
	RenderTitle func(context.Context, cluster.User, *files.File) string
	Previews    previewServer // nil: none
}

// previewServer is a *render.Service.
type previewServer interface {
	ServePreview(c *web.Call, owner cluster.User, f files.File, cacheControl string)
}

func (h *Handler) viewer(u cluster.User) viewer {
	return viewer{person: sharing.Participant(u), alsoStaff: u == h.Instructor}
}

// find returns the share that the route names, or answers 404. Viewing someone's workspace does not
// extend to shares and comments, which belong to other people too.
func (h *Handler) find(c *web.Call) (entry, bool) {
	found, ok := h.lookUp(c)
	if !ok || c.ID.LooksAt() != "" {
		c.Fail(sharing.ErrNotShared)
		return entry{}, false
	}
	return found, true
}

func (h *Handler) lookUp(c *web.Call) (found entry, ok bool) {
	for _, viewer := range h.viewer(c.User).roles() {
		if e, err := h.Store.find(viewer, ParseID(c.Params["share"])); err == nil && !found.OwnedBy(sharing.Participant(c.User)) {
			found, ok = e, true
		}
	}
	return found, ok
}

func withRoute(v View) View {
	v.Route = "shared/" + v.ID + "/media"
	return v
}

// mayLog counts a request against the caller's share of the log, or refuses it.
func (h *Handler) mayLog(c *web.Call) bool {
	const overhead = 2 << 10
	if !h.Quotas.Of(c.User).Log(overhead + len(c.Body)) {
		c.Fail(quota.ErrTooMany)
		return false
	}
	return true
}

func answer(c *web.Call, v any, err error) {
	var body []byte
	if err == nil {
		body, err = json.Marshal(v)
	}
	if err != nil {
		c.Fail(err)
		return
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Compressed(body)
}

type classmate struct {
	User cluster.User `json:"user"`
	Name string       `json:"name"`
}

// List is GET /workshop/shared. With mine=1 it lists only the user's own shares, and with since=VERSION only
// what changed. A partial list includes the people only if one of the user's own shares changed.
func (h *Handler) List(c *web.Call) {
	var out struct {
		Listing
		Mine   []View      `json:"mine"`
		People []classmate `json:"people,omitzero"`
	}
	switch {
	case c.ID.LooksAt() != "": // see find
	case c.QueryArgs().Has("mine"):
		out.Shares = h.Store.ownViews(c.User)
	default:
		out.Listing = h.Store.list(h.viewer(c.User), string(c.QueryArgs().Peek("since")))
	}
	listed := out.Shares
	out.Shares, out.Mine = make([]View, 0, len(listed)), []View{}
	for _, v := range listed {
		if v.Mine {
			out.Mine = append(out.Mine, withRoute(v))
		} else {
			out.Shares = append(out.Shares, withRoute(v))
		}
	}
	if !out.Partial || len(out.Mine) > 0 {
		out.People = h.classmates(c.User)
	}
	answer(c, out, nil)
}

func (h *Handler) classmates(u cluster.User) []classmate {
	out := []classmate{}
	h.Store.tables.People(func(t *people.Table) {
		for _, p := range t.People() {
			if p.Name != u && p.Name != h.Instructor && !p.Disabled {
				out = append(out, classmate{p.Name, p.Called()})
			}
		}
	})
	slices.SortStableFunc(out, func(a, b classmate) int { return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return out
}

// Version changes when a user's list of shares does, so that their open pages fetch the changes. It is ""
// while the list is empty.
func (h *Handler) Version(u cluster.User) string {
	return formatVersion(h.Store.versions(h.viewer(u)).all)
}

// OwnVersion is like Version, but covers only the user's own shares.
func (h *Handler) OwnVersion(u cluster.User) string {
	return formatVersion(h.Store.versions(h.viewer(u)).own)
}

// Get is GET /workshop/shared/{share}.
func (h *Handler) Get(c *web.Call) {
	if e, ok := h.find(c); ok {
		answer(c, withRoute(h.Store.view(&e)), nil)
	}
}

// Withdraw is POST /workshop/shared/{share}/withdraw.
func (h *Handler) Withdraw(c *web.Call) {
	if _, exists := h.lookUp(c); !exists && h.isResent(c, "share") {
		answer(c, struct{}{}, nil)
	} else if e, ok := h.find(c); ok && h.mayLog(c) {
		_, err := web.Commit(asActor(c, &e), h.Propose, &sharing.Withdraw{Share: e.ID, By: e.viewer})
		answer(c, struct{}{}, err)
	}
}

// isResent reports whether a request has an ID, and its sender has already removed what a route parameter names.
func (h *Handler) isResent(c *web.Call, parameter string) (removed bool) {
	h.Store.tables.Sharing(func(t *sharing.Table, _ *files.Table) {
		for _, role := range h.viewer(c.User).roles() {
			removed = removed || t.RemovedBy(ParseID(c.Params[parameter]), role)
		}
	})
	return removed && idempotency.ID(c) != ""
}

// asActor puts what staff do into the activity log.
func asActor(c *web.Call, e *entry) context.Context {
	if e.viewer.Staff {
		return cluster.ActedBy(c, e.viewer.Name)
	}
	return c
}

// File is GET /workshop/shared/{share}/media.
func (h *Handler) File(c *web.Call) {
	e, ok := h.find(c)
	if !ok {
		return
	}
	if has := c.QueryArgs().Has; has("light") && VariantOf(has) == Original && h.Previews != nil {
		h.Previews.ServePreview(c, e.Owner, e.file, "no-store") // It has no metadata. Withdrawing must take effect immediately.
		return
	}
	m, err := h.Store.Open(c, e.viewer, e.ID, VariantOf(c.QueryArgs().Has))
	if err != nil {
		c.Fail(err)
		return
	}
	m.Serve(c)
}

// Comments is GET /workshop/shared/{share}/comments.
func (h *Handler) Comments(c *web.Call) {
	if e, ok := h.find(c); ok {
		answer(c, Comments{h.Store.comments(&e)}, nil)
	}
}

// AddComment is POST /workshop/shared/{share}/comments.
func (h *Handler) AddComment(c *web.Call) {
	var in NewComment
	if e, ok := h.find(c); ok && c.Read(&in) && h.mayLog(c) {
		if idempotency.ID(c) != "" && in.repeats(&e) {
			h.Comments(c)
			return
		}
		out, err := h.Store.AddComment(c, h.Propose, e.viewer, e.ID, in)
		answer(c, out, err)
	}
}

// RemoveComment is POST /workshop/shared/{share}/comments/{comment}/remove.
func (h *Handler) RemoveComment(c *web.Call) {
	if e, ok := h.find(c); ok && h.mayLog(c) {
		out, err := h.Store.RemoveComment(asActor(c, &e), h.Propose, e.viewer, e.ID, ParseID(c.Params["comment"]))
		if cluster.CodeOf(err) == cluster.NotFound && h.isResent(c, "comment") {
			h.Comments(c)
			return
		}
		answer(c, out, err)
	}
}

// MarkRead is POST /workshop/shared/{share}/read.
func (h *Handler) MarkRead(c *web.Call) {
	var in struct {
		Comment string `json:"comment"`
	}
	if e, ok := h.find(c); ok && c.Read(&in) && h.mayLog(c) {
		_, err := web.Commit(c, h.Propose, &sharing.MarkRead{Share: e.ID, Comment: ParseID(in.Comment), Owner: c.User})
		answer(c, struct{}{}, err)
	}
}

// Markers returns the handler of GET /workshop/shared/{share}/markers.FORMAT.
func (h *Handler) Markers(format string) func(*web.Call) {
	return func(c *web.Call) {
		e, ok := h.find(c)
		if !ok {
			return
		}
		d, err := h.Store.Markers(c, e.viewer, e.ID, format)
		if err != nil {
			c.Fail(err)
			return
		}
		for name, value := range d.Header {
			c.Response.Header.Set(name, value)
		}
		c.Response.SetBodyRaw(d.Body)
	}
}
