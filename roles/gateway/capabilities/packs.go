package capabilities

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// packs are the custom nodes' files that pages get. They are those that were
// allowed, kept as they were then: what a machine brings under the same name later
// is shown to the instructor and to nobody else.
type packs struct {
	known []Pack
	given map[string]*given // by name: allowed, and brought by a machine that is there
	// static holds the packs' files outside /extensions/, by top-level folder and path.
	static map[string]map[string][]byte
	due    bool // something is to be tried again
}

// given is a pack as pages get it.
type given struct {
	files cluster.Ref
	*inventory.NodePack
	paths func() []string // ScriptPaths, computed on first use
}

// Pack is a pack of custom nodes that brings files for pages.
type Pack struct {
	Name    string
	Allowed cluster.Ref // the form that pages get, "" = none
	Changed int64       // when that was said, in table milliseconds; 0 = nothing was
	Forms   []PackForm  // what the machines have, the most believed first
}

// PackForm is one form of a pack.
type PackForm struct {
	Files   cluster.Ref
	Workers []cluster.WorkerID // that have it
	Count   int
	Bytes   int64

	core     bool
	machines map[int]bool
	in       cluster.Ref // a description that holds it
}

// Bounds of what is listed. A machine that brings more packs has them like any
// other, and its pages' scripts stay out.
const (
	maxPacksOf = 100 // one machine
	maxPacks   = 200
	maxForms   = 5 // of one pack
	maxHolders = 5 // named, of one form
)

// packOffers are the packs that workers have, by name and form.
type packOffers map[string]map[cluster.Ref]*PackForm

