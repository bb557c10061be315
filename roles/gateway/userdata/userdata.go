package userdata

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Store is what each user's pages keep: settings and documents, workflows above all.
type Store struct{ cfg Config }

// Config of a Store.
type Config struct {
	Files     func(func(*files.Table))
	Classroom func(func(*classroom.Table))
	Blobs     blob.Store
	Propose   cluster.Proposer
	Quotas    *quota.Book
	Templates func() *templates.Set
	Newest    func(context.Context) error                      // returns when all is known here that was committed before; nil: it always is
	Asset     func(ctx *fasthttp.RequestCtx, path string) bool // answers with a file of the frontend, if there is one
	Classes   func() *workflow.ObjectInfo                      // names the fields that hold API keys; nil: no node definitions are known
	Logger    *slog.Logger
}

// New makes a Store.
func New(cfg Config) *Store { return &Store{cfg} }

// workflowsDir is where the workshop's templates show up.
const workflowsDir = "workflows"

// userFileInfo is ComfyUI's description of a userdata file; times are
// milliseconds.
type userFileInfo struct {
	Path     string `json:"path"`
	Size     int64  `json:"size"`
	Modified int64  `json:"modified"`
	Created  int64  `json:"created"`
}

// tree lists a user's files below dir ("" = all) by path: their own, and those that are lent
// to them.
func (ud *Store) tree(u cluster.User, dir string) []userFileInfo {
	var own []files.Doc
	ud.cfg.Files(func(t *files.Table) { own = t.Docs(u, dir) })
	var out []userFileInfo
	for _, d := range own {
		if !d.Gone {
			out = append(out, userFileInfo{d.Path, d.Size, d.Modified, d.Created})
		}
	}
	for _, l := range ud.lent(u) {
		if !l.theirs && (dir == "" || strings.HasPrefix(l.path, dir+"/")) {
			out = append(out, userFileInfo{l.path, l.size, l.modified, l.modified})
		}
	}
	slices.SortFunc(out, func(a, b userFileInfo) int { return cmp.Compare(a.Path, b.Path) })
	return out
}

// ListUserdata is GET /userdata?dir=.
func (ud *Store) ListUserdata(c *web.Call) {
	a := c.QueryArgs()
	dir := string(a.Peek("dir"))
	if dir == "" {
		c.Plain(fasthttp.StatusBadRequest, "Directory not provided")
		return
	}
	dir, err := files.CleanPath(strings.TrimSuffix(dir, "/"))
	if err != nil {
		c.Plain(fasthttp.StatusForbidden, "Invalid directory")
		return
	}
	recurse, full, split := a.GetBool("recurse"), a.GetBool("full_info"), a.GetBool("split")
	found := []userFileInfo{}
	for _, f := range ud.tree(c.User, dir) {
		f.Path = strings.TrimPrefix(f.Path, dir+"/")
		// A glob passes over names that begin with a dot.
		if strings.HasPrefix(f.Path, ".") || strings.Contains(f.Path, "/.") || !recurse && strings.Contains(f.Path, "/") {
			continue
		}
		found = append(found, f)
	}
	if len(found) == 0 && !ud.hasDir(c.User, dir) {
		c.Plain(fasthttp.StatusNotFound, "Directory not found")
		return
	}
	switch {
	case full:
		c.Answer(found)
	case split:
		out := make([][]string, len(found))
		for i, f := range found {
			out[i] = append([]string{f.Path}, strings.Split(f.Path, "/")...)
		}
		c.Answer(out)
	default:
		out := make([]string, len(found))
		for i, f := range found {
			out[i] = f.Path
		}
		c.Answer(out)
	}
}

// hasDir says that workflows is always there: a page that saves its first
// workflow must not be told that its folder does not exist.
func (ud *Store) hasDir(u cluster.User, dir string) bool {
	return dir == workflowsDir || dir == "subgraphs" || len(ud.tree(u, dir)) > 0
}

