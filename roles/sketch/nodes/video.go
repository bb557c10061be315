package nodes

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/sketch/disk"
	"github.com/ahelme/comfyume/roles/sketch/internal/video"
)

// videoValue is ComfyUI's VIDEO: either a file, or frames with optional audio.
type videoValue struct {
	path   string
	frames *Images
	fps    float64
	audio  *video.Silence
}

// videoClasses have the names, inputs and outputs of ComfyUI's own video nodes.
func videoClasses() []Class {
	choice := func(name, config string, options ...string) input {
		return input{name: name, section: workflow.Required, typ: workflow.TypeCombo, options: options, newer: true, config: config}
	}
	return []Class{
		{
			Name: "EmptyAudio", display: "Empty Audio", category: "audio", outputs: []string{"AUDIO"}, Run: emptyAudio,
			inputs: []input{
				{name: "duration", section: workflow.Required, typ: "FLOAT", config: `{"default":60.0,"min":0.0,"max":18446744073709551615,"step":0.01}`},
				whole("sample_rate", 44100, 1, 192000), whole("channels", 2, 1, 2),
			},
		},
		{
			Name: "CreateVideo", display: "Create Video", category: "video", outputs: []string{"VIDEO"}, Run: createVideo,
			description: "Create a video from images.",
			inputs: []input{
				image1("images"),
				{name: "fps", section: workflow.Required, typ: "FLOAT", config: `{"default":30.0,"min":1.0,"max":120.0,"step":1.0}`},
				{name: "audio", section: workflow.Optional, typ: "AUDIO"},
			},
		},
		{
			Name: "LoadVideo", display: "Load Video", category: "video", outputs: []string{"VIDEO"}, Run: loadVideo, Volatile: videoModTime,
			inputs: []input{choice("file", `{"video_upload":true}`, []string{}...)},
		},
		{
			Name: "SaveVideo", display: "Save Video", category: "video", output: true, outputs: []string{"VIDEO"}, Run: saveVideo,
			description: "Saves the video to the output folder.",
			inputs: append([]input{
				{name: "video", section: workflow.Required, typ: "VIDEO"},
				{name: "filename_prefix", section: workflow.Required, typ: "STRING", config: `{"default":"video/ComfyUI"}`},
				choice("format", `{"default":"auto"}`, "auto", "mp4"), choice("codec", `{"default":"auto"}`, "auto", "h264"),
			}, hiddenPrompt()...),
		},
	}
}

func emptyAudio(c *Call) (Result, error) {
	return Result{Outputs: []any{&video.Silence{Seconds: c.float("duration"), SampleRate: c.whole("sample_rate"), Channels: c.whole("channels")}}}, nil
}

func createVideo(c *Call) (Result, error) {
	audio, _ := c.Args["audio"].(*video.Silence)
	return Result{Outputs: []any{&videoValue{frames: c.image("images"), fps: c.float("fps"), audio: audio}}}, nil
}

func loadVideo(c *Call) (Result, error) {
	path, err := c.Studio.Folders.Annotated(c.text("file"))
	if err != nil {
		return Result{}, Raise("FileNotFoundError", "Invalid video file")
	}
	return Result{Outputs: []any{&videoValue{path: path}}}, nil
}

// videoModTime invalidates the cached result when the file changes, without reading a large file.
func videoModTime(f *disk.Folders, n *workflow.Node) string {
	name, _ := n.Text("file")
	path, err := f.Annotated(name)
	if err != nil {
		return ""
	}
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return info.ModTime().String()
}

func saveVideo(c *Call) (Result, error) {
	v, ok := c.Args["video"].(*videoValue)
	if !ok {
		return Result{}, Raise("TypeError", "the input is not a video")
	}
	content, err := v.open(c.textChunks())
	if err != nil {
		return Result{}, err
	}
	defer func() { _ = content.Close() }() // It is only read.
	size := v.frames
	if size == nil {
		size = &Images{} // sketch does not decode files, so %width% and %height% are 0
	}
	to, err := c.saveTarget("output", c.text("filename_prefix"), size)
	if err != nil {
		return Result{}, err
	}
	name := fmt.Sprintf("%s_%05d_.mp4", to.base, to.number)
	if err := disk.WriteFrom(filepath.Join(to.dir, name), content); err != nil {
		return Result{}, Raise("OSError", "the video cannot be saved: %v", err)
	}
	ui := rawjson.Object{
		{Key: "images", Value: rawjson.Encode([]comfy.FileItem{{Filename: name, Subfolder: to.subfolder, Type: "output"}})},
		{Key: "animated", Value: rawjson.Encode([]bool{true})},
	}
	return Result{Outputs: []any{v}, UI: ui.Bytes()}, nil
}

// open returns the video as an MP4 file. A loaded file is returned unchanged, without the metadata.
func (v *videoValue) open(metadata []textChunk) (io.ReadCloser, error) {
	if v.frames == nil {
		return openMP4(v.path)
	}
	clip := video.Clip{Width: v.frames.W, Height: v.frames.H, Frames: v.frames.N, Frame: v.frames.picture, FPS: v.fps, Audio: v.audio}
	for _, chunk := range metadata {
		clip.Tags = append(clip.Tags, video.Tag{Key: chunk.key, Value: chunk.text})
	}
	encoded, err := video.Encode(clip)
	if err != nil {
		return nil, Raise("ValueError", "%v", err)
	}
	return io.NopCloser(bytes.NewReader(encoded)), nil
}

func openMP4(path string) (io.ReadCloser, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, Raise("FileNotFoundError", "the video cannot be read")
	}
	var kind [4]byte
	if _, err := file.ReadAt(kind[:], 4); err != nil || string(kind[:]) != "ftyp" {
		defer func() { _ = file.Close() }() // It is only read.
		return nil, Raise("av.error.InvalidDataError", "Sketch can only load MP4 and QuickTime videos")
	}
	return file, nil
}
