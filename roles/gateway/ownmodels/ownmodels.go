// Package ownmodels answers participants about models: they bring their own, by upload or by link, and ask
// the instructor for others. It promises that somebody's own is safetensors, counts against their space,
// and is offered to nobody else. It refuses to fetch: GPU machines do what the catalogue says.
//
//	ownmodels.go  all of it
package ownmodels

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Bounds, in bytes.
const (
	MaxAsked = 4 << 10  // of a request
	MaxOwned = 20 << 30 // of one person's models, also where no disk space is set: every GPU machine gets them
)

// Desk answers. All fields but Live are required.
type Desk struct {
	Catalogue func() *catalogue.Table
	Live      func(context.Context) (status.Models, error) // how far machines are
	Most      int64                                        // bytes of one
	Known     *capabilities.Known
	Hub       *hub.Client
	Take      func(ctx context.Context, r io.Reader, size int64) (cluster.Ref, int64, error)
	Propose   cluster.Proposer
	Quotas    *quota.Book
}

// List is GET /workshop/models: the caller's own.
func (d *Desk) List(c *web.Call) {
	type model struct {
		catalogue.ID
		Size  int64             `json:"size"`
		State status.ModelState `json:"state"`
		Words string            `json:"words"`
	}
	t, own := d.Catalogue(), []model{}
	var live status.Models
	if d.Live != nil && t.Owned(c.User) > 0 {
		ctx, cancel := context.WithTimeout(c.Life, 2*time.Second)
		defer cancel()
		live, _ = d.Live(ctx) // without a leader the list is there all the same
	}
	for _, m := range t.Models() {
		if m.Owner != c.User {
			continue
		}
		one := model{ID: m.ID, Size: m.Size}
		if i := slices.IndexFunc(live.Models, func(l status.Model) bool { return l.ID == m.ID }); i >= 0 {
			one.State, one.Words = live.Models[i].State, live.Models[i].Words
		}
		own = append(own, one)
	}
	slices.SortFunc(own, func(a, b model) int { return strings.Compare(a.Name, b.Name) })
	c.Answer(map[string]any{"models": own, "folders": d.Known.UploadFolders()})
}

// Licences is GET /workshop/models/licences: a sentence by file name, for models whose page names a limit
// that this workshop is outside of.
func (d *Desk) Licences(c *web.Call) {
	t, out := d.Catalogue(), map[string]string{}
	for _, m := range t.Models() {
		if words := t.Warning(m); words != "" && (m.Owner == c.User || m.Owner == "" && (m.AskedBy == "" || m.Wanted != 0)) {
			out[m.Name] = words
		}
	}
	c.Answer(out)
}

// Fits refuses a model that somebody cannot have, before its bytes travel.
func (d *Desk) Fits(id catalogue.ID, size int64) error {
	if err := d.checkName(id); err != nil {
		return err
	}
	switch t := d.Catalogue(); {
	case t.Model(id).Version > 0:
		return cluster.Errorf(cluster.Conflict, "You already have a model called %s. Remove it first, or rename the new one.", id.Name)
	case d.Known.Shares(id.Name) || t.Model(catalogue.ID{Folder: id.Folder, Name: id.Name}).Wanted != 0:
		return cluster.Errorf(cluster.Conflict, "The workshop already has a model called %s. If yours is a different model, rename the file and try again.", id.Name)
	case size > d.Most:
		return cluster.Errorf(cluster.TooLarge, "Personal models can be up to %s each. Ask your instructor to download this model for everyone.", web.InBytes(d.Most))
	case t.Owned(id.Owner)+size > MaxOwned:
		return cluster.Errorf(cluster.Quota, "Your models can use up to %s in total. Remove a model to free up space, or ask your instructor to download this model for everyone.", web.InBytes(MaxOwned))
	}
	return d.Quotas.Of(id.Owner).Room(size)
}

// StoredAsInput reports whether a file for a model folder is kept as an ordinary upload, and travels with each job.
func StoredAsInput(name string) bool { return workflow.IsLUT(name) }

// StoredName puts a model's extension in lower case. Code that chooses a loader by the exact
// extension would otherwise read UP.SAFETENSORS as a pickle.
func StoredName(name string) string {
	ext := path.Ext(name)
	return strings.TrimSuffix(name, ext) + strings.ToLower(ext)
}

func (d *Desk) checkName(id catalogue.ID) error {
	if StoredAsInput(id.Name) {
		return cluster.Errorf(cluster.Invalid, "To use a LUT, download it to your computer, then drop it on the Uploads page.")
	}
	if !strings.HasSuffix(id.Name, ".safetensors") {
		return cluster.Errorf(cluster.Invalid, "Models must be .safetensors files, because other formats can run code on the GPU machines. Ask your instructor if you need this model.")
	}
	if !slices.Contains(d.Known.UploadFolders(), id.Folder) {
		return cluster.Errorf(cluster.Invalid, "ComfyUI has no model folder called %.60q. Choose a standard folder, such as loras or checkpoints.", id.Folder)
	}
	if private.Named(id.Name) || strings.Contains(id.Name, "/") {
		return cluster.Errorf(cluster.Invalid, "%.60q isn't a valid model name because it contains a slash or a reserved name (such as gw-files). Rename the file.", id.Name)
	}
	return id.Check()
}

