package installer

import (
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

func hasWorkshopData(stateDir string) bool { return exists(filepath.Join(stateDir, "raft")) }

// replacesBuild reports whether a different build is installed at target.
func (in *Installer) replacesBuild(target string) bool {
	installed, err := wheels.Sum(in.System.Path(target))
	if err != nil {
		return false
	}
	own, err := wheels.Sum(in.Binary)
	return err != nil || own != installed
}

// copyBinary installs the agent, and the files that it looks for beside itself: the binaries for
// GPU machines and standbys, and Python wheels.
func (in *Installer) copyBinary(target string) (changed bool, err error) {
	from, to := filepath.Dir(in.Binary), filepath.Dir(in.System.Path(target))
	if err := makeFolder(to); err != nil {
		return false, err
	}
	if changed, err = systemd.CopyFile(in.Binary, in.System.Path(target), 0o755); err != nil {
		return false, err
	}
	if changed {
		in.say("Installed %s", target)
	}
	names := []string{"comfyume-agent-linux-amd64", "comfyume-agent-linux-arm64", "comfyume-agent-darwin-arm64"}
	entries, _ := os.ReadDir(filepath.Join(from, "wheels")) // The folder is optional.
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".whl" {
			names = append(names, filepath.Join("wheels", entry.Name()))
		}
	}
	for _, name := range names {
		source := filepath.Join(from, name)
		if from == to || source == in.Binary || !exists(source) {
			continue
		}
		mode := os.FileMode(0o755)
		if filepath.Ext(name) == ".whl" {
			mode = 0o644
		}
		if err := makeFolder(filepath.Dir(filepath.Join(to, name))); err != nil {
			return changed, err
		}
		if _, err := systemd.CopyFile(source, filepath.Join(to, name), mode); err != nil {
			return changed, err
		}
	}
	return changed, nil
}
