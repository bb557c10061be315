package library

import (
	"errors"
	"io/fs"
	"time"
)

// recheckPermissions is how often a readable model is checked again. A model that ComfyUI may not
// read is checked at every scan, so chmod takes effect within seconds.
const recheckPermissions = time.Minute

// checkPermissions notes whether ComfyUI's user may read a file. Participants' own models are
// exempt, because jobs receive their own links to them. The caller must not hold l.mu.
func (l *Library) checkPermissions(at string, f *file, force bool) {
	l.mu.Lock()
	due := force || f.denied || time.Since(f.permitted) >= recheckPermissions
	l.mu.Unlock()
	if l.cfg.CheckRead == nil || f.Owner != "" || !due {
		return
	}
	denied := errors.Is(l.cfg.CheckRead(at), fs.ErrPermission)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changed = l.changed || denied != f.denied
	f.denied, f.permitted = denied, time.Now()
}

// Denied checks now whether ComfyUI's user is refused a model, named as in jobs.
func (l *Library) Denied(name string) bool {
	matches := map[string]*file{}
	l.mu.Lock()
	for at, f := range l.files {
		if f.Matches(name) {
			matches[at] = f
		}
	}
	l.mu.Unlock()
	denied := false
	for at, f := range matches {
		l.checkPermissions(at, f, true)
		l.mu.Lock()
		denied = denied || f.denied
		l.mu.Unlock()
	}
	return denied
}
