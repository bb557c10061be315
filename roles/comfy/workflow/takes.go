package workflow

import (
	"slices"
	"strings"
)

// Takes says what a node does with the value of an input, as far as files go.
type Takes int

// What there is. Only what a class reads can be known of all: some read a path
// from a plain text.
const (
	Text          Takes = iota // no file that is known of
	File                       // reads a file of input, or of the folder that the name tells
	Folder                     // reads all files of a folder of input
	Dataset                    // reads a folder that an earlier job has left at that ComfyUI
	AnyPath                    // a class of others' that seems to read a path
	Writes                     // begins the names of results
	WritesModel                // begins the name of a model, which later jobs can load
	WritesDataset              // names a folder that it leaves for later jobs
	WritesBeside               // begins names in a folder that another input names
)

// Reads reports whether the value is taken for a path.
func (t Takes) Reads() bool { return t == File || t == Folder || t == AnyPath }

// Literal reports whether the value has to stand in the graph: whose it is, or
// whose it becomes, must be known before.
func (t Takes) Literal() bool { return t != Text && t != AnyPath && t != Writes }

// Takes tells of one input. A nil class is one of which nothing but the name is
// known.
func (c *Class) Takes(class, input string) Takes {
	switch {
	case strings.HasPrefix(class, "Load") && strings.Contains(class, "FromFolder") && input == "folder":
		return Folder
	case class == "LoadTrainingDataset" && input == "folder_name":
		return Dataset
	case strings.HasPrefix(class, "Save") && input == "folder_name":
		return WritesDataset
	case input == "filename_prefix" && strings.HasPrefix(class, "Save") && strings.HasSuffix(class, "ToFolder"):
		return WritesBeside
	case class == "SaveLoRA" && input == "prefix", input == "filename_prefix" && c.savesModel():
		return WritesModel
	case input == "filename_prefix":
		return Writes
	case slices.Contains(unflagged, class+"."+input):
		return File
	case c == nil:
		return Text
	}
	in, ok := c.Input(input)
	switch {
	case !ok:
		return Text
	case in.Upload != "", in.Type == "WEBCAM":
		return File
	case in.listsFolders:
		return Folder
	case in.Type == "STRING" && strings.HasPrefix(c.PythonModule, "custom_nodes") && !c.OutputNode && IsPathName(input):
		return AnyPath
	}
	return Text
}

// savesModel reports whether a class that writes files requires a model to write. An optional one,
// such as the VAE of a video saver, is only a tool.
func (c *Class) savesModel() bool {
	return c.MaySaveModel() && slices.ContainsFunc(c.Inputs, func(in InputSpec) bool { return in.Section == Required && takesModel(in) })
}

// MaySaveModel reports whether an output node accepts a model, even optionally.
func (c *Class) MaySaveModel() bool {
	return c != nil && c.OutputNode && slices.ContainsFunc(c.Inputs, takesModel)
}

func takesModel(in InputSpec) bool {
	return slices.Contains([]string{"MODEL", "CLIP", "CLIP_VISION", "VAE", "LORA_MODEL"}, in.Type)
}

// unflagged are the core inputs that take a file and do not say so.
var unflagged = []string{
	"LoadLatent.latent", "LoadImageOutput.image", "Load3D.model_file", "Load3DAnimation.model_file", "OpenAIInputFiles.file", "GeminiInputFiles.file", "WebcamCapture.image",
}

// IsPathName reports whether an input's name suggests that it holds a path.
func IsPathName(input string) bool {
	words := strings.FieldsFunc(strings.ToLower(input), func(r rune) bool { return r == '_' || r == ' ' || r == '-' || r == '.' })
	return slices.ContainsFunc(words, func(w string) bool {
		return slices.Contains([]string{"path", "paths", "dir", "directory", "folder", "file", "files", "filename", "filepath"}, w)
	})
}
