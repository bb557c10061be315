//go:build real

package e2e_test

import (
	"maps"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// packJob is a workflow that uses a real node pack.
type packJob struct {
	name  string // also the prefix of the files that it saves
	graph e2e.Graph
	// files is how many files a plain ComfyUI saves, and want is a pattern that the description of
	// its results matches. They keep two empty results from counting as equal.
	files int
	want  string
	// event is the type of a WebSocket message that must arrive.
	event string
	// withWorkflow sends a workflow beside the prompt, as ComfyUI's page does. Some nodes fail without one.
	withWorkflow bool
	// backups are the copies that only the workshop makes, of uploads that the job changes.
	backups map[string]string
}

// packJobs returns the jobs for a ComfyUI whose working directory has the uploads in uploadsAt.
func packJobs(uploadsAt string) []packJob {
	var jobs []packJob
	for _, group := range [][]packJob{videoHelperJobs(), videoHelperPathJobs(uploadsAt), kjNodesJobs(uploadsAt), rgthreeJobs(), customScriptsJobs(), modelPackJobs(), hqImageJobs(uploadsAt)} {
		jobs = append(jobs, group...)
	}
	return jobs
}

// mergeInputs returns base with the inputs of more added or replaced.
func mergeInputs(base, more nodeInputs) nodeInputs {
	maps.Copy(base, more)
	return base
}

// loadVideoGraph has one of Video Helper Suite's video loaders as node "image".
func loadVideoGraph(class, video string, more nodeInputs) e2e.Graph {
	inputs := nodeInputs{"video": video, "force_rate": 0, "custom_width": 0, "custom_height": 0, "frame_load_cap": 0}
	if class == "VHS_LoadVideoFFmpeg" || class == "VHS_LoadVideoFFmpegPath" {
		inputs["start_time"] = 0
	} else {
		inputs["skip_first_frames"], inputs["select_every_nth"] = 0, 1
	}
	return imageGraph(class, mergeInputs(inputs, more))
}

func fourFramesGraph() e2e.Graph {
	return loadVideoGraph("VHS_LoadVideo", "clip.mp4", nodeInputs{"frame_load_cap": 4})
}

func imageGraph(class string, inputs nodeInputs) e2e.Graph {
	return e2e.Graph{"image": graphNode(class, inputs)}
}

// withCombine saves node "image" as a video.
func withCombine(graph e2e.Graph, prefix any, more nodeInputs) e2e.Graph {
	return withNode(graph, "save", "VHS_VideoCombine", mergeInputs(nodeInputs{
		"images": e2e.Link("image", 0), "frame_rate": 8, "loop_count": 0, "filename_prefix": prefix,
		"format": "video/h264-mp4", "pingpong": false, "save_output": true,
	}, more))
}

func withPreview(graph e2e.Graph) e2e.Graph {
	return withNode(graph, "show", "PreviewImage", nodeInputs{"images": e2e.Link("image", 0)})
}

func withSaver(graph e2e.Graph, class, prefix string, more nodeInputs) e2e.Graph {
	return withNode(graph, "save", class, mergeInputs(nodeInputs{"images": e2e.Link("image", 0), "filename_prefix": prefix}, more))
}

func withString(graph e2e.Graph, value string) e2e.Graph {
	return withNode(graph, "string", "PrimitiveString", nodeInputs{"value": value})
}

func metaBatchGraph(prefix string) e2e.Graph {
	batch := nodeInputs{"meta_batch": e2e.Link("batch", 0)}
	graph := withCombine(loadVideoGraph("VHS_LoadVideo", "clip.mp4", batch), prefix, batch)
	return withNode(graph, "batch", "VHS_BatchManager", nodeInputs{"frames_per_batch": 8})
}

func videoHelperJobs() []packJob {
	ownAudio, otherAudio := nodeInputs{"audio": e2e.Link("image", 2)}, nodeInputs{"audio": e2e.Link("audio", 0)}
	format := func(name, format string, files int, want string) packJob {
		return packJob{name: name, files: files, want: want, graph: withCombine(fourFramesGraph(), name, nodeInputs{"format": format})}
	}
	return []packJob{
		{name: "vhs-video", files: 3, want: `h264 128x64 frames=24 .* aac`, graph: withCombine(loadVideoGraph("VHS_LoadVideo", "clip.mp4", nil), "vhs-video", ownAudio)},
		{name: "vhs-ffmpeg", files: 3, want: `h264 128x64 frames=24 .* aac`, graph: withCombine(loadVideoGraph("VHS_LoadVideoFFmpeg", "clip.mp4", nil), "vhs-ffmpeg", ownAudio)},
		{name: "vhs-audio", files: 3, want: `frames=4 .* aac`, graph: withCombine(
			withNode(fourFramesGraph(), "audio", "VHS_LoadAudioUpload", nodeInputs{"audio": "tone.wav"}), "vhs-audio", otherAudio)},
		{name: "vhs-pingpong", files: 2, want: `h264 128x64 frames=14 `, graph: withCombine(
			loadVideoGraph("VHS_LoadVideo", "clip.mp4", nodeInputs{"select_every_nth": 3}), "shots/vhs-pingpong", nodeInputs{"pingpong": true})},

		format("vhs-gif", "image/gif", 2, `gif 128x64 frames=4 `),
		format("vhs-webp", "image/webp", 2, `webp 128x64 frames=4 `),
		format("vhs-h265", "video/h265-mp4", 2, `hevc 128x64 frames=4 `),
		format("vhs-webm", "video/webm", 2, `vp9 128x64 frames=4 `),
		format("vhs-prores", "video/ProRes", 2, `prores 128x64 frames=4 `),
		format("vhs-ffv1", "video/ffv1-mkv", 2, `ffv1 128x64 frames=4 `),
		{name: "vhs-temp", want: `temp h264 128x64 frames=4 `, graph: withCombine(fourFramesGraph(), "vhs-temp", nodeInputs{"save_output": false})},
		{name: "vhs-prune", files: 1, want: `-audio.mp4: h264`, graph: withNode(withCombine(fourFramesGraph(), "vhs-prune", ownAudio),
			"prune", "VHS_PruneOutputs", nodeInputs{"filenames": e2e.Link("save", 0), "options": "Intermediate and Utility"})},
		{name: "vhs-constant-prefix", files: 2, want: `constant_00001.mp4: h264`, graph: withCombine(withString(fourFramesGraph(), "constant"), e2e.Link("string", 0), nil)},

		format("vhs-png8", "video/8bit-png", 5, `\.004\.png: png 128x64 frames=1 rgb24`),
		format("vhs-png16", "video/16bit-png", 5, `\.004\.png: png 128x64 frames=1 rgba?(48|64)`),

		{name: "vhs-folder", want: `images\[3\]: temp png`, graph: withPreview(imageGraph("VHS_LoadImages", nodeInputs{"directory": "seq"}))},
		{name: "vhs-meta-batch", files: 2, want: `h264 128x64 frames=24 `, graph: metaBatchGraph("vhs-meta-batch")},
		{name: "vhs-computed-prefix", files: 2, want: `scene_7_00001.mp4: h264`, graph: withCombine(
			withNode(fourFramesGraph(), "name", "StringConcatenate", nodeInputs{"string_a": "scene", "string_b": "7", "delimiter": "_"}), e2e.Link("name", 0), nil)},
	}
}

func videoHelperPathJobs(uploadsAt string) []packJob {
	twoFrames := nodeInputs{"frame_load_cap": 2}
	return []packJob{
		{name: "vhs-path-video", want: `images\[1\]: temp png`, graph: withPreview(loadVideoGraph("VHS_LoadVideoPath", uploadsAt+"clip.mp4", twoFrames))},
		{name: "vhs-path-ffmpeg", want: `images\[1\]: temp png`, graph: withPreview(loadVideoGraph("VHS_LoadVideoFFmpegPath", "input/clip.mp4", twoFrames))},
		{name: "vhs-path-image", want: `images\[0\]: temp png`, graph: withPreview(
			imageGraph("VHS_LoadImagePath", nodeInputs{"image": uploadsAt + "seq/f0002.png", "custom_width": 0, "custom_height": 0}))},
		{name: "vhs-path-folder", want: `images\[3\]: temp png`, graph: withPreview(imageGraph("VHS_LoadImagesPath", nodeInputs{"directory": "input/seq"}))},
		{name: "vhs-path-audio", files: 1, want: `flac 44100Hz samples=44100 `, graph: e2e.Graph{
			"audio": graphNode("VHS_LoadAudio", nodeInputs{"audio_file": "input/tone.wav"}),
			"save":  graphNode("SaveAudio", nodeInputs{"audio": e2e.Link("audio", 0), "filename_prefix": "audio/vhs-path-audio"}),
		}},
	}
}

func loadVideoFolderGraph(folder any) e2e.Graph {
	return imageGraph("LoadVideosFromFolder", nodeInputs{
		"video": folder, "force_rate": 0, "custom_width": 0, "custom_height": 0, "frame_load_cap": 2, "skip_first_frames": 0,
		"select_every_nth": 1, "output_type": "batch", "grid_max_columns": 4, "add_label": false,
	})
}

// withResize makes node "image" a resized copy of another node.
func withResize(source e2e.Node) e2e.Graph {
	return withNode(e2e.Graph{"source": source}, "image", "ImageResizeKJv2", nodeInputs{
		"image": e2e.Link("source", 0), "width": 48, "height": 48, "upscale_method": "lanczos", "keep_proportion": "pad",
		"pad_color": "0, 0, 0", "crop_position": "center", "divisible_by": 2,
	})
}

func kjNodesJobs(uploadsAt string) []packJob {
	plate := graphNode("LoadImage", nodeInputs{"image": "plate.png"})
	return []packJob{
		{name: "kj-resize", files: 1, want: `png 48x48`, graph: withSaver(withResize(plate), "SaveImage", "kj-resize", nil)},
		{name: "kj-animation", want: `temp webp 128x64 frames=4 `, graph: withNode(fourFramesGraph(), "show", "PreviewAnimation", nodeInputs{"images": e2e.Link("image", 0), "fps": 8})},
		{name: "kj-preview-override", files: 1, want: `png 64x64`, event: "kj_preview_override", graph: sampleWith("kj-preview-override", "ModelPreviewOverrideKJ", nodeInputs{
			"model": e2e.Link("checkpoint", 0), "max_resolution": 64, "jpeg_quality": 80, "suppress_default_preview": true, "preview_frames": 1, "preview_fps": 12,
		})},
		{name: "kj-alpha", files: 1, want: `png 128x64 frames=1 rgba`, graph: withSaver(
			e2e.Graph{"image": plate, "mask": graphNode("ImageToMask", nodeInputs{"image": e2e.Link("image", 0), "channel": "red"})},
			"SaveImageWithAlpha", "kj-alpha", nodeInputs{"mask": e2e.Link("mask", 0)})},

		{name: "kj-image-folder", want: `images\[3\]: temp png 32x32`, graph: withPreview(imageGraph("LoadImagesFromFolderKJ", nodeInputs{
			"folder": uploadsAt + "seq", "width": 32, "height": 32, "keep_aspect_ratio": "crop", "image_load_cap": 0, "start_index": 0,
		}))},
		{name: "kj-video-folder", want: `images\[3\]: temp png`, graph: withPreview(loadVideoFolderGraph("input/clips/"))},
		{name: "kj-save-image", files: 4, want: `kj-save-image_00004_.png: png`, graph: withSaver(fourFramesGraph(), "SaveImageKJ", "kj-save-image", nodeInputs{"output_folder": "output"})},
		{name: "kj-save-string", files: 1, want: `text 'hello'`, graph: e2e.Graph{
			"save": graphNode("SaveStringKJ", nodeInputs{"string": "hello", "filename_prefix": "kj-save-string", "output_folder": "output"}),
		}},
		{name: "kj-fast-preview", want: `preview: png 128x64`, event: "binary", graph: e2e.Graph{
			"image": plate, "show": graphNode("FastPreview", nodeInputs{"image": e2e.Link("image", 0), "format": "PNG", "max_size": 128}),
		}},
	}
}

// sampleWith saves an image that is sampled with the model from a pack's node.
func sampleWith(prefix, class string, inputs nodeInputs) e2e.Graph {
	return withSaver(withNode(samplingGraph("a street", 1), "model", class, inputs), "SaveImage", prefix, nil)
}

func withModelAndClip(inputs nodeInputs) nodeInputs {
	return mergeInputs(nodeInputs{"model": e2e.Link("checkpoint", 0), "clip": e2e.Link("checkpoint", 1)}, inputs)
}

func powerLoRAGraph(prefix, lora string) e2e.Graph {
	return sampleWith(prefix, "Power Lora Loader (rgthree)", withModelAndClip(nodeInputs{"lora_1": nodeInputs{"on": true, "lora": lora, "strength": 1}}))
}

func rgthreeJobs() []packJob {
	seeded := withNode(samplingGraph("a street", 0), "seed", "Seed (rgthree)", nodeInputs{"seed": 1234})
	seeded["sampler"].Inputs["seed"] = e2e.Link("seed", 0)
	return []packJob{
		{name: "rgthree-power-lora", files: 1, want: `png 64x64`, graph: powerLoRAGraph("rgthree-power-lora", "actor.safetensors")},
		{name: "rgthree-lora-stack", files: 1, want: `png 64x64`, graph: sampleWith("rgthree-lora-stack", "Lora Loader Stack (rgthree)", withModelAndClip(nodeInputs{
			"lora_01": "darken.safetensors", "strength_01": 0.5, "lora_02": "actor.safetensors", "strength_02": 0.5,
			"lora_03": "None", "strength_03": 1, "lora_04": "None", "strength_04": 1,
		}))},
		{name: "rgthree-comparer", want: `b_images\[0\]: temp png`, graph: e2e.Graph{
			"image":    graphNode("LoadImage", nodeInputs{"image": "plate.png"}),
			"inverted": graphNode("ImageInvert", nodeInputs{"image": e2e.Link("image", 0)}),
			"show":     graphNode("Image Comparer (rgthree)", nodeInputs{"image_a": e2e.Link("image", 0), "image_b": e2e.Link("inverted", 0)}),
		}},
		{name: "rgthree-seed", files: 1, want: `png 64x64`, graph: withSaver(seeded, "SaveImage", "rgthree-seed", nil)},
		{name: "rgthree-puter-typed-id", want: `text\[0\]: 72\n`, withWorkflow: true, graph: powerPuterGraph("node(5).inputs.width")},
		{name: "rgthree-puter-own-link", want: `text\[0\]: 32\n`, withWorkflow: true, graph: powerPuterGraph("input_node('a').inputs.height")},
	}
}

// powerPuterGraph shows the result of some code that can look up node 5, an image of 72x32.
func powerPuterGraph(code string) e2e.Graph {
	return e2e.Graph{
		"5": graphNode("EmptyImage", nodeInputs{"width": 72, "height": 32, "batch_size": 1, "color": 0}),
		"6": graphNode("Power Puter (rgthree)", nodeInputs{"code": code, "outputs": nodeInputs{"outputs": []string{"STRING"}}, "a": e2e.Link("5", 0)}),
		"7": graphNode("Display Any (rgthree)", nodeInputs{"source": e2e.Link("6", 0)}),
	}
}

func withShowText(graph e2e.Graph) e2e.Graph {
	return withNode(graph, "show", "ShowText|pysssss", nodeInputs{"text": e2e.Link("string", 0)})
}

// appendTextGraph uses Save Text's defaults, which append to a file in the input folder.
func appendTextGraph(file, text string) e2e.Graph {
	return withShowText(e2e.Graph{
		"string": graphNode("SaveText|pysssss", nodeInputs{"root_dir": "input", "file": file, "append": "append", "insert": true, "text": text}),
	})
}

func customScriptsJobs() []packJob {
	return []packJob{
		{name: "scripts-lora", files: 1, want: `png 64x64`, graph: sampleWith("scripts-lora", "LoraLoader|pysssss",
			withModelAndClip(nodeInputs{"lora_name": "actor.safetensors", "strength_model": 0.7, "strength_clip": 1}))},
		{name: "scripts-show-text", want: `text\[0\]: Scene 7`, graph: withShowText(withString(e2e.Graph{}, "Scene 7"))},
		{name: "scripts-load-text", want: `text\[0\]: A wide shot`, graph: withShowText(e2e.Graph{
			"string": graphNode("LoadText|pysssss", nodeInputs{"root_dir": "input", "file": "notes.txt"}),
		})},
		{
			name: "scripts-save-text", files: 1, want: `input/log.txt: text 'Take 1\\nTake 2'`, graph: appendTextGraph("log.txt", "Take 2"),
			backups: map[string]string{"input/log (original).txt": "text 'Take 1'"},
		},
	}
}

func modelPackJobs() []packJob {
	return []packJob{
		{name: "gguf", files: 1, want: `png 64x64`, graph: sampleWith("gguf", "UnetLoaderGGUF", nodeInputs{"unet_name": "tiny.gguf"})},
		{name: "rife", want: `images\[2\]: temp png`, graph: withPreview(withNode(
			e2e.Graph{"video": loadVideoGraph("VHS_LoadVideo", "clip.mp4", nodeInputs{"frame_load_cap": 2})["image"]},
			"image", "RIFE VFI", nodeInputs{
				"frames": e2e.Link("video", 0), "ckpt_name": "rife49.pth", "clear_cache_after_n_frames": 10, "multiplier": 2, "fast_mode": true,
				"ensemble": true, "scale_factor": 1.0, "dtype": "float32", "torch_compile": false, "batch_size": 1,
			}))},
	}
}

func loadEXRFramesGraph(pattern string) e2e.Graph {
	return withPreview(imageGraph("LoadEXRFrames", nodeInputs{"filepath": pattern, "tonemap": "sRGB", "start_frame": 1, "end_frame": 3}))
}

func withSaveEXRFrames(graph e2e.Graph, pattern string) e2e.Graph {
	return withNode(graph, "save", "SaveEXRFrames", nodeInputs{
		"images": e2e.Link("image", 0), "filepath": pattern, "tonemap": "sRGB", "start_frame": 1, "overwrite": true, "save_workflow": "none",
	})
}

func hqImageJobs(uploadsAt string) []packJob {
	loadEXR := func(path string) e2e.Graph {
		return withPreview(imageGraph("LoadEXR", nodeInputs{"filepath": path, "tonemap": "sRGB", "image_load_cap": 0, "skip_first_images": 0, "select_every_nth": 1}))
	}
	return []packJob{
		{name: "hq-save-exr", files: 4, want: `exr 128x64 frames=1 gbrpf32`, graph: withSaver(fourFramesGraph(), "SaveEXR", "hq-save-exr",
			nodeInputs{"tonemap": "sRGB", "version": 1, "start_frame": 1001, "frame_pad": 4, "save_workflow": "ui"})},
		{name: "hq-save-tiff", files: 4, want: `tiff 128x64 frames=1 rgb48`, graph: withSaver(fourFramesGraph(), "SaveTiff", "hq-save-tiff", nil)},
		{name: "hq-load-exr", want: `images\[0\]: temp png`, graph: loadEXR("input/exr/f0002.exr")},
		{name: "hq-load-exr-folder", want: `images\[2\]: temp png`, graph: loadEXR(uploadsAt + "exr")},
		{name: "hq-load-exr-frames", want: `images\[2\]: temp png`, graph: loadEXRFramesGraph(uploadsAt + "exr/f%04d.exr")},
	}
}

// followUpPackJobs run after packJobs, and depend on what those have left behind.
func followUpPackJobs() []packJob {
	return []packJob{
		{name: "second-meta-batch", files: 2, want: `h264 128x64 frames=24 `, graph: metaBatchGraph("second-meta-batch")},
		{name: "append-again", files: 1, want: `Take 2\\nTake 3'`, graph: appendTextGraph("log.txt", "Take 3")},
		{name: "same-prefix", files: 2, want: `vhs-h265_00002.mp4: hevc 128x64 frames=2 `, graph: withCombine(
			loadVideoGraph("VHS_LoadVideo", "clip.mp4", nodeInputs{"frame_load_cap": 2, "skip_first_frames": 5}), "vhs-h265", nodeInputs{"format": "video/h265-mp4"})},
		{name: "save-to-absolute-path", files: 4, want: `output/plates/f0004.exr: exr`, graph: withSaveEXRFrames(fourFramesGraph(), "/proc/self/cwd/output/plates/f%04d.exr")},
		{name: "load-from-absolute-path", want: `images\[2\]: temp png`, graph: loadEXRFramesGraph("/proc/self/cwd/output/plates/f%04d.exr")},
	}
}
