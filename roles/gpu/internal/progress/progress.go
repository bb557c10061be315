// Package progress estimates how far a whole job has come from ComfyUI's messages about single nodes,
// and measures where its time went.
//
// Every node that is expected to run has a weight. When a node starts, it gets its weight's share of
// the part of the bar that is still empty, and its steps fill that share. Nodes that turn out to be
// cached, skipped or slower than expected only change how the rest is divided, so the percentage
// never decreases, whatever ComfyUI sends.
package progress

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// node is one node of the prompt. The frontend flattens subgraphs, so their nodes are ordinary ones.
type node struct {
	id       string
	class    string
	activity jobs.Activity // "" if unknown
	phase    phase
	weight   int
	paid     bool // it calls a paid service
	inputs   []*node
	pending  bool // it is expected to run and has not started
	settled  bool // none of its ancestors is pending
	pass     int  // of a sampler that has started
}

// Tracker follows one attempt at a job. It is not safe for concurrent use.
type Tracker struct {
	nodes   map[string]*node
	targets []*node // the output nodes that ComfyUI was asked to run

	pendingWeight int
	pendingPasses int
	pastPasses    int  // samplers that started or were cached
	reusedWork    bool // sampling, decoding or upscaling
	reusedEncoder bool
	reusedResult  bool

	current     *node
	running     string  // ID of the running node; not current's if ComfyUI expanded that into several
	from, to    float64 // current's share of the bar
	done        float64 // from 0 to 1
	step, steps int
}

// New returns a Tracker for a prompt. info may be nil. targets are the prompt's partial execution
// targets; nil means every output node.
func New(g *workflow.Graph, info *workflow.ObjectInfo, targets []string) *Tracker {
	t := &Tracker{nodes: make(map[string]*node, len(g.Nodes))}
	video := handlesVideo(g)
	for _, n := range g.Nodes {
		class, described := info.Class(n.ClassType)
		activity, weight := classify(n, class, video)
		t.nodes[n.ID] = &node{id: n.ID, class: n.ClassType, activity: activity, phase: phaseOf(n, class, activity), weight: weight, paid: described && class.APINode}
		if targets == nil && (!described || class.OutputNode) {
			t.targets = append(t.targets, t.nodes[n.ID])
		}
	}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil && t.nodes[in.Link.Node] != nil {
				t.nodes[n.ID].inputs = append(t.nodes[n.ID].inputs, t.nodes[in.Link.Node])
			}
		}
	}
	for _, id := range targets {
		if n := t.nodes[id]; n != nil {
			t.targets = append(t.targets, n)
		}
	}
	walk(t.targets, func(n *node) bool {
		if n.pending {
			return false
		}
		n.pending = true
		t.pendingWeight += n.weight
		if n.activity == jobs.ActivitySampling {
			t.pendingPasses++
		}
		return true
	})
	return t
}

// walk visits nodes, and the inputs of each node for which visit returns true.
func walk(start []*node, visit func(*node) bool) {
	stack := append([]*node(nil), start...)
	for len(stack) > 0 {
		n := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if visit(n) {
			stack = append(stack, n.inputs...)
		}
	}
}

// Observe updates the estimate with one of the job's messages. It ignores those it cannot read.
func (t *Tracker) Observe(m events.Message) {
	switch m.Type {
	case events.TypeExecutionCached:
		var data events.CachedData
		if m.Decode(&data) == nil {
			t.cached(data.Nodes)
		}
	case events.TypeExecuting:
		var data events.ExecutingData
		if m.Decode(&data) != nil || data.Node == nil {
			return
		}
		t.start(t.find(data), *data.Node)
	case events.TypeProgress:
		var data events.ProgressData
		if m.Decode(&data) == nil {
			t.advance(data)
		}
	case events.TypeExecuted:
		var data struct {
			Node string `json:"node"`
		}
		if m.Decode(&data) == nil && t.current != nil && data.Node == t.current.id {
			t.done = max(t.done, t.to)
		}
	}
}

// find returns the node that is starting, or the one that ComfyUI expanded it from. It returns nil
// if neither is in the prompt.
func (t *Tracker) find(data events.ExecutingData) *node {
	n := t.nodes[*data.Node]
	if n == nil && data.DisplayNode != nil {
		return t.nodes[*data.DisplayNode]
	}
	return n
}

// Progress returns the current estimate.
func (t *Tracker) Progress() jobs.Progress {
	return jobs.Progress{Percent: int(100 * t.done), Stage: t.stage(), Step: t.step, Steps: t.steps}.Sanitized()
}

// ReusedWork reports whether the cache spares the job any sampling, decoding or upscaling, or
// every use of an encoder. A cached negative prompt alone does not count, as the encoder still runs.
func (t *Tracker) ReusedWork() bool { return t.reusedWork || t.reusedEncoder }

