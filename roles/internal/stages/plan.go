package stages

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// plan locates the two stages of a prompt.
type plan struct {
	*workflow.Graph
	split   *workflow.Node  // its outputs are the first stage's latents
	last    *workflow.Node  // its outputs are the second stage's
	preview []workflow.Link // what a draft decodes in place of each of last's outputs
	save    *workflow.Node

	// These are nil unless the stages are LTX's.
	upscaler *workflow.Node
	sound    *workflow.Node    // the empty latent
	joins    [2]*workflow.Node // combine each stage's picture and sound
}

// videoCombine is the Save node of the VideoHelperSuite pack.
const videoCombine = "VHS_VideoCombine"

var (
	// decoders may follow the second stage. They work at any size.
	decoders = []string{
		"VAEDecode", "VAEDecodeTiled", "LTXVTiledVAEDecode", "LTXVSpatioTemporalTiledVAEDecode", "LTXVAudioVAEDecode",
		"SketchDecode", "SketchSlow", "CreateVideo", "SaveVideo", videoCombine,
	}
	// imageSetters apply the start image in their image input to a latent.
	imageSetters = []string{"LTXVImgToVideoInplace", "SketchSecondStage"}
	// resizers prepare an image for the model without changing what it shows.
	resizers = []string{"LTXVPreprocess", "ResizeImagesByLongerEdge", "ResizeImageMaskNode", "ImageScale", "ImageScaleBy"}
)

// planOf returns an error for any prompt whose full render might not match its draft.
func planOf(prompt []byte) (*plan, error) {
	g, err := workflow.ParseGraph(prompt)
	if err != nil {
		return nil, err
	}
	if !HasStart(prompt) {
		return findStages(g)
	}
	own, err := workflow.ParseGraph(undo(prompt, startKey, isStartNode))
	if err != nil {
		return nil, err
	}
	p, err := findStages(own) // A start changes neither stage's ends.
	if err != nil {
		return nil, err
	}
	p.Graph = g
	for _, n := range []**workflow.Node{&p.split, &p.last, &p.save} {
		*n, _ = g.Node((*n).ID)
	}
	return p, nil
}

func findStages(g *workflow.Graph) (*plan, error) {
	p := &plan{Graph: g}
	upscalers := p.matching(func(n *workflow.Node) bool { return is(n, "LTXVLatentUpsampler", "SketchSecondStage") })
	savers := p.matching(saves)
	switch {
	case len(upscalers) == 0:
		return nil, errors.New("it doesn't render a small video first and then upscale it, as LTX-2 does")
	case len(upscalers) > 1:
		return nil, errors.New("it upscales the video more than once")
	case len(savers) != 1 || !is(savers[0], "SaveVideo", videoCombine) || strings.HasPrefix(textOf(savers[0], "format"), "image/"):
		return nil, errors.New("it doesn't save exactly one video")
	case is(upscalers[0], "SketchSecondStage"):
		p.last, p.split = upscalers[0], p.input(upscalers[0], "samples", "SketchFirstStage")
		if p.split == nil {
			return nil, errors.New("its first stage is unknown")
		}
		p.preview = []workflow.Link{{Node: p.split.ID}}
	default:
		if err := p.findLTXStages(upscalers[0]); err != nil {
			return nil, err
		}
	}
	p.save = savers[0]
	after := p.downstream(p.last)
	if !after[p.save] || len(p.matching(func(n *workflow.Node) bool { return after[n] && !is(n, decoders...) })) > 0 {
		return nil, errors.New("its result is processed further")
	}
	for _, setter := range p.startSetters() {
		if image := p.input(setter, "image"); image != nil && p.hasSampler(p.upstream(image)) {
			return nil, errors.New("it generates its own start image")
		}
	}
	return p, nil
}

// saves reports whether a node writes to the output folder. Video Combine can also be a preview.
func saves(n *workflow.Node) bool {
	keep, _ := n.Input("save_output")
	return strings.Contains(n.ClassType, "Save") || is(n, videoCombine) && string(keep.Raw) != "false"
}

// findLTXStages accepts the shape of LTX-2's templates: sample, separate, upscale, join, sample and separate.
func (p *plan) findLTXStages(upscaler *workflow.Node) error {
	after := p.downstream(upscaler)
	ends := p.matching(func(n *workflow.Node) bool { return after[n] && is(n, "LTXVSeparateAVLatent") })
	if len(ends) != 1 {
		return errors.New("its second stage is unknown")
	}
	p.last = ends[0]
	second := p.input(p.last, "av_latent", "SamplerCustomAdvanced")
	joined := p.input(second, "latent_image", "LTXVConcatAVLatent")
	video := p.input(joined, "video_latent")
	for range p.Nodes { // in case of a cycle
		if !is(video, imageSetters...) {
			break
		}
		video = p.input(video, "latent")
	}
	picture, crop := linkOf(upscaler, "samples"), p.input(upscaler, "samples", "LTXVCropGuides")
	source := picture
	if crop != nil {
		source = linkOf(crop, "latent")
	}
	p.split, _ = p.Node(source.Node)
	sound := workflow.Link{Node: source.Node, Slot: 1}
	first := p.input(p.split, "av_latent", "SamplerCustomAdvanced")
	start := p.input(first, "latent_image", "LTXVConcatAVLatent")
	switch {
	case video != upscaler:
		return errors.New("its second stage adds to the picture")
	case !is(p.split, "LTXVSeparateAVLatent") || source.Slot != 0 || start == nil:
		return errors.New("its first stage is unknown")
	case !strings.Contains(textOf(p.input(upscaler, "upscale_model", "LatentUpscaleModelLoader"), "model_name"), "spatial"):
		return errors.New("its upscaler may change the length")
	case linkOf(joined, "audio_latent") != sound || p.input(start, "audio_latent", "LTXVEmptyLatentAudio") == nil:
		return errors.New("its sound is supplied") // A saved latent loses the mask that protects it.
	case !removesAllNoise(p.input(first, "sigmas")):
		return errors.New("its first stage leaves noise")
	case len(p.consumers(first)) > 1 || len(p.consumers(second)) > 1:
		return errors.New("a sampler feeds other nodes too") // Both jobs would run it.
	}
	cropped := p.upstream(p.input(crop, "positive"))
	for n := range p.upstream(start) {
		if strings.Contains(n.ClassType, "Guide") && !cropped[n] {
			return fmt.Errorf("the frames that %s adds aren't cropped", n.ClassType)
		}
	}
	p.preview = []workflow.Link{picture, sound}
	p.upscaler, p.sound, p.joins = upscaler, p.input(start, "audio_latent"), [2]*workflow.Node{start, joined}
	return nil
}

