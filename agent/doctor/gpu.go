package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/weights"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/sensors"
	"github.com/dustin/go-humanize/english"
)

var torchCUDA = regexp.MustCompile(`(?m)^cuda\b.*= *'(\d+)\.`)

// fastKernelsCUDA is the version below which ComfyUI's comfy/quant_ops.py turns off its optimised kernels.
const fastKernelsCUDA = 13

// driver reads the cards, and holds the driver against the CUDA for which each PyTorch here was built.
func (p *patient) driver(ctx context.Context) []sign {
	if !p.Starts() || p.OnCPU() || runtime.GOOS == "darwin" {
		return nil
	}
	tools := installedGPUTools()
	if p.gpuTools != nil {
		tools = *p.gpuTools
	}
	cards, driver, err := tools.query(ctx)
	if errors.Is(err, errSlowGPUTool) {
		f := faultUnchecked
		if driver == string(sensors.NVIDIA) {
			f = faultSlowDriver
		}
		return ill(f, "could not check the driver or GPU memory: %s did not respond within %s", driver, gpuTimeout)
	}
	if err != nil || len(cards) == 0 {
		return ill("driver", "%v", cmp.Or(err, fmt.Errorf("%s found no GPUs", driver)))
	}
	can := math.MaxInt
	_, _ = fmt.Sscanf(driver, "CUDA %d", &can) // else it is not known
	out := well("%s, %s", driver, english.Plural(len(cards), "GPU", ""))
	all, _ := filepath.Glob(filepath.Join(cmp.Or(p.ComfyUIDir, filepath.Join(p.Rooms(), "software", "comfyui-*")), "*venv/lib/*/site-packages/torch/version.py"))
	newest := 0 // An earlier installation may remain beside the one in use.
	for _, file := range all {
		raw, _ := os.ReadFile(file)
		if m := torchCUDA.FindSubmatch(raw); m != nil {
			needs, _ := strconv.Atoi(string(m[1]))
			newest = max(newest, needs)
		}
	}
	switch {
	case newest > can:
		out = ill("driver", "the driver supports up to %s, but the installed PyTorch needs CUDA %d", driver, newest)
	case can < fastKernelsCUDA:
		out = ill(faultFastKernelsOff, "the driver supports up to %s, but ComfyUI's fast kernels need CUDA %d", driver, fastKernelsCUDA)
	case newest > 0 && newest < fastKernelsCUDA:
		out = ill(faultFastKernelsOff, "the installed PyTorch is for CUDA %d, but ComfyUI's fast kernels need CUDA %d", newest, fastKernelsCUDA)
	case newest > 0 && can == math.MaxInt:
		out = unchecked("could not check whether the driver supports CUDA %d, which the installed PyTorch needs", newest)
	}
	for _, c := range cards {
		s := sign{Check: "VRAM", What: fmt.Sprintf("%s: %d of %d GB free", c.Name, c.Free/1e9, c.Total/1e9)}
		if p.agent != Running && c.Used > max(2e9, c.Total/10) {
			s.Fault = "vram"
		}
		out = append(out, s)
	}
	return out
}

func (p *patient) mounted(context.Context) []sign {
	if p.Share == "" {
		return nil
	}
	mark, err := install.Mounted(p.Share)
	if err != nil {
		return ill("unmounted", "%v", err)
	}
	p.share.Store(mark)
	return well("%s is mounted", p.Share)
}

// files returns the models that ComfyUI would list in a folder, and the subfolders that it would search.
func files(dir string) (models, folders []string, err error) {
	kinds, err := comfyui.ModelFolders(dir)
	for _, kind := range workflow.ModelKinds() {
		for _, sub := range kinds[kind] {
			_ = filepath.WalkDir(filepath.Join(dir, sub)+"/", func(name string, d fs.DirEntry, err error) error { // the slash enters a link
				switch {
				case err != nil || private.Named(name): // A folder that can't be listed is already in folders.
				case d.IsDir() && strings.HasPrefix(d.Name(), "."):
					return fs.SkipDir
				case d.IsDir():
					folders = append(folders, filepath.Clean(name))
				case workflow.IsModel(name):
					models = append(models, name)
				}
				return nil
			})
		}
	}
	return models, folders, err
}

