package capabilities

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// saying is a document as one worker's: what a machine is refused for must not cost
// another one that has the same document.
type saying struct {
	worker cluster.WorkerID
	caps   cluster.Ref
}

// Machine is what the workshop knows of a machine that has workers.
type Machine struct {
	Core   bool  // it holds the workshop's data, and is believed before others
	Joined int64 // table milliseconds
}

// Known is what the workers last said of themselves, as one ComfyUI: the union of their
// nodes and models, so that every saved workflow opens. It outlives the workers: without
// a GPU, pages open and edit as before.
type Known struct {
	cfg Config

	mu          sync.RWMutex
	version     int                    // rises with each merge
	withScripts []string               // the packs that have scripts; unlike packs, it is published with their nodes
	merged      *inventory.Description // never nil; its Info is, before any worker was seen
	renamed     map[string]bool        // old class names that workers replace by new ones
	prints      map[string]string      // of models, by name
	loaders     inventory.Loaders
	each        map[cluster.Ref][]templates.WorkerLacks
	packs       packs
	unfit       map[saying]string // documents that are not asked for again, and why

	comfyUIs comfyUIs // guarded by mu

	news chan struct{} // one token when the catalogue has changed

	attempted atomic.Bool // see Loading

	loading sync.Mutex     // held by reload, whose own the rest is
	seen    string         // the catalogue when it was read last
	read    string         // what was merged then
	shown   *templates.Set // with which workers were compared then
	offers  packOffers     // packs of custom nodes in it
	told    map[cluster.Ref]bool
	lacking bool // a document could not be had: it is tried again
	lists   listCache

	subgraphs subgraphLists
}

// Config of what is known. Machine may be nil: then all machines hold the workshop's data.
type Config struct {
	Tables interface {
		Models(func(*models.Table))
		Files(func(*files.Table))
		Catalogue() *catalogue.Table
	}
	Blobs     blob.Store
	Propose   cluster.Proposer
	Templates func() *templates.Set
	Frontend  *frontend.Files
	Machine   func(cluster.NodeID) Machine
	NodeWeb   []string // packs that are allowed at first sight; "*" means all
	Scripts   []string // of ours, which pages load as they load those of packs
	Online    bool     // pages may talk to other sites
	MaxUpload int64    // in bytes
	Logger    *slog.Logger
}

// New knows nothing before its first reload.
func New(cfg Config) *Known {
	return &Known{cfg: cfg, merged: &inventory.Description{Capabilities: &inventory.Capabilities{}}, told: map[cluster.Ref]bool{}, news: make(chan struct{}, 1)}
}

// Info is the merged description of all nodes; nil when no worker has
// ever been seen.
func (k *Known) Info() *workflow.ObjectInfo { return k.Doc().Info }

// Doc is the merged description of all workers. It must not be changed.
func (k *Known) Doc() *inventory.Description {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.merged
}

// Replaced reports whether workers replace a class of an old name by a new one.
func (k *Known) Replaced(class string) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.renamed[class]
}

// OldNodeNames returns the node types that workers replace with newer ones.
func (k *Known) OldNodeNames() map[string]bool { return inventory.OldNames(k.Doc().NodeReplacements) }

// Prints say of each of some models which file of that name the workers have, "" = none, or not
// known. Nobody reads whole models for that: it is their size, and what they say of themselves.
func (k *Known) Prints(names []string) []string {
	k.mu.RLock()
	defer k.mu.RUnlock()
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = k.prints[name]
	}
	return out
}

// WillDownload reports whether GPU machines fetch a model that may be the file with a fingerprint
// from Prints. Jobs that load it wait for that.
func (k *Known) WillDownload(name, fingerprint string) bool {
	return slices.ContainsFunc(k.cfg.Tables.Catalogue().Models(), func(m catalogue.Model) bool {
		return m.Wanted != 0 && m.Matches(name) && (m.Size == 0 || SameModel(fingerprint, fmt.Sprint(m.Size, ".")))
	})
}

