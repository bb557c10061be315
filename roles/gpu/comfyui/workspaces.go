package comfyui

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// Workspaces configures a ComfyUI that runs each job in a private workspace.
type Workspaces struct {
	// Landlock restricts the files that ComfyUI can open. It requires sandbox.CheckLandlock to succeed.
	Landlock bool
	// Hidden are the agent's folders that hold users' data, apart from the one that contains Work.
	Hidden []string
	// PrivateModels are the folders that hold users' own models.
	PrivateModels []string
	// Share is the folder on the shared volume for node packs' downloads; "" if there is none.
	Share string
	// Strict restarts ComfyUI between users.
	Strict bool
	// Memory is the machine's RAM in bytes, and MemoryLimit the part of it that the agent's container
	// or service may use. Zero means unknown and unlimited.
	Memory, MemoryLimit int64
}

// Workspaces returns the manager of this ComfyUI's workspaces, or nil if it has none.
func (p *Process) Workspaces() *workspace.Host { return p.host }

// RemoveCachedInputs deletes the inputs that an earlier run of the agent kept in the folder that
// contains the working folders.
func RemoveCachedInputs(dir string) error { return os.RemoveAll(workspace.InputCache(dir)) }

func (p *Process) newHost() *workspace.Host {
	c := p.cfg
	return workspace.New(workspace.Config{
		Work: c.Work, Machine: filepath.Dir(c.Work), Share: c.Workspaces.Share, PrivateModels: c.Workspaces.PrivateModels,
		Strict: c.Workspaces.Strict, CustomCache: p.hasCustomCache(), Client: p.client, Logger: p.log,
	})
}

func (p *Process) closeWorkspaces() {
	if p.host == nil {
		return
	}
	if err := p.host.Close(); err != nil {
		p.log.Warn("could not delete the workspaces; they will be deleted at the next start", "err", err)
	}
}

// layout is where one run of ComfyUI finds its code and keeps its files.
type layout struct {
	code, home, scratch, datasets, packs string
	input, output, tempParent, user      string
	args, env                            []string // further defaults
	nodes                                []string // the agent's custom nodes
	access                               *sandbox.Access
}

// sharedLayout has one set of folders for all jobs.
func (p *Process) sharedLayout() layout {
	in := func(name string) string { return filepath.Join(p.cfg.Work, name) }
	return layout{
		code: p.cfg.Dir, home: p.cfg.Work, scratch: in(scratch), datasets: in(datasets), packs: p.cfg.PackDir,
		input: in("input"), output: in("output"), tempParent: in("temp"), user: in("user"),
	}
}

// workspaceLayout prepares the idle workspace and returns the fixed paths into which jobs are swapped.
func (p *Process) workspaceLayout(user *sandbox.User) (layout, error) {
	c, h := p.cfg, p.host
	uid, gid := user.IDs()
	err := h.Reset(workspace.Launch{
		Dir: c.Dir, PackDir: c.PackDir, UID: uid, GID: gid, ExclusiveUser: user.Exclusive(), Landlock: c.Workspaces.Landlock,
		ModelDirs: append([]string{filepath.Join(c.Dir, "models")}, c.ModelDirs...),
	})
	if err != nil {
		return layout{}, fmt.Errorf("could not prepare ComfyUI's workspace: %w", err)
	}
	in := func(name string) string { return filepath.Join(h.JobDir(), name) }
	l := layout{
		code: h.ComfyUIDir(), home: h.HomeDir(), scratch: in(scratch), datasets: in("output/datasets"), packs: filepath.Join(h.ComfyUIDir(), "custom_nodes"),
		input: in("input"), output: in("output"), tempParent: h.JobDir(), user: filepath.Join(h.ComfyUIDir(), "user"),
		nodes: []string{workspace.HookName},
		// By default torch.compile caches in TMPDIR, which lasts for one job.
		env: []string{"TORCHINDUCTOR_CACHE_DIR=" + filepath.Join(h.HomeDir(), ".cache", "torchinductor")},
	}
	if err := errors.Join(p.installGPUCheck(&l), p.installModelFoldersNode(&l), p.installSpeedPatches(&l)); err != nil {
		return layout{}, err
	}
	if c.Memory != nil {
		if err := p.installMemoryNode(); err != nil {
			return layout{}, err
		}
		l.nodes = append(l.nodes, memoryNode)
	}
	if exists(rocmDevice) {
		env, err := p.miopenEnvironment(user)
		if err != nil {
			return layout{}, err
		}
		l.env = append(l.env, env...)
	}
	if resolved, err := filepath.EvalSymlinks(l.packs); err == nil {
		l.packs = resolved // ComfyUI finds it by its real path too, and would load every pack twice.
	}
	if own := filepath.Join(c.Dir, "extra_model_paths.yaml"); exists(own) {
		l.args = append(l.args, "--extra-model-paths-config", own)
	}
	if c.Workspaces.Landlock {
		l.access = p.access()
	}
	return l, nil
}