// add notes those of one worker; number is its machine's place among those that
// joined.
func (o packOffers) add(w models.Worker, m Machine, number int, doc *inventory.Description) {
	all, known := doc.Packs(), 0
	for _, forms := range o {
		for _, f := range forms {
			if f.machines[number] {
				known++
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p := all[name]
		_, digest, err := p.Encode()
		if err != nil {
			continue // of strings and bytes: it cannot fail
		}
		form := o[name][cluster.Ref(digest)]
		if form == nil || !form.machines[number] {
			if known++; known > maxPacksOf {
				return
			}
		}
		if form == nil {
			form = &PackForm{Files: cluster.Ref(digest), Count: len(p.Files), machines: map[int]bool{}, in: w.Caps}
			for _, body := range p.Files {
				form.Bytes += int64(len(body))
			}
			if o[name] == nil {
				o[name] = map[cluster.Ref]*PackForm{}
			}
			o[name][form.Files] = form
		}
		form.core = form.core || m.Core
		form.machines[number] = true
		if len(form.Workers) < maxHolders {
			form.Workers = append(form.Workers, w.ID)
		}
	}
}

// forms lists those of one pack, in the order in which machines are believed.
func (o packOffers) forms(name string) []PackForm {
	var out []PackForm
	for _, f := range o[name] {
		out = append(out, *f)
	}
	first := func(f PackForm) int { return slices.Min(slices.Collect(maps.Keys(f.machines))) }
	slices.SortFunc(out, func(a, b PackForm) int {
		if a.core != b.core {
			return map[bool]int{true: -1, false: 1}[a.core]
		}
		return cmp.Or(cmp.Compare(len(b.machines), len(a.machines)), cmp.Compare(first(a), first(b)), cmp.Compare(a.Files, b.Files))
	})
	return out
}

// settlePacks allows what the settings of this gateway name and nobody has spoken
// of yet, and reads what pages get. It reports whether it allowed a pack, which the next call reads.
func (k *Known) settlePacks(ctx context.Context) (allowed bool) {
	var rows []models.Pack
	k.cfg.Tables.Models(func(t *models.Table) { rows = t.Packs() })
	said := map[string]models.Pack{}
	for _, p := range rows {
		said[p.Name] = p
	}
	k.mu.RLock()
	before := k.packs
	k.mu.RUnlock()
	now, docs := packs{given: map[string]*given{}}, map[cluster.Ref]*inventory.Description{}
	for _, name := range slices.Sorted(maps.Keys(k.offers)) {
		forms, row := k.offers.forms(name), said[name]
		now.known = append(now.known, Pack{Name: name, Allowed: row.Files, Changed: row.Changed, Forms: forms[:min(len(forms), maxForms)]})
		switch have := before.given[name]; {
		case row.Changed == 0 && forms[0].core && k.wants(name):
			if err := k.allow(ctx, name, forms[0], true, docs); err != nil {
				now.due = true
				k.cfg.Logger.Debug("could not enable a node pack's browser scripts; will retry", "pack", name, "err", err)
				continue
			}
			allowed = true
		case row.Files == "":
		case have != nil && have.files == row.Files:
			now.given[name] = have
		default:
			p, err := k.pack(ctx, row.Files)
			if err != nil {
				now.due = true
				k.cfg.Logger.Debug("could not read a node pack's browser scripts; will retry", "pack", name, "err", err)
				if have != nil {
					now.given[name] = have
				}
				continue
			}
			now.given[name] = &given{row.Files, p, sync.OnceValue(p.ScriptPaths)}
		}
	}
	now.static = staticFiles(now.given, said)
	slices.SortStableFunc(now.known, func(a, b Pack) int { return cmp.Compare(b.rank(), a.rank()) })
	now.known = now.known[:min(len(now.known), maxPacks)]
	k.mu.Lock()
	defer k.mu.Unlock()
	k.packs = now
	return allowed
}

// rank puts what was decided and what is believed before the rest.
func (p Pack) rank() int {
	switch {
	case p.Changed > 0:
		return 2
	case p.Forms[0].core:
		return 1
	}
	return 0
}

// wants reports whether this gateway's settings allow a pack at its first sight.
func (k *Known) wants(name string) bool {
	return slices.Contains(k.cfg.NodeWeb, name) || slices.Contains(k.cfg.NodeWeb, "*")
}

// pack reads the files of one that was allowed.
func (k *Known) pack(ctx context.Context, ref cluster.Ref) (*inventory.NodePack, error) {
	f, err := k.cfg.Blobs.Open(ctx, ref)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return inventory.ReadNodePack(f)
}

// allowWithin bounds how long keeping and entering a pack may take.
const allowWithin = 20 * time.Second

// allow keeps a form of a pack and enters it. docs caches descriptions, which take seconds to read with many packs.
func (k *Known) allow(ctx context.Context, name string, form PackForm, ifAbsent bool, docs map[cluster.Ref]*inventory.Description) error {
	ctx, cancel := context.WithTimeout(ctx, allowWithin)
	defer cancel()
	if docs[form.in] == nil {
		left := int64(maxOfMachine)
		doc, err := k.open(ctx, form.in, &left)
		if err != nil {
			return err
		}
		docs[form.in] = doc
	}
	p := docs[form.in].Packs()[name]
	if p == nil {
		return cluster.Errorf(cluster.NotFound, "the node pack %s was modified during this request: try again", name)
	}
	if !ifAbsent {
		if err := checkStaticFolders(name, p, k.given()); err != nil {
			return err
		}
	}
	raw, _, err := p.Encode()
	if err != nil {
		return err
	}
	ref, _, err := k.cfg.Blobs.Put(ctx, bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		return err
	}
	_, err = k.cfg.Propose.Propose(ctx, &models.SetPack{Name: name, Files: ref, IfAbsent: ifAbsent})
	return err
}

// Packs lists the packs of custom nodes that workers have.
func (k *Known) Packs() []Pack {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.packs.known
}

// AllowPack lets pages have a pack in the form whose digest begins so; "" stands for
// the only one that they do not have.
func (k *Known) AllowPack(ctx context.Context, name, form string) error {
	all := k.Packs()
	i := slices.IndexFunc(all, func(p Pack) bool { return p.Name == name })
	if i < 0 {
		return cluster.Errorf(cluster.NotFound, "no machine has a node pack %q with browser scripts: %s", name, cure.SeePacks.Say())
	}
	forms := slices.DeleteFunc(slices.Clone(all[i].Forms), func(f PackForm) bool {
		return f.Files == all[i].Allowed || !strings.HasPrefix(string(f.Files), form)
	})
	switch {
	case len(forms) == 1:
		return k.allow(ctx, name, forms[0], false, map[cluster.Ref]*inventory.Description{})
	case len(forms) > 1:
		return cluster.Errorf(cluster.Conflict, "the machines have different versions of the node pack %s: specify a version (%s)", name, cure.SeePacks.Say())
	case all[i].Allowed != "" && strings.HasPrefix(string(all[i].Allowed), form):
		return nil // pages have it
	}
	return cluster.Errorf(cluster.NotFound, "no machine currently has version %q of the node pack %s: %s", form, name, cure.SeePacks.Say())
}

// Extensions are the page's own scripts, ours, and those of the custom nodes that the
// instructor allows. Ours are for whose ComfyUI it is, not for who looks at it.
func (k *Known) Extensions(c *web.Call) {
	out := slices.Clone(web.NotNil(k.cfg.Frontend.Extensions()))
	if c.ID.LooksAt() == "" {
		out = append(out, k.cfg.Scripts...)
	}
	scripts, _ := k.PackScripts()
	c.Answer(append(out, scripts...))
}

// PackScripts lists the allowed packs' scripts. version changes whenever any of their files does.
func (k *Known) PackScripts() (scripts []string, version string) {
	given := k.given()
	for _, name := range slices.Sorted(maps.Keys(given)) {
		scripts = append(scripts, given[name].Scripts...)
		version += string(given[name].files)
	}
	return scripts, version
}

// PackFile returns a file in an allowed pack's web folder.
func (k *Known) PackFile(at string) ([]byte, bool) {
	p := k.given()[inventory.PackOf(at)]
	if p == nil {
		return nil, false
	}
	body, ok := p.Files[at]
	return body, ok
}

// given are the packs of which pages get the files.
func (k *Known) given() map[string]*given {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.packs.given
}

// NodeWeb answers with a file of an allowed pack and says whether there is one.
func (k *Known) NodeWeb(c *web.Call, at string) bool {
	body, ok := k.PackFile(at)
	if ok {
		c.PageFile(body, webType(at), k.cfg.Online)
	}
	return ok
}

// webType says what a page's file is by its name: what a worker calls it does
// not count.
func webType(name string) string {
	switch strings.ToLower(path.Ext(name)) {
	case ".js", ".mjs":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".html":
		return "text/html; charset=utf-8"
	case ".md":
		return "text/markdown; charset=utf-8"
	case ".json":
		return "application/json"
	case ".wasm":
		return "application/wasm"
	case ".svg":
		return "image/svg+xml"
	case ".woff":
		return "font/woff"
	case ".woff2":
		return "font/woff2"
	case ".ttf":
		return "font/ttf"
	case ".ico":
		return "image/x-icon"
	}
	kind, _ := web.MediaType(name)
	return kind
}