// lacks is what workers with this document lack of the templates; false if it
// was not read yet.
func (k *Known) lacks(ref cluster.Ref) ([]templates.WorkerLacks, bool) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	list, ok := k.each[ref]
	return list, ok
}

// Changed says that the catalogue is another one. It does not wait.
func (k *Known) Changed() {
	select {
	case k.news <- struct{}{}:
	default:
	}
}

// lookAgain is how often a worker's description is tried to be had that could
// not be read: the machine that keeps it was away. Reading never takes more than a
// part of the time, however often a machine describes itself anew.
const (
	lookAgain = 2 * time.Second
	readPart  = 10
)

// Run reads what has changed and tries again what could not be read, until ctx
// ends. Nothing else waits for it: descriptions come from foreign machines.
func (k *Known) Run(ctx context.Context) {
	tick := time.NewTicker(lookAgain)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.news:
		case <-tick.C:
			if !k.reloadDue() {
				continue
			}
		}
		began := time.Now()
		k.Reload(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(readPart * time.Since(began)):
		}
	}
}

// reloadDue reports whether something failed to load, or the templates have changed.
func (k *Known) reloadDue() bool {
	k.loading.Lock()
	defer k.loading.Unlock()
	return k.lacking || k.packs.due || k.shown != k.cfg.Templates()
}

// machine is one machine's workers, the one that changed last first.
type machine struct {
	Machine
	node    cluster.NodeID
	workers []models.Worker
}

// machines are those of the catalogue, in the order in which they joined.
func (k *Known) machines() (out []machine) {
	var workers []models.Worker
	k.cfg.Tables.Models(func(t *models.Table) { workers = t.Workers() })
	slices.SortStableFunc(workers, func(a, b models.Worker) int { return cmp.Compare(b.Changed, a.Changed) })
	for _, w := range workers {
		i := slices.IndexFunc(out, func(m machine) bool { return m.node == w.Node })
		if i < 0 {
			i = len(out)
			out = append(out, machine{node: w.Node, Machine: Machine{Core: true}})
			if k.cfg.Machine != nil {
				out[i].Machine = k.cfg.Machine(w.Node)
			}
		}
		out[i].workers = append(out[i].workers, w)
	}
	slices.SortFunc(out, func(a, b machine) int { return cmp.Or(cmp.Compare(a.Joined, b.Joined), cmp.Compare(a.node, b.node)) })
	return out
}

// maxOfMachine bounds what one machine's workers describe, in bytes.
const maxOfMachine = 2 * inventory.MaxDescription

// Reload reads the catalogue's documents if they changed, and then what pages may
// have of them.
func (k *Known) Reload(ctx context.Context) {
	k.loading.Lock()
	defer k.loading.Unlock()
	all := k.machines()
	if now := fmt.Sprint(all); now != k.seen || k.lacking || k.shown != k.cfg.Templates() {
		k.seen = now
		k.describe(ctx, all)
		k.attempted.Store(len(all) > 0)
	}
	if k.settlePacks(ctx) {
		k.settlePacks(ctx) // Run pauses between reloads, and a page opened meanwhile would get the nodes without their scripts.
	}
}

