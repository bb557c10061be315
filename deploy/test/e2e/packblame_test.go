//go:build e2e

package e2e_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// packShop is a workshop with repositories of test packs.
type packShop struct {
	modelShop
	repos string
}

func newPackShop(t *testing.T) packShop {
	return packShop{shopWith(t, map[string]string{"invert.json": chain(`"ImageInvert"`)}), t.TempDir()}
}

// approve adds a pack that runs some code at import, and approves it for the common environment.
func (s packShop) approve(t *testing.T, name, code string, files map[string]string) {
	t.Helper()
	all := pack("Node_"+name, code, "1")
	maps.Copy(all, files)
	repo := filepath.Join(s.repos, name)
	commit := release(t, repo, "v1", all)
	does(t, s.Agent, "pack", "add", "file://"+repo)
	does(t, s.Agent, "pack", "approve", name, commit, "--into=common")
}

func (s packShop) startGPU(t *testing.T) *e2e.Agent {
	return s.starter(t, "verda", "--comfyui-version=1.0.0", "--comfyui-source=file://"+releases(t))
}

// expect waits until the environment runs, and checks which packs were removed and with what error.
func (s packShop) expect(t *testing.T, installed []string, removed map[string]string) {
	t.Helper()
	for name := range removed {
		s.says(t, "disabled because", "pack", "show", name)
	}
	s.says(t, "installed; reload", "pack", "show", installed[0])
	for _, p := range planOf(t, s.Agent).Packs {
		if slices.Contains(installed, p.Name) {
			if p.State != operations.Approved {
				t.Errorf("%s works, but is %s: %s", p.Name, p.State, p.Said)
			}
			continue
		}
		if p.State != operations.Broken || !strings.Contains(p.Said, removed[p.Name]) {
			t.Errorf("%s is %s, want it removed with %q: %s", p.Name, p.State, removed[p.Name], p.Said)
		}
		for other, words := range removed {
			if other != p.Name && strings.Contains(p.Said, words) {
				t.Errorf("%s shows the error of %s: %s", p.Name, other, p.Said)
			}
		}
	}
}

func TestOnlyTheTwoBrokenPacksOfEightAreRemoved(t *testing.T) {
	t.Parallel()
	s := newPackShop(t)
	var healthy []string
	for i := range 8 {
		switch name := fmt.Sprint("pack", i); i {
		case 1:
			s.approve(t, name, "import a_missing_module", nil)
		case 2:
			s.approve(t, name, "raise ValueError('a wrong setting')", nil)
		default:
			s.approve(t, name, "", nil)
			healthy = append(healthy, name)
		}
	}
	gpu := s.startGPU(t)
	s.expect(t, healthy, map[string]string{"pack1": "No module named 'a_missing_module'", "pack2": "ValueError: a wrong setting"})
	for _, command := range [][]string{{"pack", "ls"}, {"worker", "log", "verda/0", "--lines=2000"}} {
		s.says(t, "No module named 'a_missing_module'", command...)
	}
	builds, err := filepath.Glob(gpu.StateDir + "-comfyui/software/environment-*")
	if err != nil || len(builds) != 2 {
		t.Errorf("built %q (%v), want one environment with all eight packs and one with six", builds, err)
	}
}

func TestEachKindOfBrokenPackIsBlamed(t *testing.T) {
	t.Parallel()
	s := newPackShop(t)
	s.approve(t, "gone", "", nil)
	shell(t, s.repos, "rm -rf gone/.git; git init -q gone")
	s.approve(t, "crashes", "import os\nprint('about to crash')\nos._exit(9)", nil)
	s.approve(t, "modern", "import tqdm\nassert tqdm.__version__ != '4.66.1', 'tqdm is too old'", map[string]string{"requirements.txt": "tqdm>=4.66"})
	s.approve(t, "conflicts", "", map[string]string{"requirements.txt": "tqdm<4.60"})
	s.approve(t, "impossible", "", map[string]string{"requirements.txt": "six>=9000"})
	s.approve(t, "pyproject", "import six", map[string]string{"pyproject.toml": "[project]\ndependencies = ['six']"})
	s.startGPU(t)
	installed := []string{"modern", "pyproject"}
	removed := map[string]string{"gone": "commit is no longer available", "crashes": "about to crash", "conflicts": "tqdm<4.60", "impossible": "six>=9000"}
	s.expect(t, installed, removed)

	s.approve(t, "downgrades", "", map[string]string{"requirements.txt": "tqdm==4.66.1"})
	s.says(t, "stops modern from loading", "pack", "show", "downgrades")
	removed["downgrades"] = "tqdm is too old"
	s.expect(t, installed, removed)
}
