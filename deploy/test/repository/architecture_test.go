package repository_test

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const architecturePage = root + "/deploy/guide/architecture.md"

var (
	codeSpan   = regexp.MustCompile("`([^`]+)`")
	rootedPath = regexp.MustCompile(`^(agent|cluster|roles|ui|deploy)(/[\w.-]+)*$`)
	sourceFile = regexp.MustCompile(`^[\w/-]+\.(go|js)$`)
)

// sourcePaths returns the repository paths in the code spans of a Markdown text. A source file
// without a top-level folder belongs to the folder named before it on the same line.
func sourcePaths(text string) (paths []string) {
	for line := range strings.Lines(text) {
		folder := ""
		for _, match := range codeSpan.FindAllStringSubmatch(line, -1) {
			switch name := match[1]; {
			case rootedPath.MatchString(name):
				paths = append(paths, name)
				if path.Ext(name) == "" {
					folder = name
				}
			case sourceFile.MatchString(name):
				paths = append(paths, path.Join(folder, name))
			}
		}
	}
	return paths
}

func architecturePaths(t *testing.T) []string {
	t.Helper()
	raw, err := os.ReadFile(architecturePage)
	if err != nil {
		t.Fatal(err)
	}
	paths := sourcePaths(string(raw))
	if len(paths) == 0 {
		t.Fatalf("%s names no source paths", architecturePage)
	}
	return paths
}

func TestSourcePathsResolvesFileNames(t *testing.T) {
	got := sourcePaths("`roles/gpu` (`a.go`), `cluster/b.go`, `--dev`, `GET /view`, `ui` (`js/c.js`)\n`d.go`")
	want := []string{"roles/gpu", "roles/gpu/a.go", "cluster/b.go", "ui", "ui/js/c.js", "d.go"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestArchitecturePathsExist(t *testing.T) {
	for _, name := range architecturePaths(t) {
		if _, err := os.Stat(filepath.Join(root, name)); err != nil {
			t.Errorf("%s names %s: %v", architecturePage, name, err)
		}
	}
}

// isMapped reports whether the page names a package or a folder above it. Top-level folders and
// their internal folders hold unrelated features, so naming one does not cover its subfolders.
func isMapped(name string, paths []string) bool {
	if slices.Contains(paths, name) {
		return true
	}
	for folder := path.Dir(name); strings.Contains(strings.TrimSuffix(folder, "/internal"), "/"); folder = path.Dir(folder) {
		if slices.Contains(paths, folder) {
			return true
		}
	}
	return false
}

func TestOnlyAFeaturesFolderCoversItsPackages(t *testing.T) {
	paths := []string{"agent", "agent/internal", "roles/gpu"}
	for name, want := range map[string]bool{
		"agent": true, "roles/gpu/internal/workspace": true,
		"agent/new": false, "agent/internal/new": false, "roles/gpus": false,
	} {
		if got := isMapped(name, paths); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}

// A newcomer finds a feature's folder on the architecture page, and the package by its comment.
func TestArchitectureCoversShippedPackages(t *testing.T) {
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{.ImportPath}} {{.Doc}}", "./agent/comfyume-agent", "./agent/comfyume-agent/local/comfyume-connect")
	list.Dir = root
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("list the shipped packages: %v", err)
	}
	paths, shipped := architecturePaths(t), 0
	for line := range strings.Lines(string(out)) {
		importPath, comment, _ := strings.Cut(line, " ")
		name, ours := strings.CutPrefix(importPath, module)
		if !ours {
			continue
		}
		shipped++
		if !isMapped(name, paths) {
			t.Errorf("package %s is missing from %s: add it to the row of its feature", name, architecturePage)
		}
		if strings.TrimSpace(comment) == "" {
			t.Errorf("package %s has no package comment", name)
		}
	}
	if shipped == 0 {
		t.Fatal("go list found none of this module's packages")
	}
}
