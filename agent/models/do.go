package models

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// do runs at the leader. It answers with the models that the action was about, as they are after it.
func (m *Models) do(ctx context.Context, a status.ModelAction) (status.Models, error) {
	op, known := m.actions().Find(a.Verb)
	if !known {
		return status.Models{}, cluster.Errorf(cluster.Invalid, "unknown model action %.40q", a.Verb)
	}
	return api.Call[status.Models](ctx, op, a)
}

func (m *Models) setTerms(ctx context.Context, in termsRequest) (status.Models, error) {
	in.Terms.Country = strings.ToUpper(in.Terms.Country)
	err := m.commit(ctx, &catalogue.SetTerms{Terms: in.Terms})
	return m.view(), err
}

func (m *Models) show(_ context.Context, in namesRequest) (out status.Models, err error) {
	if out = m.view(); len(in.Names) > 0 {
		out.Models, err = choose(out.Models, in.Names, false)
	}
	return out, err
}

func (m *Models) download(ctx context.Context, in fetchRequest) (none status.Models, _ error) {
	if len(in.Names) > 1 && in.Link+in.SHA256 != "" {
		return none, cluster.Errorf(cluster.Invalid, "Specify only one model when you provide a link or checksum.")
	}
	all := m.view().Models
	in, err := m.resolve(ctx, in, all)
	if err != nil {
		return none, err
	}
	chosen, err := choose(all, in.Names, in.Link != "")
	if err != nil {
		return none, err
	}
	return m.forEach(ctx, chosen, func(ctx context.Context, one status.Model) error { return m.fetch(ctx, in, one.ID) })
}

func (m *Models) downloadForTemplates(ctx context.Context, in prefetchRequest) (status.Models, error) {
	chosen, err := templateModels(m.view().Models, in)
	if err != nil {
		return status.Models{}, err
	}
	return m.forEach(ctx, chosen, func(ctx context.Context, one status.Model) error { return m.prefetch(ctx, one, in.First) })
}

func (m *Models) verify(ctx context.Context, in namesRequest) (status.Models, error) {
	mark := func(ctx context.Context, one status.Model) error {
		return m.edit(ctx, one.ID, catalogue.Verified, func(row *catalogue.Model) { row.Verify = time.Now().UnixMicro() })
	}
	if len(in.Names) > 0 {
		return m.forNamed(ctx, in.Names, mark)
	}
	present := func(c status.ModelCopy) bool { return c.State != status.ModelMissing }
	return m.forEach(ctx, where(m.view().Models, func(one status.Model) bool { return slices.ContainsFunc(one.Copies, present) }), mark)
}

type modelFunc func(context.Context, status.Model) error

func (m *Models) forNamed(ctx context.Context, names []string, apply modelFunc) (status.Models, error) {
	chosen, err := choose(m.view().Models, names, false)
	if err != nil {
		return status.Models{}, err
	}
	return m.forEach(ctx, chosen, apply)
}

// forEach applies a function to some models, and returns them as they are afterwards.
func (m *Models) forEach(ctx context.Context, chosen []status.Model, apply modelFunc) (status.Models, error) {
	for _, one := range chosen {
		if err := apply(ctx, one); err != nil {
			return status.Models{}, err
		}
	}
	out := m.view()
	out.Models = slices.DeleteFunc(out.Models, notIn(chosen))
	return out, nil
}

// view adds what jobs say of the models.
func (m *Models) view() status.Models {
	w, used, since := m.world(), map[string]int{}, time.Now().AddDate(0, 0, -7).UnixMilli()
	m.node.Core.Machine.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			for _, name := range j.Models {
				if j.Created > since {
					used[name]++
				}
			}
			return true
		})
	})
	all := m.dispatcher.View(w)
	for i := range all {
		if all[i].Jobs = used[all[i].InJobs()]; all[i].Owner == "" {
			all[i].Jobs += used[all[i].Qualified()]
		}
	}
	markPossibleLinks(all)
	hidden := map[string]bool{}
	m.node.Core.Machine.Classroom(func(t *classroom.Table) {
		for _, l := range t.Listings() {
			hidden[l.Name] = l.Hidden
		}
	})
	for i := range all {
		all[i].Breaks = breaks(all[i], hidden)
	}
	return status.Models{Models: all, Terms: w.Terms()}
}

// markPossibleLinks finds the unused files on the volume that a model in use may be a link to.
func markPossibleLinks(all []status.Model) {
	inUse := map[cluster.Ref]string{}
	isUsed := func(m status.Model) bool { return len(m.Templates)+len(m.Optional)+m.Jobs > 0 }
	for _, m := range all {
		for _, c := range m.Copies {
			if m.OnVolume && isUsed(m) && c.SHA256 != "" {
				inUse[c.SHA256] = m.Key
			}
		}
	}
	for i, m := range all {
		for _, c := range m.Copies {
			if m.OnVolume && !isUsed(m) {
				all[i].SameAs = cmp.Or(all[i].SameAs, inUse[c.SHA256])
			}
		}
	}
}

