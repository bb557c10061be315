package newtake

import (
	"encoding/json"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// maxFrameRate limits Request.FrameRate.
const maxFrameRate = 120

// timing relates a video's frames to its seconds.
type timing struct {
	FPS float64 `json:"fps"`
	// Adjustable reports that Request.FrameRate can be set. A model that isn't given the rate would only be sped up.
	Adjustable bool `json:"adjustable"`
	// The model makes FrameOffset frames plus a multiple of FrameStep. FrameStep is 0 if the length in seconds is unknown.
	FrameStep   int `json:"frame_step"`
	FrameOffset int `json:"frame_offset"`

	rates []setting
}

func isRateName(name string) bool { return name == "fps" || name == "frame_rate" }

var interpolator = regexp.MustCompile(`(?i)VFI|RIFE|interpolat`)

// timing returns nil unless the source has a frame rate.
func (src *source) timing() *timing {
	t, used := &timing{FrameStep: 1}, src.graph.Usage(src.outputs...).Nodes
	origins, traced := map[workflow.InputID]bool{}, true
	for _, n := range src.graph.Nodes {
		for _, in := range n.Inputs {
			if used[n.ID] && isRateName(in.Name) {
				traced = src.traceNumber(n.ID, in, origins) && traced
			}
		}
	}
	for _, s := range src.settings() {
		if value, _ := number(s.Value); origins[s.id()] && value > 0 {
			if t.rates = append(t.rates, s); t.FPS == 0 || value < t.FPS {
				t.FPS = value
			}
		}
	}
	if t.rates == nil {
		return nil
	}
	interpolates := false
	for _, n := range src.graph.Nodes {
		class, _ := src.info.Class(n.ClassType)
		if !used[n.ID] || class == nil {
			continue
		}
		interpolates = interpolates || interpolator.MatchString(n.ClassType)
		for _, in := range n.Inputs {
			spec, _ := class.Input(in.Name)
			t.Adjustable = t.Adjustable || isRateName(in.Name) && conditionsModel(class)
			var config struct{ Min, Step float64 }
			if canonical([]string{in.Name})[0] == "length" && json.Unmarshal(spec.Config, &config) == nil && config.Step > float64(t.FrameStep) && config.Step <= maxFrameRate {
				t.FrameStep, t.FrameOffset = int(config.Step), int(math.Mod(max(config.Min, 0), config.Step))
			}
		}
	}
	if !traced || interpolates && !t.Adjustable {
		t.FrameStep = 0 // The rate may not be that of the frames that the model makes.
	}
	t.Adjustable = t.Adjustable && traced && !slices.ContainsFunc(t.rates, func(s setting) bool { return t.multiple(s) == 0 || !src.canChange(s.id()) })
	return t
}

// traceNumber adds the inputs that a number comes from, through primitives, conversions, switches and arithmetic.
// It reports false if another node decides it, such as one that reads it from footage.
func (src *source) traceNumber(node string, in workflow.Input, origins map[workflow.InputID]bool) bool {
	id := workflow.InputID{Node: node, Input: in.Name}
	if origins[id] {
		return true
	}
	if origins[id] = true; in.Link == nil {
		_, isNumber := number(in.Raw)
		return isNumber
	}
	from, ok := src.graph.Node(in.Link.Node)
	if ok && (from.ClassType == "GetVideoComponents" || from.ClassType == "CreateVideo") { // A video passes on its rate.
		return slices.ContainsFunc(from.Inputs, func(next workflow.Input) bool {
			return (next.Name == "video" || next.Name == "fps") && src.traceNumber(from.ID, next, origins)
		})
	}
	if !ok || len(from.Inputs) != 1 && !strings.HasPrefix(from.ClassType, "Comfy") {
		return false
	}
	return !slices.ContainsFunc(from.Inputs, func(next workflow.Input) bool {
		return next.Name != "expression" && next.Name != "switch" && !src.traceNumber(from.ID, next, origins)
	})
}

func conditionsModel(class *workflow.Class) bool {
	return slices.ContainsFunc(class.Outputs, func(output json.RawMessage) bool {
		kind, _ := rawjson.Text(output)
		return kind == "CONDITIONING" || kind == "LATENT"
	})
}

// multiple returns how many times the base rate a setting is, as after frame interpolation, or 0 if it is unrelated.
// Workflows that mix 24 and 25 mean one rate.
func (t *timing) multiple(s setting) int {
	value, _ := number(s.Value)
	if n := math.Round(value / t.FPS); math.Abs(value/t.FPS/n-1) < 0.05 {
		return int(n)
	}
	return 0
}

// rateEdits returns the edits that give the picture, the sound and the saved file one frame rate.
func (src *source) rateEdits(rate int) (edits []edit, err error) {
	t := src.timing()
	switch {
	case t == nil || !t.Adjustable:
		return nil, invalid("This workflow's frame rate can't be changed from the Film page.")
	case rate < 1 || rate > maxFrameRate:
		return nil, invalid("Choose a frame rate between 1 and %d fps.", maxFrameRate)
	}
	for _, s := range t.rates {
		s.Name = "the frame rate"
		to := strconv.Itoa(rate * t.multiple(s))
		if err := checkRange(src.settingField(s), to); err != nil {
			return nil, err
		}
		edits = append(edits, edit{s, json.RawMessage(to)})
	}
	return edits, nil
}