func removesAllNoise(sigmas *workflow.Node) bool {
	if !is(sigmas, "ManualSigmas") {
		return is(sigmas, "LTXVScheduler")
	}
	values := strings.Fields(strings.ReplaceAll(textOf(sigmas, "sigmas"), ",", " "))
	return len(values) > 0 && strings.Trim(values[len(values)-1], "0.") == ""
}

func (p *plan) hasSampler(nodes map[*workflow.Node]bool) bool {
	return len(p.matching(func(n *workflow.Node) bool { return nodes[n] && p.input(n, "latent_image") != nil })) > 0
}

// startSetters returns the nodes that apply a start image in the second stage.
func (p *plan) startSetters() []*workflow.Node {
	first, second := p.upstream(p.split), p.upstream(p.last)
	return p.matching(func(n *workflow.Node) bool { return second[n] && !first[n] && is(n, imageSetters...) })
}

// startImage returns the node that applies the second stage's only start image, and that image's file.
// The node is nil if the workflow does more to the image than resize it.
func (p *plan) startImage() (setter *workflow.Node, file string) {
	setters := p.startSetters()
	if len(setters) != 1 {
		return nil, ""
	}
	n := p.input(setters[0], "image")
	for range p.Nodes { // in case of a cycle
		if !is(n, resizers...) {
			break
		}
		resizer := n
		for _, name := range []string{"image", "images", "input"} {
			if n = p.input(resizer, name); n != nil {
				break
			}
		}
	}
	if !is(n, "LoadImage") {
		return nil, ""
	}
	return setters[0], textOf(n, "image")
}

// The helpers below accept a nil node, so that a chain of lookups needs one check.

func is(n *workflow.Node, classes ...string) bool {
	return n != nil && slices.Contains(classes, n.ClassType)
}

func textOf(n *workflow.Node, input string) (text string) {
	if n != nil {
		text, _ = n.Text(input)
	}
	return text
}

func linkOf(n *workflow.Node, input string) workflow.Link {
	if n != nil {
		if in, _ := n.Input(input); in.Link != nil {
			return *in.Link
		}
	}
	return workflow.Link{Slot: -1}
}

// input returns the node that feeds an input, or nil. If classes are given, it must have one of them.
func (p *plan) input(n *workflow.Node, name string, classes ...string) *workflow.Node {
	link := linkOf(n, name)
	source, ok := p.Node(link.Node)
	if !ok || link.Slot < 0 || len(classes) > 0 && !is(source, classes...) {
		return nil
	}
	return source
}

func (p *plan) matching(match func(*workflow.Node) bool) []*workflow.Node {
	return slices.DeleteFunc(slices.Clone(p.Nodes), func(n *workflow.Node) bool { return !match(n) })
}

func (p *plan) consumers(source *workflow.Node) []*workflow.Node {
	return p.matching(func(n *workflow.Node) bool { return slices.Contains(p.sources(n), source) })
}

func (p *plan) sources(n *workflow.Node) (all []*workflow.Node) {
	for _, in := range n.Inputs {
		if in.Link == nil {
			continue
		}
		if source, ok := p.Node(in.Link.Node); ok {
			all = append(all, source)
		}
	}
	return all
}

// upstream returns a node and everything that it depends on.
func (p *plan) upstream(n *workflow.Node) map[*workflow.Node]bool {
	return reach([]*workflow.Node{n}, p.sources)
}

// downstream returns everything that depends on a node.
func (p *plan) downstream(n *workflow.Node) map[*workflow.Node]bool {
	consumers := map[*workflow.Node][]*workflow.Node{}
	for _, consumer := range p.Nodes {
		for _, source := range p.sources(consumer) {
			consumers[source] = append(consumers[source], consumer)
		}
	}
	return reach(consumers[n], func(n *workflow.Node) []*workflow.Node { return consumers[n] })
}

func reach(from []*workflow.Node, next func(*workflow.Node) []*workflow.Node) map[*workflow.Node]bool {
	seen := map[*workflow.Node]bool{}
	for queue := slices.Clone(from); len(queue) > 0; queue = queue[1:] {
		if n := queue[0]; n != nil && !seen[n] {
			seen[n] = true
			queue = append(queue, next(n)...)
		}
	}
	return seen
}
