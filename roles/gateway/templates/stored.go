package templates

import (
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy"
)

// Where a template comes from; see Status.Source.
const (
	SourceAdded    = "added"    // from the dashboard
	SourceReplaced = "replaced" // from the dashboard, in place of a folder's file
	SourceFolder   = "folder"
	SourceExample  = "example" // built in, and served while there are no others
)

// Refresh reads the stored templates and the instructor's choices, and returns the resulting Set.
// It must not be called while a table is being read.
func (l *Live) Refresh() *Set {
	l.mu.Lock()
	defer l.mu.Unlock()
	var rows []classroom.StoredTemplate
	if l.cfg.Classroom != nil {
		l.cfg.Classroom(func(t *classroom.Table) { rows, l.listings = t.StoredTemplates(), t.Listings() })
	}
	l.rows = rows
	captures := map[string]*classroom.TemplateCapture{}
	for _, listing := range l.listings {
		if listing.Capture != nil {
			captures[listing.Name+".json"] = listing.Capture
		}
	}
	if stored := l.parseStored(rows); !maps.Equal(stored, l.stored) || !maps.Equal(captures, l.captures) {
		l.stored, l.captures = stored, captures
		l.publish()
	}
	if l.cfg.Readiness != nil {
		l.readiness = l.cfg.Readiness()
	}
	was := l.set.Load()
	next := was.arranged(l.cfg.First(), l.listings, l.readiness)
	if next.First != was.First || !slices.Equal(next.Order, was.Order) || !maps.Equal(next.Hidden, was.Hidden) || !maps.Equal(next.forms, was.forms) {
		l.set.Store(next)
	}
	return l.set.Load()
}

// Current is like Now, but first refreshes a Set that lacks the latest stored templates, as it does
// just after a restart. Config's functions must not call it.
func (l *Live) Current() *Set {
	if l.cfg.Classroom == nil {
		return l.Now()
	}
	var rows []classroom.StoredTemplate
	l.mu.Lock()
	l.cfg.Classroom(func(t *classroom.Table) { rows = t.StoredTemplates() })
	stale := !slices.EqualFunc(rows, l.rows, func(a, b classroom.StoredTemplate) bool { return a.Name == b.Name && a.Changed == b.Changed })
	l.mu.Unlock()
	if stale {
		return l.Refresh()
	}
	return l.Now()
}

// parseStored returns the stored templates by file name, reusing those that haven't changed. An
// unreadable one is nil. The lock is held.
func (l *Live) parseStored(rows []classroom.StoredTemplate) map[string]*Template {
	out := map[string]*Template{}
	for _, row := range rows {
		file := row.Name + ".json"
		if was := l.stored[file]; was != nil && was.ModTime.UnixMilli() == row.Changed {
			out[file] = was
			continue
		}
		source, err := comfy.Unpack(row.Data)
		if err == nil {
			out[file], err = newTemplate(file, source, time.UnixMilli(row.Changed))
		}
		if err == nil {
			out[file].added = row.Added
			continue
		}
		if _, reported := l.stored[file]; !reported {
			l.cfg.Logger.Warn("could not read a stored template; add it again", "template", row.Name, "err", err)
		}
		out[file] = nil
	}
	return out
}

// withStored adds the stored templates to those of the folders, in place of any with the same name,
// and returns the source of each. The lock is held.
func (l *Live) withStored(all map[string]*Template) (sources map[string]string) {
	sources = map[string]string{}
	for file := range all {
		sources[file] = SourceFolder
	}
	for file, t := range l.stored {
		if t == nil {
			continue
		}
		sources[file] = SourceAdded
		if all[file] != nil {
			sources[file] = SourceReplaced
		}
		all[file] = t
	}
	return sources
}
