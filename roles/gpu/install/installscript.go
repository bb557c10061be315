package install

import (
	"bytes"
	"context"
	_ "embed" // offline_pip.py
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
)

//go:embed offline_pip.py
var offlinePipSource string

const (
	installScriptTimeLimit = 10 * time.Minute
	warningsFile           = "comfyume-warnings.json"
)

// networkError matches a line in which Python, git or curl reports a blocked connection.
var networkError = regexp.MustCompile(`(?i).*(network is unreachable|failure in name resolution|could(n't| not) (resolve|connect)|getaddrinfo).*`)

// Warnings returns what the install.py scripts of a finished environment left undone. Summary lines
// start with "install.py ", and the others are details.
func Warnings(dir string) (warnings []operations.Fault) {
	raw, err := os.ReadFile(filepath.Join(dir, warningsFile))
	if err != nil || json.Unmarshal(raw, &warnings) != nil {
		return nil
	}
	return warnings
}

// runInstallScripts runs each pack's install.py if its approval covers that. A script that fails is
// only a warning: most of them download optional models, and the import shows whether the pack works.
func (in *Installer) runInstallScripts(ctx context.Context, base Base, dir string, packs []operations.Pin) error {
	var warnings []operations.Fault
	for _, p := range packs {
		if info, err := os.Stat(filepath.Join(PacksOf(dir), p.Name, "install.py")); !p.Build || err != nil || info.IsDir() {
			continue
		}
		lines, err := in.runInstallScript(ctx, base, dir, p)
		if errors.As(err, new(*confinementError)) {
			lines = append([]string{"install.py wasn't run."}, Last(err.Error())...)
		} else if err != nil {
			return err
		}
		if len(lines) > 0 {
			warnings = append(warnings, operations.Fault{Pack: p.Name, Lines: lines})
		}
	}
	raw, err := json.Marshal(warnings)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, warningsFile), raw, 0o644)
}

// runInstallScript lends the pack's folder to its script, and then freezes it. The script runs in
// the folder's final place, because some record that path.
func (in *Installer) runInstallScript(ctx context.Context, base Base, dir string, p operations.Pin) (warning []string, err error) {
	c, err := in.confine(ctx, base)
	if err != nil {
		return nil, err
	}
	defer c.close()
	folder, tools := filepath.Join(PacksOf(dir), p.Name), filepath.Join(c.dir, "tools")
	declared := requirementsOf(dir, []operations.Pin{p})
	for _, source := range p.Sources.List() {
		declared = append(declared, source.Requirement)
	}
	if err := errors.Join(writeOfflinePip(tools), c.lendModelsFolder(base), c.user.Own(folder)); err != nil {
		return nil, err
	}
	failure := c.run(ctx, installScriptTimeLimit, folder, []string{
		"PYTHONPATH=" + tools + ":" + c.work + ":" + base.Dir, "PATH=" + tools + ":" + filepath.Dir(PythonOf(dir)) + ":" + os.Getenv("PATH"),
		"COMFYUI_PATH=" + base.Dir, "COMFYUI_MODEL_PATH=" + filepath.Join(c.work, "models"), // Scripts look for these.
	}, PythonOf(dir), "install.py")
	if failure != nil && !codeAtFault(failure) {
		return nil, failure
	}
	changed := folder + " (before freezing)" // No pack has a space in its name.
	if err := os.Rename(folder, changed); err != nil {
		return nil, err
	}
	omitted, err := c.freeze(changed, folder)
	if err = errors.Join(err, os.RemoveAll(changed)); errors.Is(err, os.ErrPermission) {
		return nil, Blame([]operations.Fault{newFault(p, "The files that its install.py wrote couldn't be kept:", err)})
	} else if err != nil {
		return nil, err
	}
	requested := slices.Compact(slices.Sorted(slices.Values(without(Last(c.readResult("pip-requests.txt")), declared))))
	if len(requested) > 0 {
		warning = append(warning, "install.py asked pip for libraries that weren't installed: "+strings.Join(requested, ", "))
	}
	if len(omitted) > 0 {
		warning = append(warning, "install.py created links or special files that weren't kept: "+strings.Join(omitted[:min(len(omitted), 5)], ", "))
	}
	if failure == nil && bytes.Contains(c.output.kept, []byte("Traceback (most recent call last)")) {
		failure = errors.New(string(c.output.kept)) // Many scripts print an error and exit normally.
	}
	offline := networkError.Find(c.output.kept)
	switch {
	case offline != nil:
		warning = append(warning, "install.py tried to use the network, which isn't allowed.", strings.TrimSpace(string(offline)))
	case failure != nil:
		output := Last(failure.Error())
		warning = slices.Concat(warning, []string{"install.py failed."}, output[max(0, len(output)-6):])
	}
	return warning, nil
}

// lendModelsFolder makes folder_paths.models_dir a temporary folder, because scripts expect to be
// able to write there. ComfyUI derives it from the location of folder_paths.py.
func (c *confinement) lendModelsFolder(base Base) error {
	models := filepath.Join(c.work, "models")
	if err := errors.Join(os.Mkdir(models, 0o700), c.user.Own(models)); err != nil {
		return err
	}
	source, err := os.ReadFile(filepath.Join(base.Dir, "folder_paths.py"))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return writeFile(filepath.Join(c.work, "folder_paths.py"), bytes.NewReader(source), 0o644)
}

// writeOfflinePip creates a folder with a pip module and pip commands.
func writeOfflinePip(dir string) error {
	const command = "#!/bin/sh\nexec python -m pip \"$@\"\n"
	return errors.Join(
		empty(dir),
		writeFile(filepath.Join(dir, "pip.py"), strings.NewReader(offlinePipSource), 0o644),
		writeFile(filepath.Join(dir, "pip"), strings.NewReader(command), 0o755),
		writeFile(filepath.Join(dir, "pip3"), strings.NewReader(command), 0o755),
	)
}