// rocmDevice exists on machines with AMD's GPU driver.
const rocmDevice = "/dev/kfd"

func (p *Process) miopenDir() string { return p.cfg.Work + "-miopen" }

// miopenEnvironment moves MIOpen's kernel databases out of HOME, into a folder that all of this
// ComfyUI's users share. MIOpen keeps them open, and SQLite refuses to write to one that has moved.
func (p *Process) miopenEnvironment(user *sandbox.User) ([]string, error) {
	dir := p.miopenDir()
	if err := errors.Join(os.MkdirAll(dir, 0o700), user.Own(dir)); err != nil {
		return nil, fmt.Errorf("could not create the folder for MIOpen's cache: %w", err)
	}
	return []string{"MIOPEN_USER_DB_PATH=" + dir, "MIOPEN_CUSTOM_CACHE_DIR=" + dir}, nil
}

// workspacePaths returns the sections of the list of model folders for the hook, and for the
// models in ComfyUI's real folder, since it runs from a copy.
func (p *Process) workspacePaths() []byte {
	folders := map[string][]string{}
	for _, folder := range workspace.ModelFolders() {
		kind := workflow.ModelKind(folder)
		if folder == "t2i_adapter" {
			kind = "controlnet"
		}
		folders[kind] = append(folders[kind], folder)
	}
	present, _ := ModelFolders(filepath.Join(p.cfg.Dir, "models")) // The folder is optional.
	for kind := range folders {
		folders[kind] = append(folders[kind], slices.DeleteFunc(present[kind], func(name string) bool { return filepath.Dir(name) != workflow.V1SharedModels })...)
	}
	text := fmt.Appendf(nil, "comfyume_installed:\n  base_path: %s\n", quote(filepath.Join(p.cfg.Dir, "models")))
	for _, kind := range sorted(folders) {
		text = fmt.Appendf(text, "  %s: %s\n", quote(kind), quote(strings.Join(folders[kind], "\n")))
	}
	return fmt.Appendf(text, "comfyume_hook:\n  custom_nodes: %s\n", quote(p.host.HookDir()))
}

// privateModelPaths returns the section for the current user's own models. It comes last, so a
// shared model wins over a private one of the same name.
func (p *Process) privateModelPaths() []byte {
	text := fmt.Appendf(nil, "comfyume_private:\n  base_path: %s\n", quote(filepath.Join(p.host.JobDir(), "models")))
	for _, kind := range workflow.ModelKinds() {
		text = fmt.Appendf(text, "  %s: %[1]s\n", quote(kind))
	}
	return text
}

// hasCustomCache reports whether the administrator's arguments choose how ComfyUI caches.
func (p *Process) hasCustomCache() bool {
	return slices.ContainsFunc(p.cfg.Args, func(arg string) bool { return strings.HasPrefix(arg, "--cache-") || arg == "--high-ram" })
}