// ReusedOnlyEncoders reports whether encoding is the only such work, as when only the seed has changed.
func (t *Tracker) ReusedOnlyEncoders() bool { return t.reusedEncoder && !t.reusedWork }

// ReusedResult reports whether the cache spares the job a sampler or a paid service, or leaves it only
// saving to do. Its running time then says nothing about other jobs.
func (t *Tracker) ReusedResult() bool { return t.reusedResult }

func (t *Tracker) stage() jobs.Stage {
	if t.current == nil {
		return jobs.Stage{Activity: jobs.ActivityPreparing}
	}
	if t.current.activity == jobs.ActivitySampling {
		return jobs.Stage{Activity: jobs.ActivitySampling, Pass: t.current.pass, Passes: t.pastPasses + t.pendingPasses}
	}
	fallback := jobs.ActivityProcessing
	if t.pastPasses == 0 && t.pendingPasses > 0 {
		fallback = jobs.ActivityPreparing
	}
	return jobs.Stage{Activity: cmp.Or(t.current.activity, fallback)}
}

// cached removes the cached nodes from the plan, along with the nodes that only they need.
func (t *Tracker) cached(ids []string) {
	isCached := make(map[*node]bool, len(ids))
	for _, id := range ids {
		isCached[t.nodes[id]] = true
	}
	needed, classRuns, onlySaves := map[*node]bool{}, map[string]bool{}, true
	walk(t.targets, func(n *node) bool {
		if needed[n] || isCached[n] {
			return false
		}
		needed[n], classRuns[n.class] = true, true
		onlySaves = onlySaves && (n.activity == jobs.ActivitySaving || slices.Contains(t.targets, n) && n.weight == weightTrivial)
		return true
	})
	for _, n := range t.nodes {
		if needed[n] || !n.pending {
			continue
		}
		t.removeFromPlan(n)
		t.reusedWork = t.reusedWork || n.activity == jobs.ActivitySampling || n.activity == jobs.ActivityDecoding || n.activity == jobs.ActivityUpscaling
		t.reusedResult = t.reusedResult || onlySaves || n.paid || n.activity == jobs.ActivitySampling
		t.reusedEncoder = t.reusedEncoder || n.activity == jobs.ActivityEncoding && !classRuns[n.class]
		if n.activity == jobs.ActivitySampling {
			t.pastPasses++ // so that a rerun of the second sampler is still "pass 2 of 2"
		}
	}
}

func (t *Tracker) removeFromPlan(n *node) {
	if !n.pending {
		return
	}
	n.pending = false
	t.pendingWeight -= n.weight
	if n.activity == jobs.ActivitySampling {
		t.pendingPasses--
	}
}

// start makes n the current node and completes the previous one. n is nil if it is not in the prompt.
func (t *Tracker) start(n *node, id string) {
	t.running, t.step, t.steps = id, 0, 0
	if n == nil || n == t.current {
		return
	}
	t.done = max(t.done, t.to)
	t.current, t.from, t.to = n, t.done, t.done
	// ComfyUI announces a node with lazy inputs, such as a switch, before those inputs have run.
	// Only an unclassified node can be one.
	if n.activity != "" {
		t.settle(n)
	}
	if n.pending {
		t.removeFromPlan(n)
		t.allot()
	}
	if n.activity == jobs.ActivitySampling && n.pass == 0 {
		t.pastPasses++
		n.pass = t.pastPasses
	}
}

// settle removes n's ancestors from the plan: any that has not run by now is on a branch that a
// switch did not take, or its messages were lost.
func (t *Tracker) settle(n *node) {
	walk(n.inputs, func(ancestor *node) bool {
		if ancestor.settled {
			return false
		}
		ancestor.settled = true
		t.removeFromPlan(ancestor)
		return true
	})
}

// allot gives the current node its share of the rest of the bar.
func (t *Tracker) allot() {
	weight := float64(t.current.weight)
	t.to = t.from + (1-t.from)*weight/(weight+float64(t.pendingWeight))
}

// advance fills the current node's share by its steps. A node that counts from zero again, as for
// each item of a list, holds the bar where it is.
func (t *Tracker) advance(data events.ProgressData) {
	if n := t.nodes[data.Node]; n != nil && n.pending {
		t.start(n, data.Node) // its "executing" message was lost
	}
	if t.current == nil || data.Node != t.running && data.Node != t.current.id || data.Max <= 1 || data.Max > jobs.MaxSteps {
		return
	}
	if t.current.activity == "" && t.current.weight < weightCounting {
		t.current.weight = weightCounting
		t.settle(t.current)
		t.allot()
	}
	value := max(0, min(data.Value, data.Max))
	t.step, t.steps = int(value), int(data.Max)
	t.done = max(t.done, t.from+(t.to-t.from)*value/data.Max)
}