// models reads the beginning of each file, and opens it as ComfyUI's user. If there are none, it
// looks where they may be instead.
func (p *patient) models(ctx context.Context) (out []sign) {
	dirs, n := slices.Clone(p.ModelDirs), 0
	if p.UsesLocalModels() {
		dirs = append(dirs, p.LocalModels)
	}
	if p.ComfyUIDir != "" {
		dirs = append(dirs, filepath.Join(p.ComfyUIDir, "models"))
	}
	if len(dirs) == 0 {
		return nil
	}
	findReader, who := p.agentUsers, "the agent" // The user of an attached ComfyUI is not known.
	if p.Starts() {
		findReader, who = p.comfyUIUsers, "ComfyUI's user"
	}
	reader, err := findReader()
	if err != nil {
		return unchecked("could not read the models as %s: %v", who, err)
	}
	// readable reports whether reader can read a file or folder, and adds a finding if not.
	readable := func(name string) bool {
		err := reader.CheckRead(name)
		switch {
		case errors.Is(err, fs.ErrPermission):
			out = append(out, ill("model-access", "%s can't read %s", who, name)...)
		case err != nil:
			out = append(out, unchecked("could not read %s as %s: %v", name, who, err)...)
		}
		return err == nil
	}
	for i, dir := range dirs {
		all, folders, err := files(dir)
		n += len(all)
		if err != nil && i < len(p.ModelDirs) && (dir != p.UsualModels() || !errors.Is(err, fs.ErrNotExist)) {
			out = append(out, ill("no-folder", "the models folder %s is missing or unreadable", dir)...)
		}
		for _, name := range folders {
			if !readable(name) {
				break // The same fix covers the rest.
			}
		}
		for _, name := range all {
			if ctx.Err() != nil {
				return append(out, unchecked("timed out before all models could be checked")...)
			}
			if _, err := os.Stat(name); err == nil && !readable(name) {
				continue
			}
			if t := trouble(name); t == catalogue.Pointer {
				out = append(out, ill("pointer", "%s: %v", name, t)...)
			} else if t != "" {
				out = append(out, ill("damaged", "%s: %v", name, t)...)
			}
		}
	}
	if n == 0 && len(p.ModelDirs) > 0 {
		out = append(out, elsewhere(dirs[0])...)
	}
	switch {
	case out != nil:
		return out[:min(len(out), 10)]
	case n > 0:
		return well("%s can read %s; no corrupt headers were found", who, english.Plural(n, "file", ""))
	case p.Share != "":
		if _, err := install.Mounted(p.Share); err != nil {
			return unchecked("could not check the models: %v", err)
		}
	}
	return well("no models have been downloaded yet")
}

func trouble(name string) catalogue.Trouble {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() {
		return catalogue.Unreadable
	}
	f, err := os.Open(name)
	if err != nil {
		return catalogue.Unreadable
	}
	defer f.Close()
	return weights.Check(name, f, info.Size())
}

// elsewhere looks below, above and beside a folder, and where providers mount volumes.
func elsewhere(dir string) []sign {
	up := filepath.Dir(dir)
	for _, pattern := range []string{dir + "/*", up, up + "/*", up + "/*/models", "/mnt/*", "/mnt/*/models", "/workspace/models", "/workspace/*/models", "/runpod-volume/models"} {
		all, _ := filepath.Glob(pattern)
		for _, other := range all {
			if found, _, _ := files(other); len(found) > 0 {
				return ill("elsewhere", "%s has no models, but %s has %d", dir, other, len(found))
			}
		}
	}
	return nil
}

// comfyUI is what can be seen without an agent; with one, its workers say more.
func (p *patient) comfyUI(ctx context.Context) (out []sign) {
	if p.agent == Running {
		return nil
	}
	for _, address := range slices.DeleteFunc(slices.Clone(p.ComfyUIURLs), func(u string) bool { return u == config.SketchURL }) {
		if resp, err := get(ctx, strings.TrimSuffix(address, "/")+"/api/system_stats"); err != nil || resp.StatusCode > http.StatusUnauthorized {
			out = append(out, ill("comfyui", "ComfyUI is not responding at %s", config.WithoutPasswords(address))...)
		} else if resp.StatusCode != http.StatusOK {
			out = append(out, unchecked("could not check ComfyUI: %s returned %s", config.WithoutPasswords(address), resp.Status)...)
		} else {
			out = append(out, well("%s is responding", config.WithoutPasswords(address))...)
		}
	}
	switch _, err := os.Stat(filepath.Join(p.ComfyUIDir, "main.py")); {
	case p.Installs():
		return unchecked("ComfyUI can't be tested until the agent has installed and started it")
	case p.ComfyUIDir == "":
		return out
	case err != nil:
		return append(out, ill("no-main", "%s has no main.py, so it is not a ComfyUI folder", p.ComfyUIDir)...)
	}
	return append(out, unchecked("the ComfyUI in %s can't be tested until the agent has started it", p.ComfyUIDir)...)
}

// comfies name the ComfyUIs that others started so that two agents have the same name for the same one.
// Containers and rented machines may share a host name, so the loopback is called by its kernel's own.
func (p *patient) comfies() (out []string) {
	host, _ := os.Hostname()
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	space, _ := os.Readlink("/proc/self/ns/net")
	for _, address := range p.ComfyUIURLs {
		u, err := url.Parse(address)
		if err != nil || u.Host == "" {
			continue
		}
		if u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback() {
			u.Host = host + string(boot) + space + u.Port()
		}
		out = append(out, u.Host+strings.TrimSuffix(u.Path, "/"))
	}
	return out
}
