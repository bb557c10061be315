package workflow

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// dimensions are the size in pixels and the length in frames that a graph requests. Zero is unknown.
type dimensions struct {
	width, height, frames float64
	video                 bool // true even if its length is unknown
}

func (d dimensions) scaled(factor float64) dimensions {
	d.width, d.height = math.RoundToEven(d.width*factor), math.RoundToEven(d.height*factor)
	return d
}

// frameInputs are the names under which a node takes the length of a video.
var frameInputs = []string{"length", "video_frames", "num_frames"}

// sizePreserving maps classes whose result has the size and length of one input to that input.
var sizePreserving = map[string]string{
	"CreateVideo":               "images",
	"ImageBlur":                 "image",
	"ImageInvert":               "image",
	"ImageSharpen":              "image",
	"JoinImageWithAlpha":        "image",
	"LTXVAddGuide":              "latent",
	"LTXVConcatAVLatent":        "video_latent",
	"LTXVCropGuides":            "latent",
	"LTXVImgToVideoInplace":     "latent",
	"LTXVPreprocess":            "image",
	"LTXVSeparateAVLatent":      "av_latent",
	"NormalizeVideoLatentStart": "latent",
	"ReplaceVideoLatentFrames":  "destination",
	"SetLatentNoiseMask":        "samples",
	"TrimVideoLatent":           "samples", // removes the reference frames that VACE prepends
	"VAEDecode":                 "samples",
	"VAEDecodeTiled":            "samples",
	"VAEEncode":                 "pixels",
	"VAEEncodeTiled":            "pixels",
}

// lengthChanging maps classes that keep the size of one input, but not its length, to that input.
var lengthChanging = map[string]string{
	"ImageBatch":        "image1",
	"ImageFromBatch":    "image",
	"LatentFromBatch":   "samples",
	"RepeatImageBatch":  "image",
	"RepeatLatentBatch": "samples",
}

// spatialUpscaler reads the factor from the name of an LTX upscaler, the only place where the graph has it.
var spatialUpscaler = regexp.MustCompile(`spatial-upscaler-x(\d(?:\.\d)?)-`)

// dimensions returns those of the result of n, which may be nil; latent says that the result is a
// latent. A class that is not known to preserve them makes them unknown.
func (t *tracer) dimensions(n *Node, latent bool) dimensions {
	if n == nil || !t.spend(1) {
		return dimensions{}
	}
	if d, done := t.sizes[n]; done {
		return d
	}
	t.sizes[n] = dimensions{} // a cycle has no size
	d := t.measure(n, latent)
	t.sizes[n] = d
	return d
}

func (t *tracer) dimensionsAt(n *Node, names ...string) dimensions {
	in := t.input(n, names...)
	from, _ := t.source(in)
	return t.dimensions(from, from != nil && isLatentInput(in.Name))
}

func (t *tracer) measure(n *Node, latent bool) dimensions {
	if input, ok := sizePreserving[n.ClassType]; ok {
		return t.dimensionsAt(n, input)
	}
	if input, ok := lengthChanging[n.ClassType]; ok {
		d := t.dimensionsAt(n, input)
		d.frames = 0
		return d
	}
	switch n.ClassType {
	case "LatentConcat", "LatentCut":
		if t.constantAt(n, "dim").text != "t" {
			return dimensions{}
		}
		d := t.dimensionsAt(n, "samples1", "samples")
		d.frames = 0
		return d
	case "EmptyImage":
		return t.resized(n, "", dimensions{})
	case "ImageScale":
		return t.resized(n, "", t.dimensionsAt(n, "image"))
	case "ResizeImageMaskNode":
		if factor, ok := t.constantAt(n, "resize_type.multiplier").number(); ok {
			return t.dimensionsAt(n, "input").scaled(factor)
		}
		return t.resized(n, "resize_type.", t.dimensionsAt(n, "input"))
	case "LatentUpscale", "HunyuanVideo15LatentUpscaleWithModel":
		return t.resized(n, "", t.dimensionsAt(n, "samples"))
	case "ImageScaleBy", "LatentUpscaleBy":
		factor, _ := t.constantAt(n, "scale_by").number()
		return t.dimensionsAt(n, "image", "samples").scaled(factor)
	case "LTXVLatentUpsampler":
		name := t.constantAt(t.upstream(n, "upscale_model"), "model_name").text
		if match := spatialUpscaler.FindStringSubmatch(name); match != nil {
			factor, _ := strconv.ParseFloat(match[1], 64) // the pattern admits only numbers
			return t.dimensionsAt(n, "samples").scaled(factor)
		}
		return dimensions{}
	}
	switch {
	case t.isSampler(n) && t.linked(n, "latent_image"):
		return t.dimensionsAt(n, "latent_image")
	case latent && !slices.ContainsFunc(n.Inputs, func(in Input) bool { return strings.HasPrefix(in.Name, "samples") }):
		length := t.input(n, frameInputs...)
		frames := t.constant(length).count()
		return t.resized(n, "", dimensions{frames: float64(frames), video: length != nil && frames != 1})
	}
	return dimensions{}
}

// resized replaces the size in d with the width and height inputs of n.
func (t *tracer) resized(n *Node, prefix string, d dimensions) dimensions {
	d.width = float64(t.constantAt(n, prefix+"width").count())
	d.height = float64(t.constantAt(n, prefix+"height").count())
	return d
}

// outputDimensions returns those of what an output node saves.
func (t *tracer) outputDimensions(output *Node) (width, height, frames int64) {
	d := t.dimensionsAt(output, "images", "video", "image")
	width, height = numberConstant(d.width).count(), numberConstant(d.height).count()
	if width == 0 || height == 0 {
		width, height = 0, 0
	}
	return width, height, int64(d.frames)
}
