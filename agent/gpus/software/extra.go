package software

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// Extra is a further ComfyUI beside a worker's own: a version on trial, or an environment.
type Extra struct {
	Base        install.Base
	Trial       string
	Environment operations.Environment
	Packs       string // its folder of them
}

// Passing begins the names of their working folders, which go with them.
const Passing = "beside-"

// Sweep removes what begins with a name.
func Sweep(dir, name string) {
	all, _ := filepath.Glob(filepath.Join(dir, name+"*"))
	for _, path := range all {
		_ = os.RemoveAll(path) // else at the next start
	}
}

// Judge returns an *install.Failure if one that starts has come to nothing. The newest pack is blamed even
// if an older one fails to import: that one did before. One end may be bad luck, so it takes two.
func (x *Extra) Judge(s comfyui.State, printed func() string) error {
	packs := x.Environment.Packs
	lacked := slices.IndexFunc(packs, func(p operations.Pin) bool { return slices.Contains(s.Lacks, p.Name) })
	ended := s.Phase == comfyui.Again && s.Starts > 1
	if lacked < 0 && !ended && s.Phase != comfyui.Looping {
		return nil
	}
	text := printed()
	if at := strings.LastIndex(text, "module for custom nodes"); lacked >= 0 && at >= 0 { // the end of its traceback (nodes.py)
		text = text[:at+strings.Index(text[at:], "\n")]
	}
	f := &install.Failure{Lines: install.Last(text)}
	if len(packs) > 0 && (lacked >= 0 || ended && !strings.Contains(s.Problem, "memory")) {
		f.Blames = packs[len(packs)-1].Name
	}
	return f
}
