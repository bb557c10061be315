package workspace

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// ErrNeedsRestart means that the running ComfyUI could mix an earlier job's data into this one.
var ErrNeedsRestart = errors.New("restarting ComfyUI")

// Strict reports whether ComfyUI is restarted between users, by choice or because of a CacheFault.
func (h *Host) Strict() bool { return h.cfg.Strict || h.CacheFault() != "" }

// CacheFault says why this ComfyUI's caches cannot be keyed by user, or "" if they can.
func (h *Host) CacheFault() string {
	if fault := h.cacheFault.Load(); fault != nil {
		return *fault
	}
	return ""
}

// FramesUnlimited reports that this ComfyUI runs without the limit on earlier jobs' cached frames.
func (h *Host) FramesUnlimited() bool { return h.framesUnlimited.Load() }

// exposure records whose data one ComfyUI process may hold in memory. Node packs cache models by name
// in module variables, which only a restart clears.
type exposure struct {
	user    cluster.User // of the last job; "" before the first
	account string
	models  map[string]stagedFile // the private models that packs were given, by path
}

// admit records a job, unless it needs a new process. A new process admits any job.
func (e *exposure) admit(j *Job, strict bool) error {
	if strict && e.user != "" && (e.user != j.user || e.account != j.account) {
		return fmt.Errorf("%w between participants (strict mode)", ErrNeedsRestart)
	}
	given := map[string]stagedFile{}
	for _, f := range j.staged {
		if f.model && j.packUse.reaches(f) {
			given[f.path] = f
		}
	}
	for name, earlier := range e.models {
		now, ok := given[name]
		same := ok && (now.version == earlier.version || j.host.checksums.equal(now.protected, earlier.protected))
		if ok && !same || !ok && j.packUse.spells(earlier) {
			return fmt.Errorf("%w, because a node pack may remember another model of the same name", ErrNeedsRestart)
		}
	}
	if e.user, e.account = j.user, j.account; e.models == nil {
		e.models = map[string]stagedFile{}
	}
	maps.Copy(e.models, given)
	return nil
}

// noteReplaced handles a job that put another file in place of a protected model, which it can do
// because it owns the folder. A pack may have loaded that file, so no later model is the same.
func (e *exposure) noteReplaced(j *Job) {
	for _, f := range j.staged {
		if f.protected.source == "" || e.models[f.path] != f {
			continue
		}
		if info, err := j.tree.Lstat(f.path); err != nil || stampOf(info) != f.protected.stamp {
			e.models[f.path] = stagedFile{path: f.path, model: true}
		}
	}
}

// packUse lists the strings that a job's node packs receive, directly or from other nodes.
type packUse []mention

func planPackUse(graph *workflow.Graph, info *workflow.ObjectInfo, mentions map[string][]mention) (use packUse) {
	var pending []*workflow.Node
	others := map[string]*workflow.Node{}
	for _, n := range graph.Nodes {
		if class, _ := info.Class(n.ClassType); class == nil || !class.Core() {
			pending = append(pending, n)
		} else {
			others[n.ID] = n
		}
	}
	for len(pending) > 0 {
		n := pending[0]
		pending, use = pending[1:], append(use, mentions[n.ID]...)
		class, _ := info.Class(n.ClassType)
		specs := class.Live(n)
		for _, in := range n.Inputs {
			if in.Link != nil && others[in.Link.Node] != nil && mayCarryText(specs, in.Name) {
				pending = append(pending, others[in.Link.Node])
				delete(others, in.Link.Node)
			}
		}
	}
	return use
}

func mayCarryText(specs []workflow.InputSpec, input string) bool {
	i := slices.IndexFunc(specs, func(s workflow.InputSpec) bool { return s.Name == input })
	return i < 0 || slices.ContainsFunc([]string{"STRING", workflow.TypeCombo, "*", "COMFY_"}, func(t string) bool { return strings.Contains(specs[i].Type, t) })
}

// reaches reports whether a pack could load one of the job's own files.
func (u packUse) reaches(f stagedFile) bool {
	return slices.ContainsFunc(u, func(m mention) bool { return m.names(f) })
}

// spells reports whether a pack is given the name of a file that the job does not have. It is
// stricter than reaches, so that a common word in a prompt does not cost a restart.
func (u packUse) spells(f stagedFile) bool {
	base := strings.ToLower(path.Base(f.path))
	stem := strings.TrimSuffix(base, path.Ext(base))
	return slices.ContainsFunc(u, func(m mention) bool {
		return containsWord(m.text, base) || path.Base(m.text) == stem || strings.Contains(m.text, "lora:"+stem)
	})
}
