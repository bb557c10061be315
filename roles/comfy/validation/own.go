package validation

import (
	"slices"
	"strings"
)

// itself says whether a core class checks an input itself: for it neither limits nor lists
// count. ComfyUI does not describe this; `make verdicts` finds what is missing here.
func itself(class, input string) bool {
	switch class {
	case "Load3D", "Load3DAdvanced", "CustomCombo":
		return true // every input
	case "ComfySoftSwitchNode":
		return input == "switch" || input == "on_false" || input == "on_true"
	case "SelectModelDevice", "SelectCLIPDevice", "SelectVAEDevice":
		return input == "device"
	case "KlingCameraControls":
		return slices.Contains([]string{"horizontal_movement", "vertical_movement", "pan", "tilt", "roll", "zoom"}, input)
	case "FluxProUltraImageNode":
		return input == "aspect_ratio"
	case "ModelAttentionBackend": // falls back to PyTorch's if this machine lacks the chosen one
		return input == "attention"
	}
	return acceptsAnyValue(class) || reads(class, input)
}

// acceptsAnyValue reports whether a class's own check takes all its inputs and always passes.
func acceptsAnyValue(class string) bool {
	return class == "Kling4EditVideoNode" || class == "HeyGenReferenceToVideoNode" || class == "HeyGenImageToVideoNode"
}

// reads says whether it looks for a file there, and stumbles over all but a name.
func reads(class, input string) bool {
	return slices.Contains([]string{
		"LoadImage.image", "LoadImageMask.image", "LoadImageOutput.image", "LoadLatent.latent", "LoadAudio.audio", "LoadVideo.file",
	}, class+"."+input)
}

// stumbles says whether it cannot say that the input is missing.
func stumbles(class, input string) bool {
	return itself(class, input) && !acceptsAnyValue(class) && !strings.HasSuffix(class, "Device") &&
		(!strings.HasPrefix(class, "Load3D") || input == "model_file")
}