// breaks says what removing a model would affect. The catalogue lists every model of a hidden template as optional.
func breaks(m status.Model, hidden map[string]bool) string {
	var out []string
	if len(m.Templates) > 0 {
		out = append(out, fmt.Sprintf("It is required by %s.", english.WordSeries(m.Templates, "and")))
	}
	var optional []string
	for _, name := range m.Optional {
		if hidden[name] {
			out = append(out, fmt.Sprintf("The hidden template %s uses it, and may not run without it.", name))
		} else {
			optional = append(optional, name)
		}
	}
	if len(optional) > 0 {
		out = append(out, fmt.Sprintf("It is an optional model for %s.", english.WordSeries(optional, "and")))
	}
	if m.SameAs != "" {
		out = append(out, fmt.Sprintf("%s is in use, and may be a link to this file.", m.SameAs))
	}
	if m.Jobs > 0 {
		out = append(out, fmt.Sprintf("%s used it in the past week.", english.Plural(m.Jobs, "job", "")))
	}
	if m.Owner != "" {
		out = append(out, fmt.Sprintf("It belongs to %s.", m.Owner))
	}
	if m.Link == "" && !m.InBucket {
		out = append(out, "There is no link to download it again.")
	}
	return strings.Join(out, " ")
}

func where(all []status.Model, is func(status.Model) bool) []status.Model {
	return slices.DeleteFunc(slices.Clone(all), func(m status.Model) bool { return !is(m) })
}

func notIn(list []status.Model) func(status.Model) bool {
	return func(m status.Model) bool {
		return !slices.ContainsFunc(list, func(o status.Model) bool { return o.ID == m.ID })
	}
}

// templateModels lists the models of some templates, or of all. Required models come first.
func templateModels(all []status.Model, in prefetchRequest) (out []status.Model, _ error) {
	usedBy := func(m status.Model) []string {
		if in.Optional {
			return slices.Concat(m.Templates, m.Optional)
		}
		return m.Templates
	}
	if len(in.Templates) == 0 {
		out = where(all, func(m status.Model) bool { return len(usedBy(m)) > 0 })
		slices.SortStableFunc(out, func(a, b status.Model) int { return cmp.Compare(usedBy(a)[0], usedBy(b)[0]) })
	}
	for _, name := range in.Templates {
		found := where(all, func(m status.Model) bool { return slices.Contains(usedBy(m), strings.TrimSuffix(name, ".json")) })
		if len(found) == 0 {
			return nil, cluster.Errorf(cluster.NotFound, "No template named %.80q requires any models. %s", name, cure.SeeModels.Say())
		}
		out = append(out, where(found, notIn(out))...)
	}
	slices.SortStableFunc(out, func(a, b status.Model) int { return min(len(b.Templates), 1) - min(len(a.Templates), 1) })
	return out, nil
}

