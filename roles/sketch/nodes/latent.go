package nodes

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/sketch/disk"
)

const minSceneSide, maxSceneSide, maxSceneFrames = 16, 4096, 1000

// scene is sketch's LATENT: a description of a video that can be drawn at either size.
type scene struct {
	sceneHeader
	start *Images // the first frame, at the scene's size; nil for a landscape
	hue   float64 // added to that of each disc
}

// sceneHeader begins a latent file. The pixels of the start frame follow it.
type sceneHeader struct {
	Key                   [32]byte // seeds the framing and motion
	Width, Height, Frames int64    // of the full render
	Half, HasStart        bool
}

// size keeps a half-size scene's sides even, as H.264 requires.
func (s scene) size() (width, height int) {
	if s.Half {
		return int(s.Width / 4 * 2), int(s.Height / 4 * 2)
	}
	return int(s.Width), int(s.Height)
}

func samplesInput() input { return input{name: "samples", section: workflow.Required, typ: "LATENT"} }

func (c *Call) samples() scene {
	s, _ := c.Args["samples"].(scene) // Validation has compared the types.
	return s
}

// latentClasses have the names, inputs and outputs of ComfyUI's own, but another file format.
func latentClasses() []Class {
	prefix := input{name: "filename_prefix", section: workflow.Required, typ: "STRING", config: `{"default":"latents/ComfyUI"}`}
	return []Class{
		{
			Name: "SaveLatent", display: "Save Latent", category: "model/latent", output: true, outputs: []string{"LATENT"}, Run: saveLatent,
			inputs: append([]input{samplesInput(), prefix}, hiddenPrompt()...),
		},
		{
			Name: "LoadLatent", display: "Load Latent", category: "model/latent", outputs: []string{"LATENT"}, Run: loadLatent, Volatile: fileDigest("latent"),
			inputs: []input{combo("latent", []string{}...)},
		},
	}
}

func saveLatent(c *Call) (Result, error) {
	s := c.samples()
	to, err := c.saveTarget("output", c.text("filename_prefix"), &Images{})
	if err != nil {
		return Result{}, err
	}
	var content bytes.Buffer
	if err = binary.Write(&content, binary.LittleEndian, s.sceneHeader); err == nil && s.HasStart {
		err = binary.Write(&content, binary.LittleEndian, s.start.pix)
	}
	name := fmt.Sprintf("%s_%05d_.latent", to.base, to.number)
	if err != nil || disk.WriteFrom(filepath.Join(to.dir, name), &content) != nil {
		return Result{}, Raise("OSError", "the latent cannot be saved")
	}
	ui := map[string]any{"latents": []comfy.FileItem{{Filename: name, Subfolder: to.subfolder, Type: "output"}}}
	return Result{Outputs: []any{s}, UI: rawjson.Encode(ui)}, nil
}

func loadLatent(c *Call) (Result, error) {
	path, err := c.Studio.Folders.Annotated(c.text("latent"))
	if err != nil {
		return Result{}, Raise("FileNotFoundError", "Invalid latent file")
	}
	file, err := os.Open(path) //nolint:gosec // Annotated keeps it inside sketch's folders.
	if err != nil {
		return Result{}, Raise("FileNotFoundError", "the latent cannot be read")
	}
	defer func() { _ = file.Close() }() // It is only read.
	corrupt := Raise("ValueError", "the latent is corrupt, or was not saved by Sketch")
	var s scene
	if binary.Read(file, binary.LittleEndian, &s.sceneHeader) != nil ||
		min(s.Width, s.Height) < minSceneSide || max(s.Width, s.Height) > maxSceneSide || s.Frames < 1 || s.Frames > maxSceneFrames {
		return Result{}, corrupt
	}
	if s.HasStart {
		width, height := s.size()
		if s.start, err = newImages(1, height, width, c.Studio.MaxPixels); err != nil {
			return Result{}, err
		}
		if binary.Read(file, binary.LittleEndian, s.start.pix) != nil {
			return Result{}, corrupt
		}
	}
	return Result{Outputs: []any{s}}, nil
}
