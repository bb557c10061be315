package workflow

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// dimensions are the size in pixels and the length in frames of a node's result; see sizeMode. Zero is unknown.
type dimensions struct {
	width, height, frames float64
	video                 bool // true even if its length is unknown
	extraFrames           bool // it also holds guide or reference frames
}

func (d dimensions) scaled(factor float64) dimensions {
	d.width, d.height = math.RoundToEven(d.width*factor), math.RoundToEven(d.height*factor)
	return d
}

// withArea scales d to a number of megapixels, and rounds it to a step.
func (d dimensions) withArea(megapixels, step float64) dimensions {
	return d.scaled(math.Sqrt(megapixels*(1<<20)/max(1, d.width*d.height)) / step).scaled(step)
}

// output returns the width for slot 0, and the height for slot 1.
func (d dimensions) output(slot int) constant {
	if sides := []float64{d.width, d.height}; slot >= 0 && slot < len(sides) && sides[slot] > 0 {
		return numberConstant(sides[slot])
	}
	return constant{}
}

// frameInputs are the names under which a node takes the length of a video.
var frameInputs = []string{"length", "video_frames", "num_frames"}

// sizePreserving maps classes whose result has the size and length of one input to that input.
var sizePreserving = map[string]string{
	"Canny":                     "image",
	"CreateVideo":               "images",
	"GetVideoComponents":        "video",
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
	"LTXVTiledVAEDecode":        "latents",
	"NormalizeVideoLatentStart": "latent",
	"ReplaceVideoLatentFrames":  "destination",
	"SetLatentNoiseMask":        "samples",
	"SketchDecode":              "samples",
	"SketchSlow":                "image",
	"TrimVideoLatent":           "samples", // removes the reference frames that VACE prepends
	"VAEDecode":                 "samples",
	"VAEDecodeTiled":            "samples",
	"VAEEncode":                 "pixels",
	"VAEEncodeTiled":            "pixels",

	"LTXVSpatioTemporalTiledVAEDecode": "latents",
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
		d := t.dimensionsAt(n, input)
		switch n.ClassType {
		case "LTXVAddGuide", "LTXVCropGuides", "TrimVideoLatent":
			d.extraFrames = n.ClassType == "LTXVAddGuide"
		case "VAEEncode", "VAEEncodeTiled":
			if t.mode == sizeDelivered { // The VAE decides what is cropped.
				d.frames = 0
				return t.ifMultiple(d, 32)
			}
		}
		return d
	}
	if input, ok := lengthChanging[n.ClassType]; ok {
		d := t.dimensionsAt(n, input)
		skipped := t.numberAt(n, "batch_index")
		if rest := d.frames - skipped; n.ClassType == "ImageFromBatch" && skipped > 0 && rest > 1 && rest <= t.numberAt(n, "length") {
			d.frames = rest // It only removes the opening.
		} else {
			d.frames = 0
		}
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
	case "ImageScaleToTotalPixels":
		return t.dimensionsAt(n, "image").withArea(t.numberAt(n, "megapixels"), max(1, t.numberAt(n, "resolution_steps")))
	case "ResizeImageMaskNode":
		d := t.dimensionsAt(n, "input")
		for name, from := range map[string]float64{"multiplier": 1, "longer_size": max(d.width, d.height), "shorter_size": min(d.width, d.height)} {
			if to := t.numberAt(n, "resize_type."+name); to > 0 && from > 0 {
				return d.scaled(to / from)
			}
		}
		if megapixels := t.numberAt(n, "resize_type.megapixels"); megapixels > 0 {
			return d.withArea(megapixels, 1)
		}
		return t.resized(n, "resize_type.", d)
	case "ImageResizeKJv2":
		switch d := t.resized(n, "", t.dimensionsAt(n, "image")); t.constantAt(n, "keep_proportion").text {
		case "crop", "stretch":
			return d.floored(t.numberAt(n, "divisible_by"))
		case "pad", "pad_edge":
			return t.ifMultiple(d, t.numberAt(n, "divisible_by"))
		}
	case "HunyuanVideo15LatentUpscaleWithModel":
		return t.ifMultiple(t.resized(n, "", t.dimensionsAt(n, "samples")), 16)
	case "LatentUpscale":
		if t.mode == sizeRequested { // What it delivers depends on the VAE.
			return t.resized(n, "", t.dimensionsAt(n, "samples"))
		}
	case "ImageScaleBy":
		return t.dimensionsAt(n, "image").scaled(t.numberAt(n, "scale_by"))
	case "LatentUpscaleBy":
		return t.ifMultiple(t.dimensionsAt(n, "samples").scaled(t.numberAt(n, "scale_by")), 32)
	case "SketchFirstStage": // Its inputs give the full size.
		return t.generated(n).floored(4).scaled(0.5)
	case "SketchSecondStage":
		if first := t.upstream(n, "samples"); first != nil && first.ClassType == "SketchFirstStage" {
			return t.generated(first)
		}
	case "LTXVLatentUpsampler":
		name := t.constantAt(t.upstream(n, "upscale_model"), "model_name").text
		if match := spatialUpscaler.FindStringSubmatch(name); match != nil {
			factor, _ := strconv.ParseFloat(match[1], 64) // the pattern admits only numbers
			return t.ifMultiple(t.dimensionsAt(n, "samples").scaled(factor), 32)
		}
	}
	switch {
	case t.isSampler(n) && t.linked(n, "latent_image"):
		return t.dimensionsAt(n, "latent_image")
	case t.mode != sizeRequested:
		return t.generated(n)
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
	return d.floored(t.declaredStep(n))
}

// outputDimensions returns those of what an output node saves.
func (t *tracer) outputDimensions(output *Node) (width, height, frames int64) {
	d := t.dimensionsAt(output, "images", "video", "image")
	width, height = numberConstant(d.width).count(), numberConstant(d.height).count()
	if width == 0 || height == 0 {
		width, height = 0, 0
	}
	if t.mode == sizeDelivered && (d.extraFrames || t.constantAt(output, "pingpong").text == "true" || t.numberAt(output, "loop_count") > 0) {
		d.frames = 0
	}
	return width, height, int64(d.frames)
}
