// Package review is the dashboard's API for shared takes: listing and playing them, comments, and the
// screening playlist. Staff see only what was shared with the instructor or the class.
package review

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/held"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Service answers for one machine.
type Service struct {
	store   *shared.Store // nil on a GPU-only machine
	propose peer.Proposals
}

// New makes a Service. instructor is the username that opens the dashboard.
func New(n *node.Node, instructor cluster.User) *Service {
	if n.Core == nil {
		return &Service{}
	}
	return &Service{
		store:   shared.NewStore(n.Core.Machine, mirror{n.Core}, func(actor string) string { return held.By(actor, instructor) }),
		propose: n.Core.Propose,
	}
}

// mirror looks up a gateway's blob store on use, because it only exists once the server has started.
type mirror struct{ core *node.Core }

func (m mirror) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	return m.core.Mirror.Open(ctx, ref)
}

var errGPUOnly = cluster.Errorf(cluster.Forbidden, "Shared takes aren't available on a GPU-only machine. Open the dashboard on a server.")

// Operations returns those that any server can answer. Those of ServeFile are in package pictures.
func (s *Service) Operations() api.Table {
	return api.Table{
		api.Op("shares.list", "GET /api/shares", api.Staff, api.Raw[listRequest, listing]("", s.serveList), "List the takes shared with the instructor or the class."),
		api.Op("shares.set-playlist", "POST /api/shares/playlist", api.Staff, api.JSON(s.setPlaylist), "Set the screening playlist."),
		api.Op("shares.withdraw", "POST /api/shares/withdraw", api.Staff, api.JSON(s.withdraw), "Withdraw a shared take. Its owner keeps it, and gets a message.", &sharing.Withdraw{}).Needs("share"),
		api.Op("comments.list", "GET /api/shares/comments", api.Staff, api.JSON(s.comments), "List a shared take's comments.").Needs("share"),
		api.Op("comments.add", "POST /api/shares/comments", api.Staff, api.JSON(s.addComment), "Add a comment.").Needs("share", "text"),
		api.Op("comments.remove", "POST /api/shares/comments/remove", api.Staff, api.JSON(s.removeComment),
			"Delete a comment. Assistants can only delete their own.", &sharing.RemoveComment{}).Needs("share", "comment"),
	}.Requiring(func(ctx context.Context) error {
		switch {
		case s.store == nil:
			return errGPUOnly
		case cluster.Actor(ctx) == "":
			return cluster.Errorf(cluster.Unauthorized, "Sign in first.")
		}
		return nil
	})
}

func viewer(ctx context.Context) sharing.Person { return sharing.Staff(cluster.Actor(ctx)) }

// ServeFile serves the media of a take that is shared with staff, or its markers if the query has a
// format. The caller authenticates the request, and only calls it on a gateway, which has the files.
func (s *Service) ServeFile(w http.ResponseWriter, r *http.Request) error {
	ctx, query := r.Context(), r.URL.Query()
	share := shared.ParseID(query.Get("share"))
	if query.Has("format") {
		d, err := s.store.Markers(ctx, viewer(ctx), share, query.Get("format"))
		if err == nil {
			setHeader(w, d.Header)
			_, _ = w.Write(d.Body) // a reader that went away is not our failure
		}
		return err
	}
	m, err := s.store.Open(ctx, viewer(ctx), share, shared.VariantOf(query.Has))
	if err == nil {
		serve(w, r, m)
	}
	return err
}

// ServeInfo serves the description of a file, which need not be shared. The caller authorises the request.
func (s *Service) ServeInfo(w http.ResponseWriter, r *http.Request, f files.File) error {
	m, err := s.store.OpenInfo(r.Context(), f)
	if err == nil {
		serve(w, r, m)
	}
	return err
}

// ServePlayback serves the playback copy of a file, which need not be shared. The caller authorises the request.
func (s *Service) ServePlayback(w http.ResponseWriter, r *http.Request, f files.File) error {
	m, err := s.store.OpenPlayback(r.Context(), f)
	if err == nil {
		serve(w, r, m)
	}
	return err
}

func serve(w http.ResponseWriter, r *http.Request, m *shared.Media) {
	defer func() { _ = m.Close() }()
	setHeader(w, m.Header)
	w.Header().Set("ETag", `"`+m.ETag+`"`)
	http.ServeContent(w, r, "", time.Time{}, m)
}

