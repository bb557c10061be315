package comfyui

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// modelEndings are those of files that ComfyUI lists as models.
var modelEndings = []string{".ckpt", ".pt", ".pt2", ".bin", ".pth", ".safetensors", ".pkl", ".sft"}

// ModelFolders lists what lies in dir: ComfyUI's folder name -> the folders. Those in v1's layout come last.
func ModelFolders(dir string) (map[string][]string, error) {
	out := map[string][]string{}
	for _, below := range workflow.ModelRoots([]string{""}) {
		entries, err := os.ReadDir(filepath.Join(dir, below))
		if err != nil && below == "" {
			return nil, fmt.Errorf("could not read the models folder: %w", err)
		}
		for _, e := range entries {
			name := filepath.Join(below, e.Name())
			info, err := os.Stat(filepath.Join(dir, name)) // links count as what they lead to
			if err != nil || !info.IsDir() || strings.HasPrefix(e.Name(), ".") || workflow.IsV1Folder(e.Name()) {
				continue
			}
			key := workflow.ModelKind(e.Name())
			out[key] = append(out[key], name)
		}
	}
	return out, nil
}

// searchOrder adds the folders of a kind that may be created later, by a download or by hand, and
// sorts them as the model library does.
func searchOrder(kind string, existing []string, hasV1Layout bool) []string {
	all := append(existing, kind)
	if hasV1Layout {
		all = append(all, filepath.Join(workflow.V1SharedModels, kind))
	}
	slices.SortFunc(all, func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.Count(a, "/"), strings.Count(b, "/")), cmp.Compare(a, b))
	})
	return slices.Compact(all)
}

// modelPaths writes extra_model_paths.yaml for the folders. Texts are written
// as JSON writes them, which YAML reads alike; a line feed in a value separates
// two folders of one kind. Datasets go to the process's own folder: ComfyUI's
// user may not write beside its code.
func modelPaths(datasetDir string, dirs []string) ([]byte, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "comfyume_own:\n  base_path: %s\n  is_default: true\n  datasets: %s\n", quote(filepath.Dir(datasetDir)), filepath.Base(datasetDir))
	for i, dir := range dirs {
		folders, err := ModelFolders(dir)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(&b, "comfyume_%d:\n  base_path: %s\n", i, quote(dir))
		// A folder that is not there yet may come, with a disk that is mounted late:
		// ComfyUI looks into those whose names it knows.
		for _, key := range workflow.ModelKinds() {
			if len(folders[key]) == 0 {
				folders[key] = []string{key}
			}
		}
		_, err = os.Stat(filepath.Join(dir, workflow.V1SharedModels))
		for _, key := range sorted(folders) {
			fmt.Fprintf(&b, "  %s: %s\n", quote(key), quote(strings.Join(searchOrder(key, folders[key], err == nil), "\n")))
		}
	}
	return []byte(b.String()), nil
}

func quote(s string) string {
	raw, err := json.Marshal(s)
	if err != nil {
		return `""`
	}
	return string(raw)
}

func sorted[V any](m map[string]V) []string {
	out := make([]string, 0, len(m))
	for k := range m {
		out = append(out, k)
	}
	slices.Sort(out)
	return out
}

// maxModels bounds the files that are compared after a start.
const maxModels = 5000

// Model is a model file below a models folder.
type Model struct {
	Folder string // as ComfyUI calls it
	Name   string // below the folder, with slashes
	Size   int64
}

// Models lists the model files of dirs.
func Models(dirs []string) ([]Model, error) {
	var out []Model
	for _, dir := range dirs {
		folders, err := ModelFolders(dir)
		if err != nil {
			return nil, err
		}
		for _, key := range sorted(folders) {
			for _, sub := range folders[key] {
				if out, err = models(out, key, filepath.Join(dir, sub)); err != nil {
					return nil, err
				}
			}
		}
	}
	return out, nil
}

func models(out []Model, key, root string) ([]Model, error) {
	if real, err := filepath.EvalSymlinks(root); err == nil {
		root = real // WalkDir does not enter a link
	}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || len(out) >= maxModels {
			return err
		}
		if d.IsDir() || !slices.Contains(modelEndings, strings.ToLower(filepath.Ext(path))) {
			return nil
		}
		info, err := os.Stat(path)
		if err != nil {
			return nil // a link that leads nowhere
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		out = append(out, Model{key, filepath.ToSlash(rel), info.Size()})
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("could not read the models folder: %w", err)
	}
	return out, nil
}

// Unlisted are the files that lie in the models folders and that ComfyUI does
// not list: its configuration was not read as it was meant.
func Unlisted(files []Model, listed map[string][]string) []Model {
	var out []Model
	for _, f := range files {
		names, ok := listed[f.Folder]
		if !ok {
			continue // a folder of a kind that this ComfyUI has no use for
		}
		if !slices.ContainsFunc(names, func(n string) bool { return strings.ReplaceAll(n, `\`, "/") == f.Name }) {
			out = append(out, f)
		}
	}
	return out
}
