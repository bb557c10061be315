// Package templateadmin implements the Templates page: it adds, replaces, orders, hides and removes
// templates, edits their forms, queues the models of added ones, and records how each fared in its rehearsal.
package templateadmin

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/options"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/picture"
)

// Service manages the templates. It works only on a server with the gateway role, because only
// a gateway knows the templates folder, the instructor's workflows and the node definitions.
type Service struct {
	Gateway    *atomic.Pointer[gateway.Gateway] // empty on other machines
	Node       *node.Node
	Instructor cluster.User // the owner of My ComfyUI
	Options    *options.Options
	Models     *models.Models
	Logger     *slog.Logger

	pictures picture.Readers
}

// Addition is a template to add. It is also the body of POST api/templates/read and api/templates/add.
type Addition struct {
	Name      string                   `json:"name"`                // the file's name, from which the template's is derived
	Title     string                   `json:"title,omitempty"`     // "" = derived from Name
	Workflow  []byte                   `json:"file,omitempty"`      // a workflow, or an image or video that has one
	From      string                   `json:"from,omitempty"`      // instead of Workflow, a path from api/workflows
	Replace   string                   `json:"replace,omitempty"`   // the template to replace; it keeps its name and title
	Thumbnail []byte                   `json:"thumbnail,omitempty"` // an image to show until a rehearsal renders one
	Origin    classroom.TemplateOrigin `json:"origin,omitzero"`
}

// Added describes a template that was added, or would be.
type Added struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	// Duplicate reports that the template of this name already has the same workflow, so nothing is added.
	Duplicate   bool     `json:"duplicate,omitempty"`
	KeysRemoved bool     `json:"keys_removed,omitempty"`
	Problems    []string `json:"problems,omitempty"` // nodes that open with values in the wrong fields
	// Prepare reports that the instructor's browser can now capture its prompt for the Film page; only Add sets it.
	Prepare  bool   `json:"prepare,omitempty"`
	Workflow []byte `json:"file,omitempty"` // as it would be stored; only Read returns it
}

var errNoGateway = cluster.Errorf(cluster.Conflict, "Templates can't be changed from this machine. Open the dashboard at the workshop's web address.")

// Read checks an addition without storing it.
func (s *Service) Read(ctx context.Context, in Addition) (out Added, err error) {
	g := s.Gateway.Load()
	if g == nil {
		return out, errNoGateway
	}
	if in.From != "" {
		in.Name = cmp.Or(in.Name, in.From)
		if in.Workflow, err = g.Documents().Workflow(ctx, s.Instructor, in.From); cluster.CodeOf(err) == cluster.NotFound {
			return out, cluster.Errorf(cluster.NotFound, "This workflow is no longer in your ComfyUI. Choose another one.")
		} else if err != nil {
			return out, err
		}
	}
	if out.Workflow, err = templates.ReadUpload(in.Workflow); err != nil {
		return out, err
	}
	out.Workflow, out.KeysRemoved = g.Documents().RemoveKeys(out.Workflow)
	if size := len(comfy.Pack(out.Workflow)); size > classroom.MaxData {
		return Added{}, cluster.Errorf(cluster.TooLarge, "This workflow is too large (%d kB compressed; the limit is %d kB). This is usually caused by images pasted into nodes. Remove them and export it again.", size>>10, classroom.MaxData>>10)
	}
	_, out.Problems = saved.Repair(out.Workflow)

	set := g.TemplateSet()
	stored, listings := s.table()
	out.Name = in.Replace
	if in.Replace == "" {
		out.Name, out.Title = newName(in.Name, set, listings)
		out.Title = cmp.Or(cluster.Plain(in.Title, len(in.Title)), out.Title)
	} else if err := s.checkExists(in.Replace); err != nil {
		return Added{}, err
	}
	version := templates.Checksum(out.Workflow)
	for _, row := range stored {
		if t := set.ByName[row.Name+".json"]; t != nil && t.Version() == version && (in.Replace == "" || in.Replace == row.Name) {
			out.Name, out.Duplicate = row.Name, true
		}
	}
	if in.Replace != "" || out.Duplicate {
		out.Title = templates.Title(listings, out.Name)
	} else if len(stored) >= classroom.MaxStoredTemplates {
		return Added{}, classroom.ErrTooManyTemplates
	}
	return out, nil
}

