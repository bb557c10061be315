package inventory

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Need is a node class that a workflow uses or, with Input, a value that it chooses from one of the class's lists.
type Need struct{ Class, Input, Value string }

// Providers records which of several ComfyUIs, by their index, have each class and each option.
// Packs add options to other nodes, such as samplers to KSampler, so a class alone does not say
// where a workflow can run.
type Providers struct {
	count int
	by    map[Need][]int // options only if some ComfyUI has their class without them
}

// NewProviders compares some ComfyUIs' node definitions. It keeps no reference to them.
func NewProviders(all []*workflow.ObjectInfo) Providers {
	p := Providers{count: len(all), by: map[Need][]int{}}
	for i, info := range all {
		for _, name := range info.Names() {
			need := Need{Class: strings.Clone(name)}
			p.by[need] = append(p.by[need], i)
		}
	}
	for _, need := range slices.Collect(maps.Keys(p.by)) {
		p.addOptions(all, need.Class)
	}
	return p
}

func (p Providers) addOptions(all []*workflow.ObjectInfo, name string) {
	having := p.by[Need{Class: name}]
	first, _ := all[having[0]].Class(name)
	if !slices.ContainsFunc(having, func(i int) bool { c, _ := all[i].Class(name); return !bytes.Equal(c.Raw, first.Raw) }) {
		return
	}
	offered := map[Need][]int{}
	for _, i := range having {
		class, _ := all[i].Class(name)
		for _, in := range class.AllInputs() {
			for _, value := range fixedOptions(in) {
				if need := (Need{name, workflow.InputKey(in.Name), value}); !slices.Contains(offered[need], i) {
					offered[need] = append(offered[need], i)
				}
			}
		}
	}
	for need, by := range offered {
		if len(by) < len(having) {
			p.by[Need{name, strings.Clone(need.Input), strings.Clone(need.Value)}] = by
		}
	}
}

// fixedOptions leaves out users' files, and models, for which the scheduler has its own rules.
func fixedOptions(in workflow.InputSpec) []string {
	if in.Upload != "" {
		return nil
	}
	return slices.DeleteFunc(in.OptionNames(), workflow.IsModel)
}

// Needs lists what a workflow needs that some ComfyUIs have and others lack.
func (p Providers) Needs(graph *workflow.Graph) (needs []Need) {
	seen := map[Need]bool{}
	add := func(need Need) {
		if n := len(p.by[need]); n > 0 && n < p.count && !seen[need] {
			needs, seen[need] = append(needs, need), true
		}
	}
	for _, n := range graph.Nodes {
		add(Need{Class: n.ClassType})
		for _, in := range n.Inputs {
			if value, ok := rawjson.Text(in.Raw); ok && in.Name != "" {
				add(Need{n.ClassType, workflow.InputKey(in.Name), value})
			}
		}
	}
	return needs
}

// Having lists the ComfyUIs that have all of needs.
func (p Providers) Having(needs ...Need) (having []int) {
	for i := range p.count {
		if !slices.ContainsFunc(needs, func(need Need) bool { return !slices.Contains(p.by[need], i) }) {
			having = append(having, i)
		}
	}
	return having
}

// Distinguishing returns the classes that a job must require in addition to its own, so that only
// ComfyUIs with its options take it. Every release schedules by classes, so no machine has to know
// about options. If a ComfyUI for which keep is true has the options, one such remains able to take the job.
// complete is false if no class sets those ComfyUIs apart from some other.
func (p Providers) Distinguishing(needs []Need, keep func(int) bool) (classes []string, complete bool) {
	able := p.Having(needs...)
	unable := p.Having(slices.DeleteFunc(slices.Clone(needs), func(need Need) bool { return need.Input != "" })...)
	unable = slices.DeleteFunc(unable, func(i int) bool { return slices.Contains(able, i) })
	for len(able) > 0 && len(unable) > 0 {
		var best Need
		bestKept, bestLeft := 0, 0
		preferred := slices.DeleteFunc(slices.Clone(able), func(i int) bool { return !keep(i) })
		for need, by := range p.by {
			if need.Input != "" || len(preferred) > 0 && countIn(preferred, by) == 0 {
				continue
			}
			kept, left := countIn(able, by), countIn(unable, by)
			if kept == 0 || left == len(unable) {
				continue
			}
			if kept > bestKept || kept == bestKept && (left < bestLeft || left == bestLeft && need.Class < best.Class) {
				best, bestKept, bestLeft = need, kept, left
			}
		}
		if bestKept == 0 {
			break
		}
		lacks := func(i int) bool { return !slices.Contains(p.by[best], i) }
		classes, able, unable = append(classes, best.Class), slices.DeleteFunc(able, lacks), slices.DeleteFunc(unable, lacks)
	}
	return classes, len(unable) == 0
}

func countIn(some, all []int) (n int) {
	for _, i := range some {
		if slices.Contains(all, i) {
			n++
		}
	}
	return n
}
