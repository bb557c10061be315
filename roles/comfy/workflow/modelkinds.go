package workflow

import (
	"cmp"
	"path"
	"strings"
)

// ModelKinds are ComfyUI's own kinds of model folders. Packs add others.
func ModelKinds() []string {
	return []string{
		"audio_encoders", "background_removal", "checkpoints", "classifiers", "clip_vision", "controlnet", "detection", "diffusers", "diffusion_models", "embeddings",
		"frame_interpolation", "geometry_estimation", "gligen", "hypernetworks", "latent_upscale_models", "loras", "model_patches", "optical_flow", "photomaker",
		"style_models", "text_encoders", "upscale_models", "vae", "vae_approx",
	}
}

// OutputModelFolders are the folders of its output in which ComfyUI also looks for models.
func OutputModelFolders() []string {
	return []string{"checkpoints", "clip", "diffusion_models", "loras", "vae"}
}

// DatasetFolder is the folder of output that holds the training datasets in a job's workspace.
const DatasetFolder = "datasets"

// LUTFolder is the model folder in which node packs look for colour lookup tables.
const LUTFolder = "luts"

// IsLUT reports whether a name is that of a colour lookup table. A user's own LUT is an ordinary
// upload, which a job's workspace also shows in LUTFolder.
func IsLUT(name string) bool { return strings.EqualFold(path.Ext(name), ".cube") }

// ModelKind is what ComfyUI calls a folder of models: two old names mean newer ones (its folder_paths.py).
func ModelKind(folder string) string {
	switch folder {
	case "unet":
		return "diffusion_models"
	case "clip":
		return "text_encoders"
	}
	return folder
}

// loaded says which folder a list of ComfyUI's own loaders shows, which object_info does not: by class and
// input, else by the input alone, as packs call theirs too.
var loaded = map[string]string{
	"ckpt_name": "checkpoints", "lora_name": "loras", "vae_name": "vae", "unet_name": "diffusion_models", "clip_name": "text_encoders",
	"text_encoder": "text_encoders", "control_net_name": "controlnet", "style_model_name": "style_models", "gligen_name": "gligen",
	"hypernetwork_name": "hypernetworks", "audio_encoder_name": "audio_encoders", "photomaker_model_name": "photomaker",
	"CLIPVisionLoader.clip_name": "clip_vision", "UpscaleModelLoader.model_name": "upscale_models", "ModelPatchLoader.name": "model_patches",
	"LatentUpscaleModelLoader.model_name": "latent_upscale_models", "FrameInterpolationModelLoader.model_name": "frame_interpolation",
}

// Loads is the kind of model folder that an input chooses from, "" if none is known.
func Loads(class, input string) string {
	field := input[strings.LastIndexByte(input, '.')+1:] // of a nested input
	return cmp.Or(loaded[class+"."+input], loaded[strings.TrimRight(field, "1234")])
}