// Enter takes an upload that is whole. Invalid: it is no model, and never will be.
func (d *Desk) Enter(c *web.Call, id catalogue.ID, f io.ReaderAt, size int64) (err error) {
	if t := weights.Check(id.Name, f, size); t != "" {
		return cluster.Errorf(cluster.Invalid, "This isn't a valid model file: %s. Download it again from the original source.", t.Error())
	}
	if err := d.Fits(id, size); err != nil {
		return err
	}
	m := catalogue.Model{ID: id, Kept: true, Facts: catalogue.Facts{Witness: catalogue.ByUpload}}
	if m.SHA256, m.Size, err = d.Take(c, io.NewSectionReader(f, 0, size), size); err != nil {
		return err
	}
	return d.own(c, m)
}

func (d *Desk) own(c *web.Call, m catalogue.Model) error {
	theirs := d.Quotas.Of(c.User)
	defer theirs.Change()()
	err := d.Fits(m.ID, m.Size) // another may have come meanwhile
	if err == nil {
		theirs.Lately(m.Size)
		m.AskedBy, m.Wanted, m.Keep = c.User, time.Now().UnixMicro(), true
		_, err = web.Commit(c, d.Propose, &catalogue.Put{Model: m})
	}
	return err
}

// with answers a request {"folder", "name", "link"} with what do says.
func (d *Desk) with(c *web.Call, do func(catalogue.Model) (string, error)) {
	var asked struct{ Folder, Name, Link string }
	if !c.Read(&asked) {
		return
	}
	words, err := "", error(quota.ErrTooMany)
	if d.Quotas.Of(c.User).Log(128 << 10) { // far more than its entry: each may be a request to a hub
		words, err = do(catalogue.Model{ID: catalogue.ID{Owner: c.User, Folder: workflow.ModelKind(asked.Folder), Name: strings.TrimSpace(asked.Name)}, Link: asked.Link, AskedBy: c.User})
	}
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string]string{"words": words})
}

// resolve replaces a pasted link with its file's, and takes a missing name or folder from the source.
func (d *Desk) resolve(ctx context.Context, m catalogue.Model) (catalogue.Model, error) {
	file, err := d.Hub.Resolve(ctx, hub.LinkOf(m), m.ID)
	m.Link, m.Folder, m.Name = file.Link, file.Folder, StoredName(file.Name)
	return m, err
}

// Fetch is POST /workshop/models: one of their own, by a public link.
func (d *Desk) Fetch(c *web.Call) {
	d.with(c, func(m catalogue.Model) (_ string, err error) {
		if hub.IsShareLink(m.Link) {
			return "", cluster.Errorf(cluster.Invalid, "Share links from Google Drive, Dropbox and similar services aren't supported. Download the file to your computer, then drop it on the Uploads page.")
		}
		if m, err = d.resolve(c.Life, m); err == nil {
			err = d.Fits(m.ID, 0)
		}
		if err != nil {
			return "", err
		}
		if m.Facts, err = d.Hub.Look(c.Life, hub.LinkOf(m)); err != nil {
			return "", cluster.Errorf(cluster.Invalid, "%s You can upload the file instead.", hub.Explain(err).Error())
		}
		return m.Name + " is queued for download. When it finishes, press R in ComfyUI to refresh the model lists.", d.own(c, m)
	})
}

// Ask is POST /workshop/models/ask: the instructor shall fetch one for everybody. It changes no model that is known.
func (d *Desk) Ask(c *web.Call) {
	d.with(c, func(m catalogue.Model) (_ string, err error) {
		m.Owner = ""
		if m, err = d.resolve(c.Life, m); err == nil {
			err = d.checkName(m.ID)
		}
		switch was := d.Catalogue().Model(m.ID); {
		case err != nil:
		case was.Wanted != 0 || d.Known.Shares(m.Name):
			return "The workshop already has " + m.Name + ", or is downloading it. Press R in ComfyUI to refresh the model lists.", nil
		case was.Version > 0:
			return m.Name + " has already been requested. Raise your hand if you need it now.", nil
		default:
			_, err = web.Commit(c, d.Propose, &catalogue.Put{Model: m})
		}
		return "Your request for " + m.Name + " was sent to your instructor.", err
	})
}

// Remove is POST /workshop/models/remove. Machines delete their copies.
func (d *Desk) Remove(c *web.Call) {
	d.with(c, func(m catalogue.Model) (string, error) {
		if m = d.Catalogue().Model(m.ID); m.Version == 0 {
			return "", cluster.Errorf(cluster.NotFound, "Model not found.")
		}
		_, err := web.Commit(c, d.Propose, &catalogue.Put{Model: m, Drop: true})
		return m.Name + " was removed.", err
	})
}
