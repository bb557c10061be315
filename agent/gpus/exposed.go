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
	users, n := f.users, len(f.all)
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
	if landlock { // It makes these folders read-only, whatever their permissions.
		return out
	}
	var open []string
	for _, dir := range append([]string{f.cfg.ComfyUIDir, filepath.Join(f.cfg.ComfyUIDir, "custom_nodes")}, f.cfg.ModelDirs...) {
		if filepath.IsAbs(dir) && users.MayWrite(dir) {
			open = append(open, dir)
		}
	}
	if len(open) > 0 {
		out = append(out, reports.Wrong{Kind: reports.WrongWritable, Text: strings.Join(open, ", ")})
	}
	return out
}
