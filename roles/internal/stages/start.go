package stages

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Start holds a continued shot's first frame and lead-in.
type Start struct {
	Image  string // the file of its first frame
	LeadIn LeadIn // zero if it has only that frame
}

// LeadIn is a clip that ends on a shot's first frame. Both stages hold it, and it is trimmed from the result.
type LeadIn struct {
	File   string
	Frames int // 8n + 1
	FPS    float64
	Sound  bool
}

const (
	startKey = "workshop_replaced" // like movedKey, for the inputs that WithStart replaces

	startPrefix = "workshop_continue_"
	imageNode   = startPrefix + "image"
	clipNode    = startPrefix + "clip"
	pictureNode = startPrefix + "picture" // and the stage's number, like openingNode
	openingNode = startPrefix + "opening"
	framesNode  = startPrefix + "frames"
)

// StartClasses are the core nodes that WithStart may add.
var StartClasses = []string{
	"ComfyMathExpression", "GetVideoComponents", "ImageFromBatch", "LTXVAudioVAEEncode", "LTXVImgToVideoInplace", "LTXVPreprocess",
	"LatentCut", "LoadImage", "LoadVideo", "MaskComposite", "PrimitiveFloat", "PrimitiveInt", "ReplaceVideoLatentFrames",
	"SetLatentNoiseMask", "SolidMask", "TrimAudioDuration",
}

// startPlan locates the nodes that WithStart rewires.
type startPlan struct {
	*plan
	video   *workflow.Node   // the empty latent
	muxer   *workflow.Node   // combines the decoded frames and sound
	latents [2]workflow.Link // each stage's picture, without any start image
	image   string           // the workflow's own start image; "" if it has none
}

var errNoStart = errors.New("this workflow can't continue a video")

// startPlanOf accepts two LTX stages that have no guides or supplied sound, and at most one start image that is only resized.
func startPlanOf(prompt []byte) (*startPlan, error) {
	base, err := planOf(prompt)
	if err != nil || base.upscaler == nil || bytes.Contains(prompt, []byte(`"`+startPrefix)) {
		return nil, errNoStart
	}
	p, constant, hasImage := &startPlan{plan: base}, base.Constants(), false
	for i, join := range p.joins {
		p.latents[i] = linkOf(join, "video_latent")
		setter := p.input(join, "video_latent", imageSetters...)
		for depth := 0; setter != nil && depth < len(p.Nodes); depth++ { // in case of a cycle
			bypass, _ := setter.Input("bypass")
			isOff, _ := constant(&bypass)
			hasImage = hasImage || isOff != "true"
			p.latents[i], setter = linkOf(setter, "latent"), p.input(setter, "latent", imageSetters...)
		}
	}
	if hasImage {
		_, p.image = p.startImage()
	}
	p.video, _ = p.Node(p.latents[0].Node)
	p.muxer = p.save
	if !is(p.save, videoCombine) {
		p.muxer = p.input(p.save, "video", "CreateVideo")
	}
	hasVoice := slices.Contains(p.Classes(), "LTXVReferenceAudio")
	if hasVoice || !is(p.video, "EmptyLTXVLatentVideo") || p.muxer == nil || hasImage && p.image == "" {
		return nil, errNoStart
	}
	return p, nil
}

// CanContinue reports whether WithStart accepts a prompt. image is its own start image, or "" if WithStart adds one.
func CanContinue(prompt []byte) (image string, ok bool) {
	p, err := startPlanOf(prompt)
	if err != nil {
		return "", false
	}
	return p.image, true
}

