package doctor

import (
	"cmp"
	"context"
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

// driver reads the cards, and holds the driver against the CUDA for which each PyTorch here was built.
func (p *patient) driver(ctx context.Context) []sign {
	if !p.Starts() || p.OnCPU() || runtime.GOOS == "darwin" {
		return nil
	}
	cards, tool, err := sensors.Reader{}.Read(ctx)
	if err != nil || len(cards) == 0 {
		return ill("driver", "%v", cmp.Or(err, fmt.Errorf("%s found no GPUs", tool)))
	}
	driver, can := sensors.Driver(ctx), math.MaxInt
	_, _ = fmt.Sscanf(driver, "CUDA %d", &can) // else it is not known
	out := well("%s, %s", driver, english.Plural(len(cards), "GPU", ""))
	all, _ := filepath.Glob(filepath.Join(cmp.Or(p.ComfyUIDir, filepath.Join(p.Rooms(), "software", "comfyui-*")), "*venv/lib/*/site-packages/torch/version.py"))
	for _, file := range all {
		raw, _ := os.ReadFile(file)
		if m := torchCUDA.FindSubmatch(raw); m != nil {
			if needs, _ := strconv.Atoi(string(m[1])); needs > can {
				out = ill("driver", "the driver supports up to %s, but the installed PyTorch needs CUDA %d", driver, needs)
			}
		}
	}
	for _, c := range cards {
		s := sign{Check: "VRAM", What: fmt.Sprintf("%s: %d of %d GB free", c.Name, c.Free/1e9, c.Total/1e9)}
		if !p.running && c.Used > max(2e9, c.Total/10) {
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

// files are the models that ComfyUI would list in a folder, by their paths.
func files(dir string) (out []string, err error) {
	kinds, err := comfyui.ModelFolders(dir)
	for _, kind := range workflow.ModelKinds() {
		for _, sub := range kinds[kind] {
			_ = filepath.WalkDir(filepath.Join(dir, sub)+"/", func(name string, d fs.DirEntry, err error) error { // the slash enters a link
				if err == nil && !d.IsDir() && workflow.IsModel(name) && !private.Named(name) {
					out = append(out, name)
				}
				return nil
			})
		}
	}
	return out, err
}

// models reads the beginning of each file. If there are none, it looks where they may be instead.
func (p *patient) models(context.Context) (out []sign) {
	dirs, n := slices.Clone(p.ModelDirs), 0
	if p.ComfyUIDir != "" {
		dirs = append(dirs, filepath.Join(p.ComfyUIDir, "models"))
	}
	for i, dir := range dirs {
		all, err := files(dir)
		if n += len(all); err != nil && i < len(p.ModelDirs) && dir != p.UsualModels() {
			out = append(out, ill("no-folder", "the models folder %s is missing or unreadable", dir)...)
		}
		for _, name := range all {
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
	if out == nil && len(dirs) > 0 {
		return well("%s, none truncated", english.Plural(n, "file", ""))
	}
	return out[:min(len(out), 10)]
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
			if found, _ := files(other); len(found) > 0 {
				return ill("elsewhere", "%s has no models, but %s has %d", dir, other, len(found))
			}
		}
	}
	return nil
}

// comfyUI is what can be seen without an agent; with one, its workers say more.
func (p *patient) comfyUI(ctx context.Context) (out []sign) {
	if p.running {
		return nil
	}
	for _, address := range slices.DeleteFunc(slices.Clone(p.ComfyUIURLs), func(u string) bool { return u == config.SketchURL }) {
		if resp, err := get(ctx, strings.TrimSuffix(address, "/")+"/system_stats"); err != nil || resp.StatusCode > http.StatusUnauthorized {
			out = append(out, ill("comfyui", "ComfyUI is not responding at %s", config.WithoutPasswords(address))...)
		} else {
			out = append(out, well("%s is responding", config.WithoutPasswords(address))...)
		}
	}
	switch _, err := os.Stat(filepath.Join(p.ComfyUIDir, "main.py")); {
	case p.Installs():
		return well("the agent will install ComfyUI if needed")
	case p.ComfyUIDir == "":
		return out
	case err != nil:
		return append(out, ill("no-main", "%s has no main.py, so it is not a ComfyUI folder", p.ComfyUIDir)...)
	}
	return append(out, well("installed in %s", p.ComfyUIDir)...)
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
