// Package uploads takes large files in parts, so that one goes on where it broke off: after a lost
// line, a closed laptop or a restart of this gateway. It promises that a part which was answered is
// on the disk, that a file has its name only when it is whole, and that what is begun counts against
// its person's space. It refuses to share parts with other gateways: there an upload begins anew.
//
//	uploads.go  the routes      spool.go  unfinished files on this machine's disk
//	thumbnail.go  finished files as pages show them
package uploads

import (
	"cmp"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/ownmodels"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Bounds of one person's uploads.
const (
	Part          = 4 << 20 // bytes of each part but the last
	MaxAsked      = 4 << 10 // bytes of any other request
	MaxUnfinished = 10
	KeptFor       = 48 * time.Hour // after the last part
	maxListed     = 200
)

// Desk answers about uploads. All exported fields but Thumbnails and IsFrame are required; Expire must run for old ones to go.
type Desk struct {
	Dir    string // where unfinished ones lie
	Most   int64  // bytes of one file
	Media  *media.Store
	People func(func(*people.Table))
	Models *ownmodels.Desk
	Quotas *quota.Book

	Thumbnails *Thumbnails
	IsFrame    func(cluster.User, cluster.Ref) bool // reports whether an upload was extracted from another file

	locks sync.Map // *sync.Mutex by cluster.User
	last  sync.Map // the finished by cluster.User that came last: its answer may have been lost
}

// finished answers Finish.
type finished struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// List is GET /workshop/uploads: the caller's newest input files, and what is unfinished.
// With ?thumbnail=1 it is one file's thumbnail instead.
func (d *Desk) List(c *web.Call) {
	if d.Thumbnails != nil && c.QueryArgs().Has("thumbnail") {
		d.Thumbnails.serve(c)
		return
	}
	all, list := d.Media.Uploads(c.User), []storedFile{}
	slices.SortStableFunc(all, func(a, b files.File) int { return cmp.Compare(b.Created, a.Created) })
	listed := map[bool]int{} // Extracted frames are counted separately, so that they displace no upload.
	for _, f := range all {
		isFrame := d.IsFrame != nil && d.IsFrame(c.User, f.Ref)
		if listed[isFrame]++; listed[isFrame] <= maxListed {
			file := d.describe(c, &f)
			file.Frame = isFrame
			list = append(list, file)
		}
	}
	c.Answer(map[string]any{"files": list, "unfinished": d.unfinished(c.User)})
}

// Begin is POST /workshop/uploads with {"name", "size", "mark"}, and "folder" for a model; mark tells two files of one name
// and size apart. It answers {"id", "have", "part"}: the same file again has the same id, and have
// bytes of it need not be sent.
func (d *Desk) Begin(c *web.Call) {
	var asked source
	if !c.Read(&asked) {
		return
	}
	defer d.lock(c.User)()
	u, err := d.begin(c.User, asked)
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string]any{"id": u.ID, "have": u.Have, "part": Part})
}

func (d *Desk) begin(user cluster.User, s source) (u upload, err error) {
	if s.Name, err = media.PlainName(s.Name); err != nil {
		return u, err
	}
	if ownmodels.StoredAsInput(s.Name) {
		s.Folder = ""
	} else if s.Folder != "" {
		s.Name = ownmodels.StoredName(s.Name)
	}
	s.Since = d.since(user)
	all, coming := d.unfinished(user), quota.Upload{Bytes: s.Size, Copied: true}
	for _, u := range all {
		if u.source == s {
			return u, nil
		}
		coming.Bytes += u.Size
		coming.Written += u.Have
	}
	switch {
	case s.Size <= 0:
		return u, cluster.Errorf(cluster.Invalid, "This file is empty.")
	case s.Size > d.Most:
		return u, media.TooLarge(d.Most)
	case len(all) >= MaxUnfinished:
		return u, cluster.Errorf(cluster.Quota, "You have %d unfinished uploads. Finish or cancel one of them first.", len(all))
	}
	if err := cmp.Or(d.Quotas.Of(user).SpaceFor(coming), d.Quotas.Of(user).NotReplaced(s.Size)); err != nil {
		return u, err
	}
	if s.Folder != "" {
		if err := d.Models.Fits(catalogue.ID{Owner: user, Folder: s.Folder, Name: s.Name}, s.Size); err != nil {
			return u, err
		}
	}
	return d.create(user, s)
}

// Put is PUT /workshop/uploads/{id}?at=BYTE with the next part. It answers {"have"}, also to a part
// that is not the next, which changes nothing: its first answer may have been lost.
func (d *Desk) Put(c *web.Call) {
	d.with(c, func(u upload) (any, error) {
		if at, err := c.Number("at", -1); err != nil || int64(at) != u.Have {
			return u, nil
		}
		if want := min(Part, u.Size-u.Have); int64(len(c.Body)) != want {
			return nil, cluster.Errorf(cluster.Invalid, "This upload chunk must be %d bytes.", want)
		}
		if err := d.Quotas.Of(c.User).Admit(quota.Upload{Bytes: u.Size, Written: u.Have, Copied: true}); err != nil {
			return nil, err
		}
		err := u.add(c.Body)
		return u, err
	})
}

// Finish is POST /workshop/uploads/{id}/finish. It answers {"name"}, by which loader nodes offer the
// file. If it is refused the parts stay, unless they are no model.
func (d *Desk) Finish(c *web.Call) {
	d.with(c, func(u upload) (any, error) {
		if u.Have < u.Size {
			return nil, cluster.Errorf(cluster.Conflict, "Only %s of this file has been uploaded. Choose the same file again to resume.", web.InBytes(u.Have))
		}
		f, err := os.Open(u.path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		defer d.Quotas.Of(c.User).Spooled(u.Size)()
		place := files.Place{Area: files.Input, Name: u.Name}
		if u.Folder == "" {
			place, err = d.Media.Enter(c, files.PutInput{Place: place, Size: u.Size}, io.LimitReader(f, u.Size))
		} else if err = d.Models.Enter(c, catalogue.ID{Owner: c.User, Folder: u.Folder, Name: u.Name}, f, u.Size); cluster.CodeOf(err) == cluster.Invalid {
			_ = u.remove() // else it goes when it is old
		}
		if err != nil {
			return nil, err
		}
		d.last.Store(c.User, finished{u.ID, place.Name})
		return finished{u.ID, place.Name}, u.remove()
	})
}

// Cancel is POST /workshop/uploads/{id}/cancel.
func (d *Desk) Cancel(c *web.Call) {
	d.with(c, func(u upload) (any, error) { return struct{}{}, u.remove() })
}

// with answers with what do makes of the caller's upload that the route names.
func (d *Desk) with(c *web.Call, do func(upload) (any, error)) {
	defer d.lock(c.User)()
	if last, ok := d.last.Load(c.User); ok && last.(finished).ID == c.Params["id"] && string(c.Method()) == "POST" {
		c.Answer(last)
		return
	}
	all := d.unfinished(c.User)
	i := slices.IndexFunc(all, func(u upload) bool { return u.ID == c.Params["id"] })
	if i < 0 {
		c.Fail(cluster.Errorf(cluster.NotFound, "This upload is no longer available. Choose the file again to restart the upload."))
		return
	}
	said, err := do(all[i])
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(said)
}

func (d *Desk) lock(u cluster.User) (unlock func()) {
	l, _ := d.locks.LoadOrStore(u, new(sync.Mutex))
	l.(*sync.Mutex).Lock()
	return l.(*sync.Mutex).Unlock
}
