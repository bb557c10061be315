package comfyui

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

var versionLine = regexp.MustCompile(`(?m)^__version__ = "([\w.+-]{1,40})"`)

// databaseArguments give each ComfyUI version its own database, because a version refuses to start
// with one that a later version has migrated. The default is also in a folder that may be read-only.
func (p *Process) databaseArguments(userDir string) (args []string) {
	if p.Accepts("--database-url") {
		name := "comfyui.db"
		source, _ := os.ReadFile(filepath.Join(p.cfg.Dir, "comfyui_version.py")) // a fork may have none
		if m := versionLine.FindSubmatch(source); m != nil {
			name = "comfyui-" + string(m[1]) + ".db"
		}
		args = []string{"--database-url", "sqlite:///" + filepath.Join(userDir, name)}
	}
	// Newer versions index all files in it by default. The gateway never reads that index.
	if p.Accepts("--disable-assets") && !slices.Contains(p.cfg.Args, "--enable-assets") {
		args = append(args, "--disable-assets")
	}
	return args
}