// cacheArguments keeps other users' results and models cached while there is memory to spare. By
// default ComfyUI drops everything that the running job does not use.
func (p *Process) cacheArguments() []string {
	if p.cfg.Workspaces == nil || p.hasCustomCache() || !p.Accepts(twoCacheThresholds) {
		return nil
	}
	active, inactive := cacheHeadroom(p.cfg.Workspaces.Memory, p.cfg.Workspaces.MemoryLimit)
	if pool := p.cfg.Memory; pool != nil { // The memory node makes the limit look like the whole machine.
		active, inactive = cacheHeadroom(pool.limit, 0)
	}
	return []string{"--cache-ram", fmt.Sprintf("%.1f", active), fmt.Sprintf("%.1f", inactive)}
}

// cacheHeadroom returns the GiB of free memory below which ComfyUI evicts the running job's results
// and other jobs' results. The first is ComfyUI's default. ComfyUI measures the whole machine's free
// memory, so the second also counts the memory that a container may not use.
func cacheHeadroom(memory, limit int64) (active, inactive float64) {
	const gib = 1 << 30
	active = min(10, max(2, float64(memory)/gib/10))
	inactive = 2 * active
	if limit > 0 && limit < memory {
		inactive += float64(memory-limit) / gib
	}
	return active, inactive
}

// cacheVariables name folders that libraries write to. An administrator who sets one shares it between users.
var cacheVariables = []string{
	"CUDA_CACHE_PATH", "CUDA_MPS_PIPE_DIRECTORY", "CUPY_CACHE_DIR", "HF_HOME", "HF_HUB_CACHE", "HF_XET_CACHE", "MIOPEN_CUSTOM_CACHE_DIR", "MIOPEN_USER_DB_PATH",
	"NUMBA_CACHE_DIR", "PYTORCH_KERNEL_CACHE_PATH", "TORCH_EXTENSIONS_DIR", "TORCH_HOME", "TORCHINDUCTOR_CACHE_DIR", "TRITON_CACHE_DIR", "TRITON_HOME", "XDG_CACHE_HOME",
}

// access hides every folder with users' data, except for what ComfyUI needs from inside them.
func (p *Process) access() *sandbox.Access {
	c, machine := p.cfg, filepath.Dir(p.cfg.Work)
	a := &sandbox.Access{
		Hidden: append([]string{machine, "/tmp", "/var/tmp", os.TempDir()}, c.Workspaces.Hidden...),
		Write:  []string{p.host.Live(), "/dev/shm", p.miopenDir()},
		Read:   slices.Concat(p.host.Readable(), c.ModelDirs, []string{c.Dir, c.PackDir, p.modelPathsFile(), filepath.Join(machine, doorFolder), filepath.Join(machine, "software")}),
	}
	if python, err := exec.LookPath(c.Python); err == nil {
		target, _ := filepath.EvalSymlinks(python) // "" is ignored
		for _, program := range []string{python, target} {
			a.Read = append(a.Read, program, filepath.Dir(filepath.Dir(program))) // its environment, and the installation behind it
		}
	}
	for _, dir := range slices.Concat(workflow.ModelRoots(c.ModelDirs), []string{filepath.Join(c.Dir, "models"), filepath.Join(c.Dir, "custom_nodes")}) {
		a.Read = append(a.Read, linksIn(dir)...)
	}
	a.Read = append(a.Read, filepath.Join(c.Dir, "models"), filepath.Join(c.Dir, "custom_nodes"))
	for _, arg := range c.Args {
		_, value, _ := strings.Cut(arg, "=")
		a.Read = append(a.Read, cmp.Or(value, arg))
	}
	for _, setting := range c.Env {
		switch key, value, _ := strings.Cut(setting, "="); {
		case slices.Contains(cacheVariables, key):
			a.Write = append(a.Write, value)
		case key != "HOME" && key != "TMPDIR":
			a.Read = append(a.Read, filepath.SplitList(value)...)
		}
	}
	return a
}

// linksIn lists the symbolic links in the top two levels of a folder, whose targets may be anywhere.
func linksIn(dir string) (links []string) {
	for _, pattern := range []string{"*", "*/*"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // The patterns are valid.
		for _, name := range names {
			if info, err := os.Lstat(filepath.Join(dir, name)); err == nil && info.Mode().Type() == fs.ModeSymlink {
				links = append(links, filepath.Join(dir, name))
			}
		}
	}
	return links
}
