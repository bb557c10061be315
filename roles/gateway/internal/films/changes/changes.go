// Package changes detects which parts of a participant's work have changed. It reads only the applied tables, so it
// covers every command, whichever gateway, worker or timer proposed it.
package changes

import (
	"hash/maphash"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

// Limits supplies each user's storage limit.
type Limits interface{ StorageLimit(cluster.User) int64 }

// Detector computes versions, which are only comparable with others from the same Detector.
type Detector struct {
	*system.System
	limits Limits
	seed   maphash.Seed
}

// New returns a Detector.
func New(sys *system.System, limits Limits) *Detector {
	return &Detector{sys, limits, maphash.MakeSeed()}
}

// Versions returns a checksum of a user's rows for each topic. It reads no blobs.
func (d *Detector) Versions(u cluster.User) map[string]uint64 {
	var queue, failures, uploads, workflows uint64
	results, films := d.hash(row{d.limits.StorageLimit(u)}), d.hash(row{d.Tables.Course().Defaults.Shape, d.Tables.Course().Defaults.FPS})
	open := map[string]bool{}
	d.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(u) {
			open[j.ID.Prompt] = true
			queue += d.hash(row{j.ID.Prompt, j.Title, j.Order, [2]bool{jobview.Executing(&j), j.State == jobs.Held}})
		}
		for _, j := range t.Ended(u) {
			if jobview.EndedUnexpectedly(j) {
				failures += d.hash(row{j.EndNumber, j.Title})
			}
		}
	})
	d.Tables.Takes(func(t *takes.Table, ft *files.Table) {
		ft.Results(u, func(f *files.File) {
			if take, ok := t.Take(u, f.Place.Path()); ok || !open[f.Prompt] { // A result has no shot until its job ends.
				results += d.hashFile(f) + maphash.Comparable(d.seed, take)
			}
		})
		for _, f := range ft.Files(u, files.Input) {
			uploads += d.hashFile(&f)
		}
		for _, listed := range ft.Docs(u, "") {
			if strings.HasPrefix(listed.Path, ".workshop/") {
				doc, _ := ft.Doc(u, listed.Path)
				films += d.hash(row{doc.Path, doc.Ref, maphash.Bytes(d.seed, doc.Data)})
			} else if strings.HasPrefix(listed.Path, "workflows/") { // Shots are named after workflows.
				results += d.hash(row{listed.Path, listed.Gone})
				workflows += d.hash(row{listed.Path, listed.Gone, listed.Modified, listed.Size})
			}
		}
		for _, setting := range ft.Settings(u) {
			if setting.Key == jobs.DismissedSetting {
				failures += maphash.Bytes(d.seed, setting.Value)
			}
		}
	})
	d.Tables.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		for _, render := range t.All() {
			if render.Job.ID.User == u {
				films += d.hash(row{render.Job.ID, render.State, t.Night(0).Plan})
			}
		}
	})
	d.Tables.Classroom(func(t *classroom.Table) {
		for _, template := range t.StoredTemplates() {
			workflows += d.hash(row{template.Name, template.Changed})
		}
		for _, listing := range t.Listings() { // Its forms are replaced, never changed.
			workflows += d.hash(row{listing.Name, listing.Form, listing.Settings, listing.Capture})
		}
	})
	for _, model := range d.Tables.Catalogue().Models() {
		if model.Owner == u {
			uploads += d.hash(row{model.ID, model.Version})
		}
	}
	return map[string]uint64{"takes": results, "films": films, "uploads": uploads, "queue": queue, "failures": failures, "workflows": workflows}
}

// row holds comparable values.
type row [4]any

func (d *Detector) hash(r row) uint64 { return maphash.Comparable(d.seed, r) }

func (d *Detector) hashFile(f *files.File) uint64 {
	return d.hash(row{maphash.Comparable(d.seed, *f), blob.IsLost(d.Blobs, f.Ref), blob.IsLost(d.Blobs, f.Proxies.Poster), blob.IsLost(d.Blobs, f.Proxies.Proxy)})
}