// ListUserdataV2 is GET /v2/userdata?path=: the tree with its folders.
func (ud *Store) ListUserdataV2(c *web.Call) {
	dir := strings.Trim(string(c.QueryArgs().Peek("path")), "/")
	if dir != "" {
		var err error
		if dir, err = files.CleanPath(dir); err != nil {
			c.Plain(fasthttp.StatusForbidden, "Invalid path")
			return
		}
	}
	type entry struct {
		Name     string  `json:"name"`
		Path     string  `json:"path"`
		Type     string  `json:"type"`
		Size     *int64  `json:"size,omitempty"`
		Modified float64 `json:"modified,omitempty"`
	}
	out, seen := []entry{}, map[string]bool{}
	for _, f := range ud.tree(c.User, dir) {
		rest := strings.TrimPrefix(strings.TrimPrefix(f.Path, dir), "/")
		base := strings.TrimSuffix(f.Path, rest)
		for i, r := range rest {
			if folder := base + rest[:i]; r == '/' && !seen[folder] {
				seen[folder] = true
				out = append(out, entry{Name: folder[strings.LastIndexByte(folder, '/')+1:], Path: folder, Type: "directory"})
			}
		}
		out = append(out, entry{Name: f.Path[strings.LastIndexByte(f.Path, '/')+1:], Path: f.Path, Type: "file", Size: &f.Size, Modified: float64(f.Modified) / 1000})
	}
	if len(out) == 0 && dir != "" && !ud.hasDir(c.User, dir) {
		c.Plain(fasthttp.StatusNotFound, "Directory not found")
		return
	}
	slices.SortStableFunc(out, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)))
	})
	c.Answer(out)
}

var (
	encodedBackslash = strings.NewReplacer("%5C", "%2F", "%5c", "%2F")
	documentRoute    = regexp.MustCompile(`^(?:/[^/]+)?(?:/api)?/userdata/`) // may begin with a username
)

// WithSlashes turns the backslashes in a document's name into folder separators, as ComfyUI does
// on Windows. It takes a request's path as sent, and returns those of other routes unchanged.
func WithSlashes(rawPath string) string {
	if !strings.Contains(rawPath, "%5") || !documentRoute.MatchString(rawPath) {
		return rawPath
	}
	return encodedBackslash.Replace(rawPath)
}

// docPath is the {file} of a userdata route, decoded once by the router: pages
// encode once, and a name may hold a '%'. A tab counts as a space, and a doubled slash as one.
func docPath(c *web.Call, param string) (string, bool) {
	p := strings.ReplaceAll(c.Params[param], "\t", " ")
	clean, err := files.CleanPath(p)
	if err != nil || strings.HasSuffix(p, "/") {
		c.Plain(fasthttp.StatusBadRequest, "Invalid file path. Use a name of up to 255 bytes without control characters, and don't start or end it with a slash.")
		return "", false
	}
	return clean, true
}

// newestWithin bounds the wait for what was done at other gateways.
const newestWithin = 5 * time.Second

// notLent refuses, with Conflict, to make a document where one stands that is lent. This
// gateway's copy of the table must be the newest for that: the user may have removed it at
// another one.
func (ud *Store) notLent(c *web.Call, path string) error {
	if l, ok := ud.lentAt(c.User, path); !ok || l.theirs {
		return nil
	}
	if ud.catchUp(c) != nil {
		return cluster.Errorf(cluster.Unavailable, "Couldn't check whether this workflow name is already in use. Nothing was changed. Try again in a moment.")
	}
	if l, ok := ud.lentAt(c.User, path); !ok || l.theirs {
		return nil
	}
	return cluster.Errorf(cluster.Conflict, "File already exists")
}

// Template is the workshop's workflow that stands at a path of everybody's
// documents until they replace it, nil if there is none. It must not be changed.
func (ud *Store) Template(path string) []byte {
	name, ok := strings.CutPrefix(path, workflowsDir+"/")
	if t := ud.cfg.Templates().ByName[name]; ok && t != nil {
		return t.Data
	}
	return nil
}

// Document reads a document of the caller's, or what is lent to them there.
func (ud *Store) Document(c *web.Call, path string) (io.ReadCloser, int64, error) {
	return ud.document(c, c.User, path)
}

// document opens a user's document, without its API keys if ctx is a viewer's.
func (ud *Store) document(ctx context.Context, u cluster.User, path string) (io.ReadCloser, int64, error) {
	r, size, err := ud.storedDocument(ctx, u, path)
	filter := redact.For(ctx)
	if err != nil || filter == nil {
		return r, size, err
	}
	defer r.Close()
	raw, err := io.ReadAll(r)
	raw = filter.Document(raw)
	return io.NopCloser(bytes.NewReader(raw)), int64(len(raw)), err
}