// choose finds the named models, in order. With allowNew, an unknown FOLDER/FILE is a new model.
func choose(all []status.Model, names []string, allowNew bool) (out []status.Model, _ error) {
	if len(names) == 0 {
		return nil, cluster.Errorf(cluster.Invalid, "Specify a model. %s", cure.SeeModels.Say())
	}
	for _, name := range names {
		name = strings.ReplaceAll(name, `\`, "/")
		found := named(all, name, !allowNew)
		switch {
		case len(found) == 0 && allowNew:
			folder, file, _ := strings.Cut(name, "/")
			found = []status.Model{{Model: catalogue.Model{ID: catalogue.ID{Folder: workflow.ModelKind(folder), Name: file}}}}
			if !isFolder(all, folder) {
				return nil, cluster.Errorf(cluster.Invalid, "ComfyUI has no model folder %.60q. Specify the model as FOLDER/FILE, such as loras/grain.safetensors.", folder)
			}
		case len(found) == 0:
			return nil, cluster.Errorf(cluster.NotFound, "There is no model %.80q. To add a new model, use --link. %s", name, cure.SeeModels.Say())
		case len(found) > 1:
			return nil, cluster.Errorf(cluster.Invalid, "Several models have that name. Specify which one, such as %s or %s.", found[0].Key, found[1].Key)
		}
		out = append(out, where(found, notIn(out))...)
	}
	return out, nil
}

func isFolder(all []status.Model, name string) bool {
	return slices.Contains(workflow.ModelKinds(), workflow.ModelKind(name)) || slices.ContainsFunc(all, func(m status.Model) bool { return m.Folder == name })
}

// named lists the models that a name can mean, with or without its extension. FOLDER/FILE comes first, then the
// name that workflows use, and last, if byBase is set, the file's name without its subfolder.
func named(all []status.Model, name string, byBase bool) (found []status.Model) {
	forms := []func(status.Model) string{
		func(m status.Model) string { return m.Key },
		func(m status.Model) string { return m.Name },
	}
	if byBase {
		forms = append(forms, func(m status.Model) string { return path.Base(m.Name) })
	}
	for _, form := range forms {
		found = where(all, func(m status.Model) bool { return form(m) == name || form(m) == name+path.Ext(m.Name) })
		if len(found) > 0 {
			break
		}
	}
	return found
}

// placeable refuses a name under which machines would not find the file again.
func placeable(id catalogue.ID) error {
	if private.Named(id.Name) {
		return cluster.Errorf(cluster.Invalid, "%.60q contains a reserved name (such as gw-files) or too many levels of URL encoding. Choose a different file name.", id.Name)
	}
	return id.Check()
}

func (m *Models) keepOne(ctx context.Context, one status.Model) error {
	if one.SHA256 == "" && !one.Inert() {
		return errPickle(one.ID)
	}
	return m.edit(ctx, one.ID, catalogue.Stored, func(row *catalogue.Model) { row.Keep = true })
}

func (m *Models) acceptOne(ctx context.Context, one status.Model) error {
	c, err := agreed(one)
	if original := m.dispatcher.UnusableOriginal(m.world(), one.Model); c.SHA256 == "" && original.Protected && original.Trouble == "" && one.Inert() {
		c.Size, err = original.Size, nil // The rental ended before the file had been read.
	}
	if err != nil {
		return err
	}
	return m.edit(ctx, one.ID, catalogue.Accepted, func(row *catalogue.Model) {
		if row.SHA256 != "" && row.SHA256 != c.SHA256 || row.Size > 0 && row.Size != c.Size { // its link has other bytes
			row.Link, row.Pinned, row.Kept = "", "", false
		}
		row.Size, row.SHA256, row.Witness = c.Size, c.SHA256, catalogue.ByInstructor
		row.Overrule()
	})
}

func (m *Models) removeOne(ctx context.Context, one status.Model, force bool) error {
	if isRequest(one.Model) && one.OnVolume { // Declining it must not delete the instructor's own file.
		return m.edit(ctx, one.ID, catalogue.Cancelled, forgetFile)
	}
	if one.Breaks != "" && !force {
		return cluster.Errorf(cluster.Conflict, "%s was not removed. %s To remove it anyway, add --force.", one.Name, one.Breaks)
	}
	if one.Owner != "" {
		return m.commit(ctx, &catalogue.Put{Model: one.Model, Drop: true, Deed: catalogue.Removed})
	}
	m.dispatcher.Removing(one.ID)
	return m.edit(ctx, one.ID, catalogue.Removed, func(row *catalogue.Model) {
		row.Wanted, row.Replace, row.Keep, row.Kept, row.Remove = 0, 0, false, false, nil
		forgetFile(row)
		for _, c := range one.Copies {
			row.Remove = append(row.Remove, c.Node)
		}
	})
}

func errPickle(id catalogue.ID) error {
	return cluster.Errorf(cluster.Invalid, "Files like %s can run code, so they can't be copied without a trusted checksum. Provide one with --sha256, or use 'model accept' to trust a copy that is already on a machine.", id.Name)
}

// agreed is what all machines that have read their copy have.
func agreed(m status.Model) (one status.ModelCopy, err error) {
	for _, c := range m.Copies {
		if c.SHA256 == "" || c.State == status.ModelMissing && c.Node != catalogue.SharedVolume || c.State == status.ModelRemoving {
			continue
		}
		if one.SHA256 != "" && one.SHA256 != c.SHA256 {
			return one, cluster.Errorf(cluster.Conflict, "%s and %s have different versions of this file. Download the model again, passing the correct file's checksum with --sha256.", one.Name, c.Name)
		}
		one = c
	}
	if one.SHA256 == "" {
		err = cluster.Errorf(cluster.Conflict, "No machine has a valid copy of %s yet.", m.Name)
	}
	return one, err
}

func (m *Models) share(ctx context.Context, one status.Model) error {
	all := one.Model
	all.Owner, all.Version, all.Wanted = "", 0, time.Now().UnixMicro()
	switch {
	case one.Owner == "":
		return cluster.Errorf(cluster.Conflict, "%s is already shared with everyone.", one.Name)
	case !one.Kept:
		return cluster.Errorf(cluster.Conflict, "%s hasn't been copied to the gateway yet. Wait for the copy to finish, then try again.", one.Name)
	case slices.ContainsFunc(m.view().Models, func(o status.Model) bool { return o.ID == all.ID }):
		return cluster.Errorf(cluster.Conflict, "The workshop already has a shared model named %s. Remove that one first.", all.String())
	}
	if err := m.commit(ctx, &catalogue.Put{Model: all, Deed: catalogue.Shared}); err != nil {
		return err
	}
	return m.commit(cluster.ActedBy(ctx, ""), &catalogue.Put{Model: one.Model, Drop: true})
}