// Add stores a template without its API keys, under the actor in ctx. Its models then download automatically.
func (s *Service) Add(ctx context.Context, in Addition) (Added, error) {
	out, err := s.Read(ctx, in)
	workflow := out.Workflow
	if out.Workflow = nil; err != nil || out.Duplicate {
		return out, err
	}
	put := &classroom.PutTemplate{Name: out.Name, Data: comfy.Pack(workflow), Origin: in.Origin, Title: out.Title, Replace: in.Replace != ""}
	if err := s.commit(ctx, put); err != nil {
		return Added{}, err
	}
	if len(in.Thumbnail) > 0 {
		if err := s.keepThumbnail(ctx, out.Name, templates.Checksum(workflow), in.Thumbnail); err != nil {
			s.Logger.Warn("could not store a template's thumbnail; its rehearsal will create one", "template", out.Name, "err", err)
		}
	}
	out.Prepare = slices.ContainsFunc(s.Gateway.Load().Templates(), func(t templates.Status) bool {
		return t.Name == out.Name && t.Capture.State == status.CaptureDue
	})
	return out, nil
}

// thumbnailSize is the longest side of a thumbnail, in pixels.
const thumbnailSize = 640

func (s *Service) keepThumbnail(ctx context.Context, name string, version cluster.Ref, image []byte) error {
	var small bytes.Buffer
	source := picture.Source{Size: int64(len(image)), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(image)), nil }}
	if err := s.pictures.Small(ctx, string(s.Instructor), thumbnailSize, &small, source); err != nil {
		return err
	}
	ref, _, err := s.Node.Store().Put(ctx, &small, int64(small.Len()))
	if err != nil {
		return err
	}
	return s.commit(ctx, &classroom.SetTemplateThumbnail{Name: name, Thumbnail: ref, Version: version})
}

// defaultOption is the key of the Default template setting.
const defaultOption = "default-template"

// remove removes a stored template, and resets the default if that leaves it without a template.
func (s *Service) remove(ctx context.Context, name string) error {
	if err := s.checkExists(name); err != nil {
		return err
	}
	if err := s.commit(ctx, &classroom.RemoveTemplate{Name: name}); err != nil {
		return err
	}
	if option, _ := s.Node.Core.Machine.Settings().Option(defaultOption); option.Value == name && s.checkExists(name) != nil {
		return s.commit(ctx, &state.SetOption{Key: defaultOption})
	}
	return nil
}

func (s *Service) hide(ctx context.Context, name string, hidden bool) error {
	if err := s.checkExists(name); err != nil {
		return err
	}
	if hidden && slices.Contains([]string{name, name + ".json"}, s.Options.FirstTemplate()) {
		return cluster.Errorf(cluster.Conflict, "You chose this template as the default. Choose another default before you hide it.")
	}
	return s.commit(ctx, &classroom.HideTemplate{Name: name, Hidden: hidden})
}

// order ignores names that aren't templates, because the page's list may be a moment old.
func (s *Service) order(ctx context.Context, names []string) error {
	g := s.Gateway.Load()
	if g == nil {
		return errNoGateway
	}
	set := g.TemplateSet()
	return s.commit(ctx, &classroom.OrderTemplates{Names: slices.DeleteFunc(names, func(name string) bool { return set.ByName[name+".json"] == nil })})
}

func (s *Service) checkExists(name string) error {
	g := s.Gateway.Load()
	if g == nil {
		return errNoGateway
	}
	if g.TemplateSet().ByName[name+".json"] == nil {
		return cluster.Errorf(cluster.NotFound, "There is no template %.60q.", name)
	}
	return nil
}

// commit proposes a command under the actor in ctx. This gateway serves the change before it returns.
func (s *Service) commit(ctx context.Context, cmd cluster.Command) error {
	if err := s.Node.Core.Machine.Agreed(ctx, cmd.Kind()); err != nil {
		return err
	}
	err := cluster.Commit(ctx, s.Node.Core.Propose.As(cluster.Actor(ctx)), cmd)
	s.Gateway.Load().TemplateSet()
	return err
}

func (s *Service) table() (stored []classroom.StoredTemplate, listings []classroom.Listing) {
	s.Node.Core.Machine.Classroom(func(t *classroom.Table) { stored, listings = t.StoredTemplates(), t.Listings() })
	return stored, listings
}
