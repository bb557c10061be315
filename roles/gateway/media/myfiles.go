package media

import (
	"bytes"
	"cmp"
	_ "embed"
	"html/template"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// MaxPicked bounds what the page of files sends, in bytes.
const MaxPicked = 1 << 20

// maxListed bounds what a page of files shows, the largest first.
const maxListed = 200

// myFile is one line of a person's page of files.
type myFile struct {
	ID, Value, Name, Kind, Size, Day, Link, Take string
	InCut                                        bool
}

//go:embed myfiles.html
var filesHTML string

var (
	filesContent = template.Must(template.New("files").Parse(filesHTML))
	filesPage    = sync.OnceValue(func() func(*web.Call, []byte) { return desk.Filled("files") })
)

// FilesPage is GET /workshop/files: what of a person's takes the space.
func (m *Store) FilesPage(c *web.Call) {
	all, used := m.largest(c.User)
	inCut := func(*files.File) bool { return false }
	if m.cfg.InCut != nil {
		inCut = m.cfg.InCut(c, c.User)
	}
	var labels map[files.Place]string
	if m.cfg.Labels != nil {
		labels = m.cfg.Labels(c)
	}
	var rows []myFile
	for _, f := range all[:min(len(all), maxListed)] {
		id, kind := m.cfg.FileID(&f), "Upload"
		switch {
		case f.Place.Area != files.Input:
			kind = "Result"
		case m.isLeadIn(c.User, &f):
			id, kind = "", "Working file of a continued shot" // Variations extract it again.
		}
		name := f.Place.Name
		if f.Place.Subfolder != "" {
			name = f.Place.Subfolder + "/" + name
		}
		link := url.Values{"filename": {f.Place.Name}, "subfolder": {f.Place.Subfolder}, "type": {string(f.Place.Area)}}
		rows = append(rows, myFile{id, valueOf(f), name, kind, humanize.Bytes(uint64(max(0, f.Size))), c.TimeZone.Day(time.UnixMilli(f.Created)), "/" + string(c.User) + "/view?" + link.Encode(), labels[f.Place], inCut(&f)})
	}
	bound := ""
	if m.cfg.Bound != nil {
		if n := m.cfg.Bound(c.User); n > 0 {
			bound = humanize.Bytes(uint64(n))
		}
	}
	var content bytes.Buffer
	err := filesContent.Execute(&content, map[string]any{
		"Bound": bound, "TimeZone": c.TimeZone.Name(),
		"Rows": rows, "More": len(all) - len(rows), "Total": humanize.Bytes(uint64(used.Total())),
		"Results": humanize.Bytes(uint64(used.Outputs)), "Uploads": humanize.Bytes(uint64(used.Inputs)), "Documents": humanize.Bytes(uint64(used.Docs)),
	})
	if err != nil {
		c.Fail(err)
		return
	}
	filesPage()(c, content.Bytes())
}

// isLeadIn reports whether an upload is a video that was extracted from another.
func (m *Store) isLeadIn(u cluster.User, upload *files.File) (is bool) {
	m.cfg.Files(func(t *files.Table) {
		is = strings.HasSuffix(upload.Place.Name, ".mov") && lineage.IsFrame(t, u, upload.Ref)
	})
	return is
}

// largest are a person's results and uploads.
func (m *Store) largest(u cluster.User) (all []files.File, used files.Used) {
	m.cfg.Files(func(t *files.Table) {
		all, used = append(t.Files(u, files.Output), t.Files(u, files.Input)...), t.Used(u)
	})
	slices.SortStableFunc(all, func(a, b files.File) int { return cmp.Compare(b.Size, a.Size) })
	return all, used
}

// valueOf names a file in the form, with what it was when it was shown.
func valueOf(f files.File) string {
	return strings.Join([]string{string(f.Ref), string(f.Place.Area), f.Place.Subfolder, f.Place.Name}, "|")
}

// Remove removes one file, if it is what it was when f was read.
func (m *Store) Remove(c *web.Call, f files.File) error {
	_, err := web.Commit(c, m.cfg.Propose, &files.Remove{User: c.User, Files: []files.Picked{{Ref: f.Ref, Place: f.Place}}})
	return err
}

// RemoveFiles is the form's answer. What is not theirs, or another by now, stays.
func (m *Store) RemoveFiles(c *web.Call) {
	form, err := url.ParseQuery(string(c.Body))
	if err != nil {
		c.Fail(cluster.Errorf(cluster.Invalid, "Couldn't process this request. Reload the page and try again."))
		return
	}
	cmd := &files.Remove{User: c.User}
	for _, value := range form["file"] {
		part := strings.SplitN(value, "|", 4)
		if len(part) != 4 {
			continue
		}
		cmd.Files = append(cmd.Files, files.Picked{Ref: cluster.Ref(part[0]), Place: files.Place{Area: files.Area(part[1]), Subfolder: part[2], Name: part[3]}})
	}
	if len(cmd.Files) > 0 {
		if _, err := web.Commit(c, m.cfg.Propose, cmd); err != nil {
			c.Fail(err)
			return
		}
	}
	web.Redirect(c.RequestCtx, "/"+string(c.User)+"/workshop/files", fasthttp.StatusSeeOther)
}