func (ud *Store) storedDocument(ctx context.Context, u cluster.User, path string) (io.ReadCloser, int64, error) {
	var d files.Doc
	var own bool
	ud.cfg.Files(func(t *files.Table) { d, own = t.Doc(u, path) })
	switch {
	case own && !d.Gone && d.Ref != "":
		f, err := ud.cfg.Blobs.Open(ctx, d.Ref)
		if errors.Is(err, blob.ErrLost) {
			return nil, 0, cluster.Errorf(cluster.Conflict, "This workflow is lost: no server or backup has a copy. Open it from one of its takes, and save it again.")
		}
		if err != nil {
			// The row says that it exists: not found would invite a page to replace it.
			return nil, 0, fmt.Errorf("the document's contents are missing from storage: %s", err.Error()) // its code, NotFound, must not get out
		}
		return f, f.Size(), nil
	case own && !d.Gone:
		return io.NopCloser(bytes.NewReader(d.Data)), int64(len(d.Data)), nil
	}
	l, ok := ud.lentAt(u, path)
	if !ok || l.theirs {
		return nil, 0, cluster.Errorf(cluster.NotFound, "no such file")
	}
	raw, err := l.read()
	return io.NopCloser(bytes.NewReader(raw)), int64(len(raw)), err
}

// Read is GET /userdata/{file}.
func (ud *Store) Read(c *web.Call) {
	path, ok := docPath(c, "file")
	if !ok {
		return
	}
	r, size, err := ud.Document(c, path)
	switch cluster.CodeOf(err) {
	case "":
	case cluster.NotFound:
		if path == userCSS {
			noCSS(c)
			return
		}
		if path == nodeTemplates {
			c.JSON([]byte("[]"))
			return
		}
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
		return
	default:
		c.Fail(err)
		return
	}
	ud.OpenHandout(c, path)
	if l, ok := ud.lentAt(c.User, path); ok && l.handout == nil && !l.theirs {
		c.Response.Header.Set("Workshop-Template", "true") // ComfyUI's page opens it as unsaved work.
	}
	c.SetContentType(documentType(path))
	if path != userCSS {
		c.Response.Header.Set(fasthttp.HeaderContentDisposition, "attachment")
	}
	c.SetBodyStream(r, int(size))
}

// nodeTemplates holds the groups of nodes that a user has saved for reuse. Every page loads it, and a
// 404 would appear as an error in the browser's console.
const nodeTemplates = "comfy.templates.json"

// userCSS is the one document that every page loads, whether there is one or
// not.
const userCSS = "user.css"

// Styles is GET /user.css, beside the page.
func (ud *Store) Styles(c *web.Call) {
	own := false
	ud.cfg.Files(func(t *files.Table) { _, own = t.Doc(c.User, userCSS) })
	if !own && ud.cfg.Asset(c.RequestCtx, userCSS) {
		return
	}
	c.Params = map[string]string{"file": userCSS}
	ud.Read(c)
}

// noCSS is an empty style sheet: with nosniff, a text saying "not found" would
// stand as an error in every console.
func noCSS(c *web.Call) {
	c.SetContentType(documentType(userCSS))
	c.SetStatusCode(fasthttp.StatusOK)
}

// documentType never lets a document of a user run in the page's origin.
func documentType(path string) string {
	switch {
	case strings.HasSuffix(path, ".json"):
		return "application/json"
	case path == userCSS:
		return "text/css; charset=utf-8"
	}
	return "application/octet-stream"
}

// PutUserdata is POST /userdata/{file}?overwrite=&full_info=&if_checksum=.
func (ud *Store) PutUserdata(c *web.Call) {
	path, ok := docPath(c, "file")
	if !ok {
		return
	}
	if args := c.QueryArgs(); args.Has("if_checksum") {
		ud.answerDoc(c, ud.putIfUnchanged(c, path, string(args.Peek("if_checksum"))), path)
		return
	}
	overwrite := string(c.QueryArgs().Peek("overwrite")) != "false"
	if !overwrite {
		if err := ud.notLent(c, path); err != nil {
			ud.answerDoc(c, err, path)
			return
		}
	}
	defer ud.cfg.Quotas.Of(c.User).Change()()
	cmd, err := ud.putDoc(c, &files.PutDoc{User: c.User, Path: path, IfAbsent: !overwrite}, c.Body)
	if err != nil {
		ud.answerDoc(c, err, path)
		return
	}
	ud.commitDoc(c, cmd, path)
}