// describe reads what the machines say of themselves. A document that cannot be
// had leaves what was known before; one that is unfit is not asked for again.
func (k *Known) describe(ctx context.Context, all []machine) {
	var voices []inventory.Voice
	read, unfit, offered := "", map[saying]string{}, packOffers{}
	docs := map[cluster.Ref]*inventory.Description{}
	k.lacking = false
	for _, m := range all {
		v, left := inventory.Voice{Core: m.Core}, int64(maxOfMachine)
		for _, w := range m.workers {
			said := saying{w.ID, w.Caps}
			if why, known := k.unfit[said]; known {
				unfit[said] = why
				continue
			}
			doc, err := docs[w.Caps], error(nil)
			if doc == nil {
				doc, err = k.open(ctx, w.Caps, &left)
			}
			switch {
			case inventory.Unfit(err):
				unfit[said] = err.Error()
				k.cfg.Logger.Warn("ignoring a GPU's list of nodes and models because it is invalid or too large", "worker", w.ID, "why", err)
			case err != nil:
				k.lacking = true
				if !k.told[w.Caps] { // once, not at every try
					k.told[w.Caps] = true
					k.cfg.Logger.Warn("cannot read a GPU's list of nodes and models; will retry", "ref", w.Caps.Short(), "err", err)
				}
			default:
				docs[w.Caps] = doc
				v.Says = append(v.Says, doc)
				offered.add(w, m.Machine, len(voices), doc)
				read += fmt.Sprintln(w.ID, w.Caps, m.Machine)
			}
		}
		if len(v.Says) > 0 {
			voices = append(voices, v)
		}
	}
	k.mu.Lock()
	k.unfit = unfit
	k.mu.Unlock()
	given := k.cfg.Templates()
	if read == k.read && given == k.shown || len(voices) == 0 && len(all) > 0 {
		return
	}
	k.read, k.offers, k.shown = read, offered, given
	merged, each := &inventory.Description{Capabilities: &inventory.Capabilities{}}, map[cluster.Ref][]templates.WorkerLacks{}
	if len(voices) > 0 { // else the last machine was forgotten, with all that it said
		merged = inventory.Agree(voices)
		merged.Info = mended(inventory.JoinNestedModels(merged.Info, voices))
	}
	for ref, doc := range docs {
		each[ref] = given.Compare(doc.Info, doc.Capabilities)
	}
	prints, loaders := printsOf(merged), inventory.InferLoaders(slices.Collect(maps.Values(docs)))
	compared := compareComfyUIs(all, docs)
	k.mu.Lock()
	k.merged, k.renamed, k.each = merged, inventory.OldNames(merged.NodeReplacements), each
	k.prints, k.loaders, k.comfyUIs = prints, loaders, compared
	k.withScripts = slices.Sorted(maps.Keys(offered))
	k.version++
	k.mu.Unlock()
	k.cfg.Logger.Info("capabilities updated", "machines", len(voices), "classes", merged.Info.Len())
}

// open reads one document; left is what its machine may still say.
func (k *Known) open(ctx context.Context, ref cluster.Ref, left *int64) (*inventory.Description, error) {
	f, err := k.cfg.Blobs.Open(ctx, ref)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if *left -= f.Size(); *left < 0 {
		return nil, fmt.Errorf("%w: the machine's capability data exceeds %d MB in total", rawjson.ErrTooLarge, maxOfMachine>>20)
	}
	return inventory.ReadDescription(f)
}

// Unfit is a worker whose description pages do not get, and why.
type Unfit struct {
	Worker cluster.WorkerID
	Why    string
}

// Unfit are those at present.
func (k *Known) Unfit() (out []Unfit) {
	k.mu.RLock()
	unfit := k.unfit
	k.mu.RUnlock()
	if len(unfit) == 0 {
		return nil
	}
	k.cfg.Tables.Models(func(t *models.Table) {
		for _, w := range t.Workers() {
			if why, ok := unfit[saying{w.ID, w.Caps}]; ok {
				out = append(out, Unfit{w.ID, why})
			}
		}
	})
	return out
}

// Templates compares each template with what the workers said they have.
func (k *Known) Templates() []templates.Status {
	info := k.Info()
	has := func(class string) bool {
		if info == nil {
			return false
		}
		_, ok := info.Class(class)
		return ok || k.Replaced(class)
	}
	all := k.cfg.Templates().Status(has, k.Doc().Models)
	for i := range all {
		all[i].LinksAgree = k.linksAgree(all[i].Name)
	}
	return all
}

// LackingAt compares each template with each worker: what one lacks another may
// have. Known are the workers that could be compared.
func (k *Known) LackingAt() (lacks []templates.WorkerLacks, known []cluster.WorkerID) {
	var workers []models.Worker
	k.cfg.Tables.Models(func(t *models.Table) { workers = t.Workers() })
	for _, w := range workers {
		list, ok := k.lacks(w.Caps)
		if !ok {
			continue
		}
		known = append(known, w.ID)
		for _, l := range list {
			l.Worker = w.ID
			lacks = append(lacks, l)
		}
	}
	return lacks, known
}
