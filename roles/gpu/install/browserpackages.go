package install

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
)

// emptyFrontend is an empty folder that only exists in a release whose frontend couldn't be installed.
const emptyFrontend = "comfyume-no-frontend"

// FrontendArguments returns what the ComfyUI in dir needs in order to start without its frontend package.
func FrontendArguments(dir string) []string {
	if root := filepath.Join(dir, emptyFrontend); exists(root) {
		return []string{"--front-end-root", root}
	}
	return nil
}

// browserPackages returns the names of a ComfyUI's requirements that only a browser needs.
func browserPackages(dir string) []string {
	text, _ := os.ReadFile(filepath.Join(dir, "requirements.txt")) // uv reports a missing file.
	return operations.BrowserPackage.FindAllString(string(text), -1)
}

// installBrowserPackages installs any version of each, or none, because the gateway serves its own.
func (in *Installer) installBrowserPackages(ctx context.Context, dir string) error {
	for _, name := range browserPackages(dir) {
		_, err := in.uv(ctx, dir, "pip", "install", "--python", PythonOf(dir), "--only-binary=:all:", name)
		if err == nil || ctx.Err() != nil {
			continue
		}
		if in.Logger != nil {
			in.Logger.Warn("could not install a package that only browsers need; continuing without it", "package", name, "err", err)
		}
		if strings.Contains(name, "frontend") {
			if err := empty(filepath.Join(dir, emptyFrontend)); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
