// Package catalog describes the workshop's templates by combining their files, the instructor's
// settings and what the GPUs have.
package catalog

import (
	"regexp"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// Catalog is safe for concurrent use. All fields are required.
type Catalog struct {
	*system.System
	Templates *templates.Live
	Known     *capabilities.Known
	Frontend  *frontend.Files

	shapes sync.Map // shape by template name
}

// Listings returns the instructor's settings for each template.
func (cat *Catalog) Listings() (all []classroom.Listing) {
	cat.Tables.Classroom(func(t *classroom.Table) { all = t.Listings() })
	return all
}

// Statuses returns each template's title and thumbnail, and what the workers lack for it.
func (cat *Catalog) Statuses() []templates.Status {
	set := cat.Templates.Current() // First, because Known reads the same Set.
	all, listings := cat.Known.Templates(), cat.Listings()
	for i, s := range all {
		all[i].Title = templates.Title(listings, s.Name)
		if t := set.ByName[s.Name+".json"]; t != nil {
			all[i].Thumbnail, all[i].Rehearsal = t.Thumbnail(listings, s.Name), t.Result(listings, s.Name)
			all[i].Changed, all[i].Version = t.ModTime.UnixMilli(), t.Version()
			all[i].Paid, all[i].PaidOnly = callsPaidService(t, cat.Known.Info())
			all[i].Purpose, all[i].Capture = set.Purpose(listings, s.Name, cat.Known.Info()), cat.captureState(t, s, classroom.FindListing(listings, s.Name).Capture)
			if c := all[i].Capture; c.Packs && c.Missing() && all[i].Rehearsal == operations.Passed {
				all[i].Rehearsal = "" // An earlier release rehearsed an inexact prompt.
			}
		}
	}
	return all
}

// callsPaidService reports whether a template does, and whether its jobs can run on a worker that is reserved for that.
func callsPaidService(t *templates.Template, info *workflow.ObjectInfo) (paid, paidOnly bool) {
	if info == nil {
		return false, false
	}
	classes, loadsModel := t.Classes(func(name string) bool { _, ok := info.Class(name); return ok })
	isPaid := func(name string) bool { class, ok := info.Class(name); return ok && class.APINode }
	paid = slices.ContainsFunc(classes, isPaid)
	return paid, paid && !loadsModel && submit.NeedsNoGPU(classes, info)
}

// handoutName splits a handout's name in ComfyUI's workflow list into its number, the name that it
// was sent under, a lesson's step and the suffix of an app.
var handoutName = regexp.MustCompile(`^(Class/\d+ )(.+?)(, step \d+)?(\.app)?$`)

// Titles returns a function that gives the name to show for a workflow: a template's current
// title, also within the name of a handout of that template. Other names are returned unchanged.
func (cat *Catalog) Titles() func(name string) string {
	set, listings := cat.Templates.Now(), cat.Listings()
	return func(name string) string {
		if set.ByName[name+".json"] != nil {
			return templates.Title(listings, name)
		}
		if m := handoutName.FindStringSubmatch(name); m != nil && set.ByName[m[2]+m[4]+".json"] != nil {
			return m[1] + templates.Title(listings, m[2]+m[4]) + m[3]
		}
		return name
	}
}