// putDoc completes the command that writes a document. Its bytes are a blob when they
// are too many for a row, and stored only if the user has room for them. Whether there
// is a document already is for the log to say: this gateway may not have heard that it
// was deleted at another one.
func (ud *Store) putDoc(ctx context.Context, cmd *files.PutDoc, raw []byte) (*files.PutDoc, error) {
	cmd.Size = int64(len(raw))
	own, inline := ud.cfg.Quotas.Of(cmd.User), false
	var err error
	ud.cfg.Files(func(t *files.Table) {
		err = t.Fits(cmd)
		inline = t.Inline(cmd)
	})
	switch {
	case err != nil:
		return nil, err
	case inline && own.Log(len(raw)):
		cmd.Data = raw
		return cmd, nil
	}
	if err := own.RoomForDocument(cmd.Size); err != nil {
		return nil, err
	}
	cmd.Ref, cmd.Size, err = ud.cfg.Blobs.Put(ctx, bytes.NewReader(raw), cmd.Size)
	own.Lately(cmd.Size)
	return cmd, err
}

// commitDoc commits a change of documents and answers with the file as ComfyUI
// does: its path, or its description.
func (ud *Store) commitDoc(c *web.Call, cmd cluster.Command, path string) {
	_, err := web.Commit(c, ud.cfg.Propose, cmd)
	ud.answerDoc(c, err, path)
}

func (ud *Store) answerDoc(c *web.Call, err error, path string) {
	switch cluster.CodeOf(err) {
	case "":
	case cluster.Conflict:
		c.Plain(fasthttp.StatusConflict, cluster.MessageOf(err))
		return
	case cluster.NotFound:
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
		return
	default:
		c.Fail(err)
		return
	}
	if !c.QueryArgs().GetBool("full_info") {
		c.Answer(path)
		return
	}
	var d files.Doc
	ud.cfg.Files(func(t *files.Table) { d, _ = t.Doc(c.User, path) })
	c.Answer(userFileInfo{path, d.Size, d.Modified, d.Created})
}

// MoveUserdata is POST /userdata/{file}/move/{dest}.
func (ud *Store) MoveUserdata(c *web.Call) {
	from, ok := docPath(c, "file")
	if !ok {
		return
	}
	to, ok := docPath(c, "dest")
	if !ok {
		return
	}
	overwrite := string(c.QueryArgs().Peek("overwrite")) != "false"
	if !overwrite {
		if err := ud.notLent(c, to); err != nil {
			ud.answerDoc(c, err, to)
			return
		}
	}
	l, isLent := ud.lentAt(c.User, from)
	cmd := &files.MoveDoc{User: c.User, From: from, To: to, Overwrite: overwrite, Template: isLent}
	if isLent && !l.theirs {
		if err := ud.carry(c, cmd, l); err != nil {
			c.Fail(err)
			return
		}
	}
	ud.commitDoc(c, cmd, to)
}

// carry gives a command that moves what is lent its bytes. What is too large for that becomes
// the user's own first.
func (ud *Store) carry(c *web.Call, cmd *files.MoveDoc, l lent) error {
	raw, err := l.read()
	if err != nil || len(raw) <= files.MaxInline {
		cmd.Data = raw
		return err
	}
	own, err := ud.putDoc(c, &files.PutDoc{User: c.User, Path: cmd.From}, raw)
	if err == nil {
		_, err = web.Commit(c, ud.cfg.Propose, own)
	}
	return err
}

// DeleteUserdata is DELETE /userdata/{file}.
func (ud *Store) DeleteUserdata(c *web.Call) {
	path, ok := docPath(c, "file")
	if !ok {
		return
	}
	_, isLent := ud.lentAt(c.User, path)
	_, err := web.Commit(c, ud.cfg.Propose, &files.DeleteDoc{User: c.User, Path: path, Template: isLent})
	switch cluster.CodeOf(err) {
	case "":
		c.Empty(fasthttp.StatusNoContent)
	case cluster.NotFound:
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
	default:
		c.Fail(err)
	}
}