// WithStart gives a whole request a lead-in, and a start image unless it has its own. The result keeps its length, and
// begins on that image. This is no cut, so Whole keeps it.
//
// The canvas workflow lacks the added nodes, so it is set aside, and the take opens from its prompt.
func WithStart(req comfy.PromptRequest, start Start) (comfy.PromptRequest, error) {
	if start == (Start{}) {
		return req, nil
	}
	p, err := startPlanOf(req.Prompt)
	if err != nil || p.image != "" && start.LeadIn.Frames == 0 {
		return req, err
	}
	e := newEditor(req.Prompt)
	e.record = startKey
	if p.image == "" {
		e.add(imageNode, "LoadImage", values{"image": start.Image})
	}
	var pictures workflow.Link
	if lead := start.LeadIn; lead.Frames == 0 {
		pictures = e.add(startPrefix+"prepared", "LTXVPreprocess", values{"image": workflow.Link{Node: imageNode}, "img_compression": 33})
	} else {
		var sound workflow.Link
		pictures, sound = e.loadLeadIn(p.plan, clipNode, lead)
		if length := e.lengthenAndTrim(p, lead); lead.Sound {
			e.holdSound(p, lead, sound, length)
		}
	}
	for i, join := range p.joins {
		e.relink(join.ID, "video_latent", e.add(fmt.Sprint(pictureNode, i+1), "LTXVImgToVideoInplace",
			values{"vae": linkOf(p.upscaler, "vae"), "image": pictures, "latent": p.latents[i], "strength": 1, "bypass": false}))
	}
	req.Prompt, req.ExtraData = e.Bytes(), renameMember(req.ExtraData, "extra_pnginfo", comfy.CanvasKey)
	return req, nil
}

// heldLatents counts the sound latents that end within the lead-in. Latent i ends at 40i + 10 ms.
func (l LeadIn) heldLatents() int { return int((float64(l.Frames)*1000/l.FPS+1e-6-10)/40) + 1 }

// loadLeadIn adds the nodes whose IDs begin with id, and returns the frames and the encoded sound.
func (e *editor) loadLeadIn(p *plan, id string, lead LeadIn) (pictures, sound workflow.Link) {
	pictures = e.add(id+"_parts", "GetVideoComponents", values{"video": e.add(id, "LoadVideo", values{"file": lead.File})})
	if !lead.Sound {
		return pictures, sound
	}
	sound = e.add(id+"_encoded", "LTXVAudioVAEEncode", values{"audio": workflow.Link{Node: pictures.Node, Slot: 1}, "audio_vae": linkOf(p.sound, "audio_vae")})
	// A sound latent's time is its y axis.
	return pictures, e.add(id+"_held", "LatentCut", values{"samples": sound, "dim": "y", "index": 0, "amount": lead.heldLatents()})
}

// lengthenAndTrim generates the lead-in's frames too, and removes all but its last from the result. It returns the new length.
func (e *editor) lengthenAndTrim(p *startPlan, lead LeadIn) workflow.Link {
	extra := lead.Frames - 1
	length := e.integer("length", fmt.Sprint("a + ", extra), e.operand(p.video, "length", "PrimitiveInt"))
	e.relink(p.video.ID, "length", length)
	e.relink(p.sound.ID, "frames_number", length)
	e.relink(p.muxer.ID, "images", e.add(framesNode, "ImageFromBatch", values{"image": linkOf(p.muxer, "images"), "batch_index": extra, "length": 4096}))
	if p.downstream(p.last)[p.input(p.muxer, "audio")] {
		e.relink(p.muxer.ID, "audio", e.add(startPrefix+"samples", "TrimAudioDuration",
			values{"audio": linkOf(p.muxer, "audio"), "start_index": float64(extra) / lead.FPS, "duration": 3600}))
	}
	return length
}

