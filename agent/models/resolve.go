package models

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// resolve completes a request to download from a link. It replaces a page with its file's link, and takes
// from the source the folder and file name that the request leaves out.
func (m *Models) resolve(ctx context.Context, a fetchRequest, all []status.Model) (fetchRequest, error) {
	if a.Link == "" {
		return a, nil
	}
	given := strings.Join(a.Names, "")
	if isFolder(all, given) {
		given += "/"
	}
	known, err := choose(all, []string{given}, false)
	if err == nil {
		link := hub.LinkOf(catalogue.Model{ID: known[0].ID, Link: a.Link, AskedBy: known[0].Owner})
		file, err := m.hub.Resolve(ctx, link, known[0].ID)
		a.Link = file.Link
		return a, err
	}
	if cluster.CodeOf(err) != cluster.NotFound {
		return a, err
	}
	dir, name := path.Split(workflow.SlashedName(given))
	folder, subfolder, _ := strings.Cut(dir, "/")
	link := hub.LinkOf(catalogue.Model{Link: a.Link})
	file, err := m.hub.Resolve(ctx, link, catalogue.ID{Folder: workflow.ModelKind(folder), Name: name})
	if err != nil {
		return a, err
	}
	id := catalogue.ID{Folder: file.Folder, Name: subfolder + file.Name}
	a.Link, a.Names, link.URL = file.Link, []string{id.String()}, file.Link
	if i := slices.IndexFunc(all, func(o status.Model) bool { return o.ID == id }); i >= 0 && name == "" {
		err = m.checkSame(ctx, link, all[i])
	}
	return a, err
}

// checkSame keeps a name that a source has chosen, such as model.safetensors, from replacing another model.
func (m *Models) checkSame(ctx context.Context, link hub.Link, existing status.Model) error {
	if existing.Link == link.URL || existing.Link == "" && existing.SHA256 == "" && existing.State == status.ModelMissing {
		return nil
	}
	facts, _ := m.hub.Look(ctx, link) // without a digest the files are not known to be the same
	sameCopy := func(c status.ModelCopy) bool { return existing.SHA256 == "" && c.SHA256 == facts.SHA256 }
	if facts.SHA256 != "" && (facts.SHA256 == existing.SHA256 || slices.ContainsFunc(existing.Copies, sameCopy)) {
		return nil
	}
	return cluster.Errorf(cluster.Conflict, "The workshop already has a model called %s, which may be a different file. Enter another file name for this one.", existing.String())
}
