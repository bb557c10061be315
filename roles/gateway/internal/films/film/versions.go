package film

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

const (
	maxVersions     = 30
	maxVersionsSize = 1 << 20 // bytes; the newest version is kept even if it is larger
	versionInterval = 10 * time.Minute
)

// Why a version was kept.
const (
	ReasonEdit   = "edit"
	ReasonRender = "render"
	reasonBackup = "backup"
)

// Version is an earlier state of a film.
type Version struct {
	At      int64           `json:"at"` // milliseconds since 1970
	Reason  string          `json:"reason"`
	Cut     json.RawMessage `json:"cut,omitempty"`
	Outline *Outline        `json:"outline,omitempty"` // nil in a version from an earlier release
	ID      string          `json:"-"`                 // depends only on Cut and Outline; set by Versions.Add
}

// Outline is a film without its cut.
type Outline struct {
	Title string `json:"title,omitempty"`
	Format
	Shots []Shot `json:"shots"`
}

// Outline returns a copy of the film's title, format and shots as they are stored.
func (f *Film) Outline() *Outline {
	if f.in == nil {
		return &Outline{f.Title, f.Format, slices.Clone(f.Shots)}
	}
	f = f.in.byID(f.ID)
	return &Outline{f.Title, f.Format, slices.DeleteFunc(slices.Clone(f.Shots), f.in.isDeleted)}
}

// CutTitle returns the title that a film had when its cut was saved, or "" if it had none.
func CutTitle(cut json.RawMessage) string {
	var saved struct{ Title string }
	if json.Unmarshal(cut, &saved) != nil || saved.Title == DefaultTitle {
		return ""
	}
	return cluster.Plain(saved.Title, maxTitle)
}

// With returns the film as a version shows it.
func (f *Film) With(v Version) Film {
	earlier := *f
	if v.Cut != nil {
		earlier.Cut, earlier.Title = v.Cut, CutTitle(v.Cut)
	}
	if o := v.Outline; o != nil {
		earlier.Title, earlier.Format, earlier.Shots = cluster.Plain(o.Title, maxTitle), o.or(f.Format), o.Shots
	}
	return earlier
}

// Restore brings back a version's title, format and shots, within Service.Update. Shots that were added since are
// set aside, and those that were moved to another film stay there.
func (f *Film) Restore(v Version) {
	earlier, later := f.With(v), slices.Clone(f.Shots)
	for i := range later {
		later[i].Aside = true
		delete(f.in.owners, later[i].ID)
	}
	f.Title, f.Format, f.Shots = earlier.Title, earlier.Format, nil
	f.mergeShots(earlier.Shots, 0)
	f.mergeShots(later, 0)
}

// Versions lists each state of a film once.
type Versions []Version

// Add appends a version, unless it is already listed.
func (l Versions) Add(v Version) Versions {
	content := v.Cut
	if v.Outline != nil {
		content = fmt.Appendf(nil, "%s%v", v.Cut, *v.Outline)
	}
	sum := sha256.Sum256(content)
	v.ID = hex.EncodeToString(sum[:8])
	at := l.Index(v.ID)
	if at < 0 {
		return append(l, v)
	}
	if l[at].Reason == ReasonEdit {
		l[at].Reason = v.Reason
	}
	return l
}

// Index returns the position of a version, or -1.
func (l Versions) Index(id string) int {
	return slices.IndexFunc(l, func(v Version) bool { return v.ID == id })
}

var versionsCopy = regexp.MustCompile(`^(\.workshop/cut-versions[-a-z0-9]*)` + copySuffix)

func versionsPath(filmID string) string {
	if filmID == FirstID {
		return ".workshop/cut-versions.json"
	}
	return ".workshop/cut-versions-" + filmID + ".json"
}

// addSaved appends the versions in a document.
func (s Store) addSaved(ctx context.Context, u cluster.User, path string, list Versions) (Versions, error) {
	var saved Versions
	_, err := s.decode(ctx, u, path, &saved)
	for _, v := range saved[:min(len(saved), maxVersions)] {
		list = list.Add(v)
	}
	return list, err
}

// Versions returns a film's versions, including those from backups. Their cuts aren't validated.
func (s Store) Versions(ctx context.Context, u cluster.User, filmID string) (Versions, error) {
	list, err := s.addSaved(ctx, u, versionsPath(filmID), nil)
	copies := slices.DeleteFunc(s.hiddenDocuments(u), func(d files.Doc) bool {
		match := versionsCopy.FindStringSubmatch(d.Path)
		return match == nil || match[2] == "" || match[1]+".json" != versionsPath(filmID)
	})
	slices.SortFunc(copies, func(a, b files.Doc) int { return cmp.Compare(b.Modified, a.Modified) })
	for i := 0; err == nil && i < min(len(copies), maxRestored); i++ {
		list, err = s.addSaved(ctx, u, copies[i].Path, list)
	}
	edited := slices.ContainsFunc(s.hiddenDocuments(u), func(d files.Doc) bool { return d.Path == documentPath })
	for _, src := range s.sources(u) {
		if src.suffix == "" && !edited { // An earlier release's film is still the present one.
			continue
		}
		all, err := s.readSource(ctx, u, src)
		if err != nil {
			return nil, err
		}
		if f := all.byID(filmID); f != nil {
			v := Version{At: src.modified, Reason: reasonBackup, Cut: f.Cut, Outline: f.Outline()}
			if src.suffix == "" {
				v.Reason = ReasonEdit
			} else if f.Shots == nil && src.films == "" { // only the cut was restored
				v.Outline = nil
			}
			list = list.Add(v)
		}
	}
	return list, err
}

// Keep adds a film's present state to its versions, drops the oldest that are over a limit, and returns the version's ID.
func (s Store) Keep(ctx context.Context, u cluster.User, f *Film) (string, error) {
	if err := s.checkWritable(); err != nil {
		return "", err
	}
	newest := Versions{}.Add(Version{At: s.Now().UnixMilli(), Reason: ReasonEdit, Cut: f.Cut, Outline: f.Outline()})
	return newest[0].ID, s.modify(ctx, u, versionsPath(f.ID), func() ([]byte, error) {
		list, err := s.addSaved(ctx, u, versionsPath(f.ID), newest)
		if err != nil {
			return nil, err
		}
		for n := min(len(list), maxVersions); ; n-- {
			if raw, err := json.Marshal(list[:n]); err != nil || len(raw) <= maxVersionsSize || n == 1 {
				return raw, err
			}
		}
	})
}

// KeepIfDue is Keep once in every versionInterval. It can't fail, because editing must work without room for versions.
func (s Store) KeepIfDue(ctx context.Context, u cluster.User, f *Film) {
	list, err := s.addSaved(ctx, u, versionsPath(f.ID), nil)
	recent := len(list) > 0 && (list[0].Cut != nil || f.Cut == nil) && s.Now().Sub(time.UnixMilli(list[0].At)).Abs() < versionInterval
	if err == nil && !recent {
		_, err = s.Keep(ctx, u, f)
	}
	if err != nil {
		s.Logger.Debug("could not keep a version of a film", "user", u, "err", err)
	}
}
