package storage

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

// VerbMeasure asks a server for its Disk.
const VerbMeasure peer.Verb = "storage"

// Disk is one server's disk and what uses it, in bytes.
type Disk struct {
	Name    string `cbor:"1,keyasint" json:"name"`
	Error   string `cbor:"2,keyasint,omitempty" json:"error,omitempty"`   // why it couldn't be measured
	Blocked string `cbor:"3,keyasint,omitempty" json:"blocked,omitempty"` // why deleted files aren't being removed
	Used    int    `cbor:"4,keyasint" json:"used"`                        // per cent
	Free    int64  `cbor:"5,keyasint" json:"free"`
	Total   int64  `cbor:"6,keyasint" json:"total"`
	Excess  int64  `cbor:"15,keyasint" json:"excess"` // must be freed before new jobs are accepted

	Uploads    int64 `cbor:"7,keyasint" json:"uploads"`
	Results    int64 `cbor:"8,keyasint" json:"results"`  // with their posters and proxies
	Undoable   int64 `cbor:"9,keyasint" json:"undoable"` // deleted takes that Undo can bring back
	Deleted    int64 `cbor:"10,keyasint" json:"deleted"` // files that nothing refers to
	OwnModels  int64 `cbor:"11,keyasint" json:"own_models"`
	ModelCache int64 `cbor:"12,keyasint" json:"model_cache"`
	Data       int64 `cbor:"13,keyasint" json:"data"`  // the rest of the state folder
	Other      int64 `cbor:"14,keyasint" json:"other"` // everything else on the disk
}

// measureWithin bounds the wait for each server.
const measureWithin = 10 * time.Second

// disks measures every server that stores files.
func (a *API) disks(ctx context.Context) []Disk {
	nodes := slices.DeleteFunc(slices.Clone(a.Machine.Nodes()), func(n state.Node) bool {
		return n.Left != 0 || !n.HasRole(cluster.Gateway) && !n.HasRole(cluster.Backup)
	})
	out := make([]Disk, len(nodes))
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			limit := measureWithin
			if nodes[i].Standby.On { // It may be asleep.
				limit = 2 * time.Second
			}
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			var err error
			if out[i], err = a.Servers.Measure(ctx, nodes[i].ID); err != nil {
				out[i] = Disk{Error: err.Error()}
			}
			out[i].Name = nodes[i].Name
		})
	}
	wg.Wait()
	return out
}

// Meter measures this server's disk.
type Meter struct {
	Machine   *state.Machine
	Blobs     *blob.Dir
	StateDir  string
	ModelDirs []string // those on another disk are ignored
	Purger    Purger
}

// Purger is the node, which says why deleted files aren't being removed.
type Purger interface{ PurgeProblem() error }

// Serve lets other servers measure this one.
func (m Meter) Serve(s *peer.Server) {
	peer.Handle(s, VerbMeasure, peer.CoreOnly, func(context.Context, peer.Who, struct{}) (Disk, error) { return m.Measure() })
}

// Measure reads the folders, so its cost grows with the number of files.
func (m Meter) Measure() (Disk, error) {
	usage, err := m.Blobs.Usage()
	if err != nil {
		return Disk{}, err
	}
	d := Disk{Used: blob.Percent(usage.Free, usage.Total), Free: usage.Free, Total: usage.Total}
	if d.Excess, err = m.Blobs.Excess(blob.NewUntil); err != nil {
		return Disk{}, err
	}
	if err := m.Purger.PurgeProblem(); err != nil {
		d.Blocked = err.Error()
	}
	stored, err := m.Blobs.List()
	if err != nil {
		return Disk{}, err
	}
	trash, err := m.Blobs.Trash()
	if err != nil {
		return Disk{}, err
	}
	totals := m.classify(&d)
	for _, k := range append(stored, trash...) {
		if total := totals[k.Ref]; total != nil {
			*total += k.Size
		} else {
			d.Deleted += k.Size
		}
	}
	counted := map[string]bool{filepath.Join(m.StateDir, "blobs", "blobs"): true, filepath.Join(m.StateDir, "blobs", "trash"): true}
	for _, dir := range m.ModelDirs {
		if sameDisk(dir, m.StateDir) {
			d.ModelCache += folderSize(dir, counted)
		}
	}
	d.Uploads += folderSize(filepath.Join(m.StateDir, "uploads"), counted) // unfinished ones
	d.Data += folderSize(m.StateDir, counted)
	d.Other = max(0, d.Total-d.Free-d.Uploads-d.Results-d.Undoable-d.Deleted-d.OwnModels-d.ModelCache-d.Data)
	return d, nil
}

// classify returns the field of d that each referenced blob counts towards.
func (m Meter) classify(d *Disk) map[cluster.Ref]*int64 {
	totals := map[cluster.Ref]*int64{}
	for ref := range referenceCounts(m.Machine) {
		totals[ref] = &d.Data
	}
	users := owners(m.Machine)
	m.Machine.Files(func(t *files.Table) {
		count := func(total *int64, f *files.File) {
			for _, ref := range append(f.Proxies.Refs(), f.Ref) {
				totals[ref] = total
			}
		}
		// Later passes win, so content only counts as a deleted take if no other file has it.
		for _, p := range users {
			t.Binned(p.User, func(f *files.File) { count(&d.Undoable, f) })
		}
		for _, p := range users {
			for _, f := range t.Files(p.User, files.Input) {
				count(&d.Uploads, &f)
			}
			t.Results(p.User, func(f *files.File) { count(&d.Results, f) })
		}
	})
	for _, ref := range m.Machine.Catalogue().Refs() {
		totals[ref] = &d.OwnModels
	}
	return totals
}

func sameDisk(a, b string) bool {
	var x, y syscall.Stat_t
	return syscall.Stat(a, &x) == nil && syscall.Stat(b, &y) == nil && x.Dev == y.Dev
}

// folderSize adds up the readable files under root that haven't been counted, and marks root as counted.
func folderSize(root string, counted map[string]bool) (size int64) {
	root = filepath.Clean(root)
	_ = fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error { // the function only skips
		if err != nil {
			return nil // Files come and go during the walk
		}
		if e.IsDir() && counted[filepath.Join(root, name)] {
			return fs.SkipDir
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			size += info.Size()
		}
		return nil
	})
	counted[root] = true
	return size
}
