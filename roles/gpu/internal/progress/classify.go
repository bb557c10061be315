package progress

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Weights are rough relative running times. They only shape the bar: a wrong one makes it move
// unevenly, never backwards.
const (
	weightTrivial     = 1 // primitives, guiders, schedulers
	weightCustom      = 10
	weightLoad        = 15
	weightEncode      = 30
	weightUpscale     = 40
	weightDecode      = 30
	weightVideoDecode = 200
	weightSave        = 10
	weightVideoSave   = 50
	weightCounting    = 200 // an unclassified node that turns out to count steps
	weightSample      = 400
)

// classify guesses what a node does from its class name and output types. class is nil if ComfyUI
// did not describe it. The activity is "" if the name says nothing. video tells whether the workflow
// handles video, which takes far longer to decode and save than an image.
func classify(n *workflow.Node, class *workflow.Class, video bool) (activity jobs.Activity, weight int) {
	named := func(words ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(n.ClassType, word) })
	}
	video = video && !named("Audio")
	switch {
	case named("Sampler") && outputs(class, "LATENT", "IMAGE") && hasLinks(n):
		return jobs.ActivitySampling, weightSample
	case named("Load") && named("Image", "Video", "Audio", "Mask") && !named("Loader"):
		return jobs.ActivityPreparing, weightLoad
	case named("Load"):
		return jobs.ActivityLoading, weightLoad
	case named("Decode") && video:
		return jobs.ActivityDecoding, weightVideoDecode
	case named("Decode"):
		return jobs.ActivityDecoding, weightDecode
	case named("Encode"):
		return jobs.ActivityEncoding, weightEncode
	case named("Upscale", "Upsampl") && outputs(class, "LATENT", "IMAGE", "VIDEO"):
		return jobs.ActivityUpscaling, weightUpscale
	case named("Save", "VideoCombine") && video:
		return jobs.ActivitySaving, weightVideoSave
	case named("Save"):
		return jobs.ActivitySaving, weightSave
	case class == nil || class.APINode || strings.HasPrefix(class.PythonModule, "custom_nodes"):
		return "", weightCustom
	}
	return "", weightTrivial
}

// outputs reports whether the class has an output of one of these types. It tells a node that samples
// from one that only configures a sampler, such as KSamplerSelect. An undescribed class may have any.
func outputs(class *workflow.Class, types ...string) bool {
	if class == nil {
		return true
	}
	for _, output := range class.Outputs {
		if slices.Contains(types, strings.Trim(string(output), `"`)) {
			return true
		}
	}
	return false
}

func hasLinks(n *workflow.Node) bool {
	return slices.ContainsFunc(n.Inputs, func(in workflow.Input) bool { return in.Link != nil })
}

func handlesVideo(g *workflow.Graph) bool {
	return slices.ContainsFunc(g.Nodes, func(n *workflow.Node) bool {
		return strings.Contains(n.ClassType, "Video") || strings.Contains(n.ClassType, "Animated") || n.ClassType == "SaveWEBM"
	})
}