// holdSound masks the opening in both stages, because a saved latent loses its mask.
func (e *editor) holdSound(p *startPlan, lead LeadIn, sound, length workflow.Link) {
	// The mask needs one row for each latent. ComfyUI would stretch any other height without an error.
	rows := e.integer("rows", "round(a / b * 25)", length, e.operand(p.sound, "frame_rate", "PrimitiveFloat"))
	mask := e.add(startPrefix+"mask", "MaskComposite", values{
		"destination": e.add(startPrefix+"all", "SolidMask", values{"value": 1, "width": 1, "height": rows}),
		"source":      e.add(startPrefix+"held", "SolidMask", values{"value": 0, "width": 1, "height": lead.heldLatents()}),
		"x":           0, "y": 0, "operation": "multiply",
	})
	for i, join := range p.joins {
		opened := e.add(fmt.Sprint(openingNode, i+1), "ReplaceVideoLatentFrames", values{"destination": linkOf(join, "audio_latent"), "source": sound, "index": 0})
		e.relink(join.ID, "audio_latent", e.add(fmt.Sprint(startPrefix, "sound", i+1), "SetLatentNoiseMask", values{"samples": opened, "mask": mask}))
	}
}

// integer adds a formula of a, b and so on.
func (e *editor) integer(name, expression string, operands ...workflow.Link) workflow.Link {
	inputs := values{"expression": expression}
	for i, operand := range operands {
		inputs[fmt.Sprintf("values.%c", 'a'+i)] = operand
	}
	return workflow.Link{Node: e.add(startPrefix+name, "ComfyMathExpression", inputs).Node, Slot: 1}
}

// operand returns a link to an input's number. ComfyUI's page would drop a formula's literal operand.
func (e *editor) operand(n *workflow.Node, input, primitive string) workflow.Link {
	in, _ := n.Input(input)
	if in.Link != nil {
		return *in.Link
	}
	return e.add(startPrefix+"own_"+input, primitive, values{"value": in.Raw})
}

// HasStart reports whether WithStart changed a prompt.
func HasStart(prompt []byte) bool { return hasRecord(prompt, startKey) }

// WithoutStart undoes WithStart in a whole request. Any other request is returned unchanged, with the zero Start.
func WithoutStart(req comfy.PromptRequest) (comfy.PromptRequest, Start) {
	if !HasStart(req.Prompt) {
		return req, Start{}
	}
	g, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return req, Start{}
	}
	req.Prompt, req.ExtraData = undo(req.Prompt, startKey, isStartNode), renameMember(req.ExtraData, comfy.CanvasKey, "extra_pnginfo")
	if loader, added := g.Node(imageNode); added {
		return req, Start{textOf(loader, "image"), LeadInOf(g)}
	}
	return req, Start{StartImage(req.Prompt), LeadInOf(g)}
}

// LeadInOf returns the lead-in of a prompt's first stage, or the zero value.
func LeadInOf(g *workflow.Graph) LeadIn {
	loader, _ := g.Node(clipNode)
	trim, ok := g.Node(framesNode)
	if !ok {
		return LeadIn{}
	}
	index, _ := trim.Input("batch_index")
	extra, err := strconv.Atoi(string(index.Raw))
	fps := g.DeliveredSize().FPS
	if err != nil || extra < 1 || extra > math.MaxInt16 || fps <= 0 {
		return LeadIn{}
	}
	_, hasSound := g.Node(openingNode + "1")
	return LeadIn{textOf(loader, "file"), extra + 1, fps, hasSound}
}

// OwnClasses returns the classes of a prompt's nodes, apart from those that WithStart and Join add.
func OwnClasses(g *workflow.Graph) (classes []string) {
	for _, n := range g.Nodes {
		if !isStartNode(n.ID) && !strings.HasPrefix(n.ID, joinNode) {
			classes = append(classes, n.ClassType)
		}
	}
	return classes
}

func isStartNode(id string) bool { return strings.HasPrefix(id, startPrefix) }

func renameMember(raw json.RawMessage, from, to string) json.RawMessage {
	object, _ := rawjson.ParseObject(raw) // Anything but an object has no members.
	value, found := object.Lookup(from)
	if !found {
		return raw
	}
	object.Delete(from)
	object.Set(to, value)
	return object.Bytes()
}
