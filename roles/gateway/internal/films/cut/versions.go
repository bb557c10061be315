package cut

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const versionsPath = ".workshop/cut-versions.json"

// restoredPath matches the copies that restoring a participant's files adds beside documents that have changed.
var restoredPath = regexp.MustCompile(`^\.workshop/cut(-versions)? \(restored( \d+)?\)\.json$`)

const (
	maxVersions     = 30
	maxVersionsSize = 1 << 20 // bytes
	maxRestored     = 10      // copies that are read
	versionInterval = 10 * time.Minute
)

// Why a version was kept.
const (
	reasonEdit   = "edit"
	reasonRender = "render"
	reasonBackup = "backup"
)

// version is an earlier state of a cut.
type version struct {
	At     int64    `json:"at"` // milliseconds since 1970
	Reason string   `json:"reason"`
	Cut    document `json:"cut"`

	id string // depends only on Cut
}

// versionList has the most recently kept version first.
type versionList []version

// add appends a version, unless it is empty, invalid or already listed.
func (l versionList) add(v version) versionList {
	if len(v.Cut.Shots) == 0 || v.Cut.validate() != nil {
		return l
	}
	raw, err := json.Marshal(v.Cut)
	if v.id = revisionOf(raw); err != nil {
		return l
	}
	if at := l.index(v.id); at >= 0 {
		if l[at].Reason == reasonEdit {
			l[at].Reason = v.Reason
		}
		return l
	}
	return append(l, v)
}

func (l versionList) index(id string) int {
	return slices.IndexFunc(l, func(v version) bool { return v.id == id })
}

// encode leaves out the oldest versions that are over a limit.
func (l versionList) encode() ([]byte, error) {
	for n := min(len(l), maxVersions); ; n-- {
		if raw, err := json.Marshal(l[:n]); err != nil || len(raw) <= maxVersionsSize {
			return raw, err
		}
	}
}

// versions returns a participant's versions, including those in restored copies, and the paths of those copies.
func (s *Service) versions(ctx context.Context, u cluster.User) (list versionList, restored []string, _ error) {
	var cuts, lists []files.Doc
	s.Files(func(t *files.Table) {
		for _, d := range t.Docs(u, ".workshop") {
			match := restoredPath.FindStringSubmatch(d.Path)
			if match == nil || d.Gone || len(restored) == maxRestored {
				continue
			}
			if restored = append(restored, d.Path); match[1] == "" {
				cuts = append(cuts, d)
			} else {
				lists = append(lists, d)
			}
		}
	})
	for i, d := range slices.Concat(cuts, []files.Doc{{Path: versionsPath}}, lists) {
		raw, err := s.Documents.Contents(ctx, u, d.Path, maxVersionsSize)
		if err != nil {
			return nil, nil, cluster.Errorf(cluster.Unavailable, "Your cut's earlier versions can't be loaded right now. Try again in a minute.")
		}
		found := []version{{At: d.Modified, Reason: reasonBackup}}
		if i < len(cuts) {
			err = json.Unmarshal(raw, &found[0].Cut)
		} else {
			found = nil
			err = json.Unmarshal(raw, &found)
		}
		for n := 0; err == nil && n < min(len(found), maxVersions); n++ { // Its owner can overwrite it with anything.
			list = list.add(found[n])
		}
	}
	return list[:min(len(list), maxVersions)], restored, nil
}

// keep adds a document to the caller's versions. Restored copies are merged into the list, and then deleted.
func (s *Service) keep(c *web.Call, d *document, reason string) error {
	var restored []string
	err := s.Documents.Update(c, versionsPath, func() ([]byte, error) {
		earlier, paths, err := s.versions(c, c.User)
		if err != nil {
			return nil, err
		}
		list := versionList{}.add(version{At: s.Now().UnixMilli(), Reason: reason, Cut: *d})
		for _, v := range earlier {
			list = list.add(v)
		}
		restored = paths
		return list.encode()
	})
	for i := 0; err == nil && i < len(restored); i++ {
		err = s.deleteDocument(c, c.User, restored[i])
	}
	return err
}

func (s *Service) deleteDocument(ctx context.Context, u cluster.User, path string) error {
	_, err := web.Commit(ctx, s.Propose, &files.DeleteDoc{User: u, Path: path})
	if cluster.CodeOf(err) == cluster.NotFound {
		return nil
	}
	return err
}

// keepReplaced keeps the document that a save is about to replace: if that is required, if the save drops
// several shots or the last one, and otherwise once in every versionInterval.
func (s *Service) keepReplaced(c *web.Call, old, next *document, required bool) error {
	if old == nil || len(old.Shots) == 0 {
		return nil
	}
	if required {
		return s.keep(c, old, reasonEdit)
	}
	dropped := 0
	for i := range old.Shots {
		if !slices.ContainsFunc(next.Shots, func(s shot) bool { return s.ID == old.Shots[i].ID }) {
			dropped++
		}
	}
	list, _, _ := s.versions(c, c.User) // keep reads them again
	recent := slices.ContainsFunc(list, func(v version) bool {
		return v.Reason != reasonBackup && s.Now().Sub(time.UnixMilli(v.At)).Abs() < versionInterval
	})
	if !recent || dropped > 1 || len(next.Shots) == 0 {
		_ = s.keep(c, old, reasonEdit) // Editing must still work when there is no room for versions.
	}
	return nil
}

type versionView struct {
	ID      string  `json:"id"`
	At      int64   `json:"at"`
	Reason  string  `json:"reason"`
	Shots   int     `json:"shots"`
	Seconds float64 `json:"seconds"`
}

// versionViews lists the caller's versions, the newest first.
func (s *Service) versionViews(c *web.Call) ([]versionView, error) {
	list, _, err := s.versions(c, c.User)
	views := make([]versionView, len(list))
	for i, v := range list {
		views[i] = versionView{v.id, v.At, v.Reason, len(v.Cut.Shots), secondsOf(v.Cut.Shots)}
	}
	slices.SortStableFunc(views, func(a, b versionView) int { return cmp.Compare(b.At, a.At) })
	return views, err
}

// version returns an earlier version as restoring it would, in the format that the cut has now.
func (s *Service) version(c *web.Call, lib *library, id string, f *format) (Timeline, error) {
	list, _, err := s.versions(c, c.User)
	if at := list.index(id); at >= 0 {
		list[at].Cut.Format = f
		return lib.resolve(c, &list[at].Cut), nil
	}
	return Timeline{}, cmp.Or[error](err, cluster.Errorf(cluster.NotFound, "This version of your cut is no longer available."))
}

// KeepRendered adds a timeline that is being rendered to the caller's versions.
func (s *Service) KeepRendered(c *web.Call, t *Timeline) error {
	return s.keep(c, documentOf(t), reasonRender)
}
