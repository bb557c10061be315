package templates

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// shared is what the folders of all gateways have together, as the workshop's data has it. Of
// two files of one name the one that was changed last counts, everywhere.
type shared struct {
	live *Live
	refs map[*Template]cluster.Ref        // of the folder's own
	had  map[classroom.Template]*Template // of other gateways
	rest time.Time                        // until then nothing is entered: it was refused
}

// Bounds of an exchange with other machines.
const (
	shareWithin = 20 * time.Second
	afterNo     = 10 * time.Second
)

// give enters what this gateway's folder has.
func (s *shared) give(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, shareWithin)
	defer cancel()
	s.live.mu.Lock()
	own, lost, dir := s.live.folder.good(), s.live.lost, s.live.folder.dir
	s.live.mu.Unlock()
	there := classroom.Folder{}
	for _, f := range s.folders() {
		if f.Node == s.live.cfg.Node {
			there = f
		}
	}
	if lost != nil && dir == there.Dir || time.Now().Before(s.rest) { // a disk that is away for a while takes nothing from others
		return
	}
	mine := classroom.Folder{Node: s.live.cfg.Node, Dir: dir}
	refs := map[*Template]cluster.Ref{}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		t, err := own[name], error(nil)
		if refs[t] = s.refs[t]; refs[t] == "" {
			if refs[t], _, err = s.live.cfg.Blobs.Put(ctx, bytes.NewReader(t.source), int64(len(t.source))); err != nil {
				s.refused(err)
				return
			}
		}
		mine.Templates = append(mine.Templates, classroom.Template{Name: name, Ref: refs[t], Size: int64(len(t.source)), At: t.ModTime.UnixMilli()})
	}
	s.refs = refs
	if !slices.Equal(there.Templates, mine.Templates) {
		if err := cluster.Commit(ctx, s.live.cfg.Propose, &classroom.SetFolder{Folder: mine}); err != nil {
			s.refused(err)
		}
	}
}

// refused tries again later: nobody leads, the disk is full, or an older node is here still.
func (s *shared) refused(err error) {
	s.rest = time.Now().Add(afterNo)
	s.live.cfg.Logger.Debug("could not share templates with the other servers; will retry", "err", err)
}

func (s *shared) folders() (out []classroom.Folder) {
	s.live.cfg.Classroom(func(t *classroom.Table) { out = t.Folders() })
	return out
}

// take gets what other gateways have, and is newer than what this one has of that name.
// What cannot be had now leaves what was there.
func (s *shared) take(ctx context.Context) {
	type offer struct {
		classroom.Template
		node cluster.NodeID
	}
	best := map[string]offer{}
	for _, f := range s.folders() {
		for _, w := range f.Templates {
			if now, known := best[w.Name]; !known || cmp.Or(cmp.Compare(now.At, w.At), cmp.Compare(f.Node, now.node)) < 0 {
				best[w.Name] = offer{w, f.Node}
			}
		}
	}
	had, others := map[classroom.Template]*Template{}, map[string]*Template{}
	for name, w := range best {
		if w.node == s.live.cfg.Node {
			continue
		}
		t := s.had[w.Template]
		if t == nil {
			t = s.read(ctx, w.Template)
		}
		if t != nil {
			had[w.Template] = t
		}
		others[name] = t
	}
	s.had = had
	l := s.live
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, t := range others {
		if t == nil {
			if others[name] = l.others[name]; others[name] == nil {
				delete(others, name)
			}
		}
	}
	if !maps.Equal(others, l.others) {
		l.others = others
		l.publish()
	}
}

// read is another gateway's workflow, nil if it cannot be had.
func (s *shared) read(ctx context.Context, w classroom.Template) *Template {
	ctx, cancel := context.WithTimeout(ctx, shareWithin)
	defer cancel()
	f, err := s.live.cfg.Blobs.Open(ctx, w.Ref)
	if err != nil {
		return nil
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, classroom.MaxTemplate))
	if err != nil {
		return nil
	}
	t, err := newTemplate(w.Name, raw, time.UnixMilli(w.At))
	if err != nil {
		return nil
	}
	return t
}
