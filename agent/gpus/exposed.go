package gpus

import (
	"path/filepath"
	"strings"

	"github.com/ahelme/comfyume/agent/reports"
)

// exposed is what workflows can reach on this machine that is not theirs: they run
// foreign code.
func (f *Fleet) exposed() (out []reports.Wrong) {
	f.mu.Lock()
	users, n, writable := f.users, len(f.all), f.writable
	f.mu.Unlock()
	landlock := f.usesLandlock()
	switch {
	case users == nil:
		return nil
	case users.Ours():
		return []reports.Wrong{{Kind: reports.WrongOurUser, Text: users.Name(), Landlock: landlock}}
	case !users.Each && n > 1:
		out = append(out, reports.Wrong{Kind: reports.WrongOneUser, Text: users.Name(), Landlock: landlock})
	}
	if len(writable) > 0 {
		out = append(out, reports.Wrong{Kind: reports.WrongWritable, Text: strings.Join(writable, ", ")})
	}
	return out
}

// findWritableFolders notes the shared folders that workflows can change. It blocks on a stalled volume.
func (f *Fleet) findWritableFolders() {
	f.mu.Lock()
	users := f.users
	f.mu.Unlock()
	if users == nil || f.usesLandlock() { // Landlock makes these folders read-only, whatever their permissions.
		return
	}
	var open []string
	for _, dir := range append([]string{f.cfg.ComfyUIDir, filepath.Join(f.cfg.ComfyUIDir, "custom_nodes")}, f.cfg.PossibleModelDirs()...) {
		if filepath.IsAbs(dir) && users.MayWrite(dir) {
			open = append(open, dir)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writable = open
}