func setHeader(w http.ResponseWriter, header map[string]string) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Security-Policy", web.FilePolicy)
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	for name, value := range header {
		w.Header().Set(name, value)
	}
}

type listing struct {
	shared.Listing
	Playlist []string `json:"playlist"`
}

func (s *Service) list(ctx context.Context, since string) listing {
	out := listing{s.store.List(viewer(ctx), since), []string{}}
	for _, v := range s.store.Playlist() {
		out.Playlist = append(out.Playlist, v.ID)
	}
	return out
}

type listRequest struct {
	Since string `query:"since"` // an earlier reply's version, to get only the changes
}

// serveList answers with the shares, or with those that changed after the version in the query.
func (s *Service) serveList(w http.ResponseWriter, r *http.Request) error {
	out := s.list(r.Context(), r.URL.Query().Get("since"))
	if !web.Accepts(r.Header.Get("Accept-Encoding"), "gzip") {
		site.Answer(w, http.StatusOK, out)
		return nil
	}
	setHeader(w, map[string]string{"Content-Type": "application/json", "Content-Encoding": "gzip", "Cache-Control": "no-store"})
	z := gzip.NewWriter(w)
	_ = json.NewEncoder(z).Encode(out) // both fail only if the client has disconnected
	_ = z.Close()
	return nil
}

type playlistRequest struct {
	Shares []string `json:"shares"`
}

func (s *Service) setPlaylist(ctx context.Context, in playlistRequest) (listing, error) {
	cmd := &sharing.SetPlaylist{}
	for _, id := range in.Shares {
		cmd.Shares = append(cmd.Shares, shared.ParseID(id))
	}
	if err := cluster.Commit(ctx, s.propose.As(cluster.Actor(ctx)), cmd); err != nil {
		return listing{}, err
	}
	return s.list(ctx, ""), nil
}

type shareRequest struct {
	Share string `json:"share"`
}

func (s *Service) withdraw(ctx context.Context, in shareRequest) (listing, error) {
	before, propose, id := s.store.Views(viewer(ctx)), s.propose.As(cluster.Actor(ctx)), shared.ParseID(in.Share)
	if err := cluster.Commit(ctx, propose, &sharing.Withdraw{Share: id, By: viewer(ctx)}); err != nil {
		return listing{}, err
	}
	if i := slices.IndexFunc(before, func(v shared.View) bool { return shared.ParseID(v.ID) == id }); i >= 0 {
		text := "I withdrew your shared take “" + before[i].Title + "”. You still have the take and its comments."
		if err := cluster.Commit(ctx, propose, &classroom.Say{Text: text, To: []cluster.User{before[i].Owner}}); err != nil {
			return listing{}, cluster.Errorf(cluster.Unavailable, "The take was withdrawn, but its owner couldn't be told. Send them a message.")
		}
	}
	return s.list(ctx, ""), nil
}

type commentsRequest struct {
	Share string `query:"share"`
}

func (s *Service) comments(ctx context.Context, in commentsRequest) (shared.Comments, error) {
	return s.store.Comments(viewer(ctx), shared.ParseID(in.Share))
}

type addRequest struct {
	shareRequest
	shared.NewComment
}

func (s *Service) addComment(ctx context.Context, in addRequest) (shared.Comments, error) {
	return s.store.AddComment(ctx, s.propose.As(cluster.Actor(ctx)), viewer(ctx), shared.ParseID(in.Share), in.NewComment)
}

type removeRequest struct {
	shareRequest
	Comment string `json:"comment"`
}

func (s *Service) removeComment(ctx context.Context, in removeRequest) (shared.Comments, error) {
	if refusal := api.Instructor("delete other people's comments").Check(ctx); refusal != nil {
		all, err := s.comments(ctx, commentsRequest{in.Share})
		if err != nil || !slices.ContainsFunc(all.Comments, func(c shared.Comment) bool { return c.Mine && c.ID == in.Comment }) {
			return shared.Comments{}, refusal
		}
	}
	return s.store.RemoveComment(ctx, s.propose.As(cluster.Actor(ctx)), viewer(ctx), shared.ParseID(in.Share), shared.ParseID(in.Comment))
}
