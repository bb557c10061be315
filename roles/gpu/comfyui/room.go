package comfyui

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// command is what starts ComfyUI. What must not be otherwise comes last: Python's
// argparse takes the last word.
func (p *Process) command(l layout) sandbox.Config {
	c := p.cfg
	args := append([]string{c.Python, "-u", filepath.Join(l.code, "main.py")}, p.databaseArguments(l.user)...)
	admin := p.withOptionalArg(c.Args)
	for _, node := range l.nodes {
		admin = withNode(admin, node)
	}
	args = slices.Concat(args, p.cacheArguments(), install.FrontendArguments(c.Dir), l.args, Arguments(admin), []string{
		"--input-directory", l.input, "--output-directory", l.output, "--temp-directory", l.tempParent, "--user-directory", l.user,
		"--extra-model-paths-config", p.modelPathsFile(), "--disable-auto-launch", "--listen", "127.0.0.1", "--port", strconv.Itoa(c.Port),
	})
	return p.confine(l, args)
}

// confine returns a command that runs with ComfyUI's user, environment and file access.
func (p *Process) confine(l layout, args []string) sandbox.Config {
	c, user := p.cfg, p.user.Load()
	env := slices.Concat(l.env, c.Env, []string{"PYTHONUNBUFFERED=1", "PYTHONIOENCODING=utf-8"})
	if user != nil || p.host != nil { // what it may write to, also where it would take the agent's
		env = append(env, "HOME="+l.home, "TMPDIR="+l.scratch)
	}
	if user != nil {
		name := cmp.Or(user.Name, "comfyui")
		env = append(env, "USER="+name, "LOGNAME="+name, "COMFYUI_AGENT_USER="+strconv.Itoa(os.Geteuid()),
			"PYTHONNOUSERSITE=1") // packages that a workflow has put there would run in everybody's
	} else if home, err := os.UserHomeDir(); err == nil && p.host != nil && runtime.GOOS == "linux" {
		env = append([]string{"PYTHONUSERBASE=" + filepath.Join(home, ".local")}, env...) // where pip install --user put ComfyUI's libraries
	}
	return sandbox.Config{Name: c.Name, Args: args, Dir: l.code, Env: env, Home: c.Work, User: user, Access: l.access}
}

// modelPathsFile is beside the working folder: in it ComfyUI's user could put a link to somewhere else.
func (p *Process) modelPathsFile() string { return p.cfg.Work + "-model-paths.yaml" }

// InputDir is the folder from which this ComfyUI reads inputs.
func (p *Process) InputDir() string { return filepath.Join(p.cfg.Work, "input") }

// workFolders are those that ComfyUI writes into: each process has its own, so
// that three of one installation do not share a database and names.
var workFolders = []string{"input", "output", "temp", "user"}

// scratch is where programs put what they need for a moment, datasets what one
// training leaves for the next.
const (
	scratch  = "tmp"
	datasets = "datasets"
)

// lay makes the working folder, and the list of model folders beside it.
func (p *Process) lay() (l layout, err error) {
	if !exists(filepath.Join(p.cfg.Dir, "main.py")) {
		return l, fmt.Errorf("ComfyUI was not found in %s (main.py is missing): check --comfyui-dir", p.cfg.Dir)
	}
	user := p.user.Load()
	if user == nil {
		if user, err = p.cfg.Users.For(p.cfg.Work); err != nil {
			return l, err
		}
		p.user.Store(user)
	}
	parent := filepath.Dir(p.cfg.Work)
	err = os.MkdirAll(parent, 0o750)
	if user != nil && err == nil {
		err = os.Chmod(parent, 0o711) //nolint:gosec // it may be gone through, not read
	}
	folders := []string{""}
	if p.host == nil {
		folders = append([]string{"", scratch, datasets}, workFolders...)
	}
	for _, d := range folders {
		path := filepath.Join(p.cfg.Work, d)
		if info, bad := os.Stat(path); bad != nil || !info.IsDir() {
			_ = os.Remove(path) // a file or a dead link in its place would keep ComfyUI from starting for ever
		}
		if err == nil {
			err = os.MkdirAll(path, 0o700)
		}
		if err == nil {
			err = user.Own(path)
		}
	}
	if err != nil {
		return l, fmt.Errorf("could not create ComfyUI's working folder: %w", err)
	}
	var before, after []byte
	if l = p.sharedLayout(); p.host != nil {
		if l, err = p.workspaceLayout(user); err != nil {
			return l, err
		}
		before, after = p.workspacePaths(), p.privateModelPaths()
	}
	text, err := modelPaths(l.datasets, p.cfg.ModelDirs)
	if err != nil {
		return l, fmt.Errorf("%w; check --models-dir", err)
	}
	text = slices.Concat(before, text, after)
	if l.packs != "" {
		text = fmt.Appendf(text, "comfyume_packs:\n  custom_nodes: %s\n", quote(l.packs))
	}
	if user.Wary() {
		section, err := closeDoor(parent)
		if err != nil {
			return l, err
		}
		text, l.nodes = append(text, section...), append(l.nodes, doorNode)
	}
	paths := p.modelPathsFile()
	if err := errors.Join(os.WriteFile(paths, text, 0o600), os.Chmod(paths, 0o644)); err != nil { //nolint:gosec // another user reads it
		return l, fmt.Errorf("could not write the list of model folders: %w", err)
	}
	return l, nil
}
