package workflow

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Size describes the image or video that a prompt saves. Zero is unknown; a still has no frames.
type Size struct {
	Width  int64   `json:"width"`
	Height int64   `json:"height"`
	Frames int64   `json:"frames"`
	FPS    float64 `json:"fps"`
}

// sizeMode says how a tracer measures. Each mode builds on the one before it.
type sizeMode int

const (
	sizeRequested sizeMode = iota // the numbers that the graph gives its models
	sizeDelivered                 // after the models' rounding
	sizeAssumed                   // an unknown node obeys its size inputs, or else keeps the size that it gets
	sizeEstimated                 // an input file is 1280 x 720, and sizes follow their inputs' declared steps
)

var (
	mediaSaver = regexp.MustCompile(`(?i)save.*(image|video|anim|webm)|(image|video).*save|VideoCombine`)
	videoSaver = regexp.MustCompile(`(?i)video|anim|webm`)
)

// DeliveredSize returns the size and length of a prompt's main result, as far as the graph determines them.
// Without outputs, it considers every output node.
func (g *Graph) DeliveredSize(outputs ...string) Size {
	return newTracer(g).size(g.ProbeSize(nil, outputs...).output, sizeDelivered)
}

// EstimatedSize is like DeliveredSize, but guesses at unknown nodes and input files. It suits comparing the
// work of two prompts of one workflow, and must not be shown as a fact.
func (g *Graph) EstimatedSize(outputs ...string) Size { return g.ProbeSize(nil, outputs...).Size }

// AssumedSize is like DeliveredSize, but guesses at unknown nodes. The guesses for two prompts with
// equal assumptions err in the same way, so that the result of one can correct the other.
func (g *Graph) AssumedSize(outputs ...string) (size Size, assumptions string) {
	t := newTracer(g)
	output := g.ProbeSize(nil, outputs...).output
	if size = t.size(output, sizeAssumed); output == nil {
		return size, ""
	}
	parts := []string{output.ID}
	for _, n := range t.assumed {
		parts = append(parts, n.ClassType)
		for _, in := range n.Inputs {
			if from, _ := t.source(&in); from != nil {
				parts = append(parts, t.modelNames([]*Node{from})...)
			}
			if !IsSeed(in.Name) && !unassumedInput.MatchString(in.Name) {
				c := t.constant(&in)
				parts = append(parts, n.ID+in.Name+"="+cmp.Or(c.decimal(), c.text))
			}
		}
	}
	slices.Sort(parts)
	return size, strings.Join(parts, "\n")
}

// unassumedInput matches the inputs that AssumedSize follows, and those that change no size.
var unassumedInput = regexp.MustCompile(`prompt|^(text|steps|cfg|width|height|` + strings.Join(frameInputs, "|") + `)$`)

func (t *tracer) size(output *Node, mode sizeMode) (s Size) {
	t.mode = mode
	s.Width, s.Height, s.Frames = t.outputDimensions(output)
	s.FPS, _ = strconv.ParseFloat(t.frameRate(output), 64) // "" is unknown
	if t.exhausted() {
		return Size{}
	}
	return s
}

// maxSizeTrials bounds the traces of one SizeProbe.
const maxSizeTrials = 80

// SizeProbe finds out how inputs change a prompt's estimated size. It never changes the graph.
type SizeProbe struct {
	Size // with the graph's own values

	graph  *Graph
	info   *ObjectInfo
	output *Node
	read   map[*Input]bool
	trials int
}

// ProbeSize measures the main result: the largest saved video, or else image. info may be nil.
func (g *Graph) ProbeSize(info *ObjectInfo, outputs ...string) *SizeProbe {
	p, nodes := &SizeProbe{graph: g, info: info}, g.outputNodes(outputs)
	for _, preferred := range []*regexp.Regexp{mediaSaver, videoSaver} {
		if kept := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !preferred.MatchString(n.ClassType) }); len(kept) > 0 {
			nodes = kept
		}
	}
	t := newTracer(g)
	t.info, t.read = info, map[*Input]bool{}
	for _, n := range nodes[:min(len(nodes), maxOutputs)] {
		if s := t.size(n, sizeEstimated); p.output == nil || s.Width*s.Height > p.Width*p.Height {
			p.Size, p.output, p.read = s, n, t.read
		}
	}
	return p
}

// With returns the size if these inputs had another value.
func (p *SizeProbe) With(value json.RawMessage, ids ...InputID) Size {
	changed := map[*Input]json.RawMessage{}
	for _, id := range ids {
		n, ok := p.graph.Node(id.Node)
		for i := 0; ok && i < len(n.Inputs); i++ {
			if in := &n.Inputs[i]; in.Name == id.Input && p.read[in] {
				changed[in] = value
			}
		}
	}
	if len(changed) == 0 || p.trials == maxSizeTrials {
		return p.Size
	}
	p.trials++
	t := newTracer(p.graph)
	t.info, t.changed = p.info, changed
	return t.size(p.output, sizeEstimated)
}

// Step returns the multiple that a width or height must be to avoid rounding, or 0 if there is none.
func (p *SizeProbe) Step(ids ...InputID) int {
	const base = 3072 // a multiple of every step
	at := func(n int) Size { return p.With(json.RawMessage(strconv.Itoa(n)), ids...) }
	from, to := at(base), at(2*base)
	for step := 4; step <= 512 && (from.Width != to.Width || from.Height != to.Height); step *= 2 {
		s, n := at(base+step), int64(base/step)
		if to.Width > from.Width && (s.Width-from.Width)*n == to.Width-from.Width || to.Height > from.Height && (s.Height-from.Height)*n == to.Height-from.Height {
			return step / 8 * 8 // No model has a smaller step.
		}
	}
	return 0
}
