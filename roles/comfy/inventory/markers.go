package inventory

import (
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// markerPrefix begins the name of every marker. It contains the private folder's name, so every
// release removes markers from the lists.
const markerPrefix = private.Folder + "-marker-"

// anyExtension is the extension of a marker that only an unfiltered list offers.
const anyExtension = "any-extension"

const markerExtensions = anyExtension + ` png jpg jpeg webp gif bmp tif tiff exr hdr dpx tga avif heic psd svg
	mp4 mov mkv webm avi m4v mxf mts m2ts ts mpg mpeg wav mp3 flac ogg opus m4a aac aif aiff
	txt json csv srt vtt md yaml yml xml pdf cube ttf otf zip
	glb gltf obj fbx stl ply bvh latent safetensors npy npz pt pkl`

// LUTMarker is one more marker, in the workspace's folder of LUTs. Its name makes a list of LUTs offer the
// user's uploaded .cube files.
const LUTMarker = "models/" + workflow.LUTFolder + "/" + markerPrefix + "input.cube"

// markerFolder is the subfolder that shows which lists offer folders of an area.
func markerFolder(area string) string {
	if area == "input" {
		return private.Folder // workflow.Class.Takes looks for this name
	}
	return markerPrefix + "folder"
}

// Markers lists the empty files, and the folders (ending in a slash), that a workspace holds while
// ComfyUI is asked for its nodes. A list that offers a marker chooses from the user's files.
// Each folder is listed before its files.
func Markers() []string {
	var out []string
	for _, area := range []string{"input", "output"} {
		for _, folder := range []string{area + "/", area + "/" + markerFolder(area) + "/"} {
			if folder != area+"/" {
				out = append(out, folder)
			}
			for ext := range strings.FieldsSeq(markerExtensions) {
				out = append(out, folder+markerPrefix+area+"."+ext)
			}
		}
	}
	for _, folder := range workflow.OutputModelFolders() {
		out = append(out, "output/"+folder+"/", "output/"+folder+"/"+markerPrefix+folder+".safetensors")
	}
	return out
}

// FileLists says which of a user's files each list offers, by "Class.input".
type FileLists map[string][]FileSource

// Of returns the sources of one input's list.
func (l FileLists) Of(class, input string) []FileSource { return ForInput(l, class, input) }

// ForInput looks up an input, as a prompt names it, in a map whose keys are "Class.input".
func ForInput[V any](lists map[string]V, class, input string) V {
	if v, ok := lists[class+"."+input]; ok {
		return v
	}
	return lists[class+"."+workflow.InputKey(input)]
}

// FileSource is a folder that a list is filled from.
type FileSource struct {
	Area        string   `json:"area"`                   // "input" or "output"
	ModelFolder string   `json:"model_folder,omitempty"` // the list offers the models saved in this folder of output
	Folders     bool     `json:"folders,omitempty"`      // it offers subfolders
	Extensions  []string `json:"extensions,omitempty"`   // it offers files with these
	Recursive   bool     `json:"recursive,omitempty"`    // also those in subfolders
	Prefixed    bool     `json:"prefixed,omitempty"`     // as "input/a.png"
	Annotated   bool     `json:"annotated,omitempty"`    // as "a.png [input]"
}

// Option returns how the list names the file at a path in its area, and false if it omits the file.
func (s FileSource) Option(file string) (string, bool) {
	if s.ModelFolder != "" {
		name, ok := strings.CutPrefix(file, s.ModelFolder+"/")
		return name, ok && path.Ext(name) == ".safetensors"
	}
	ext := strings.ToLower(strings.TrimPrefix(path.Ext(file), "."))
	accepted := slices.Contains(s.Extensions, anyExtension) || slices.Contains(s.Extensions, ext)
	if !accepted || !s.Recursive && strings.Contains(file, "/") {
		return "", false
	}
	if s.Prefixed {
		file = s.Area + "/" + file
	}
	if s.Annotated {
		file += " [" + s.Area + "]"
	}
	return file, true
}

// oversized reports whether a list has more sources or extensions than markers could produce.
func oversized(sources []FileSource) bool {
	const maxSources, maxExtensions = 16, 200
	return len(sources) > maxSources || slices.ContainsFunc(sources, func(s FileSource) bool { return len(s.Extensions) > maxExtensions })
}

// fileListsOf reads the markers in a ComfyUI's lists. It returns nil if there are none.
func fileListsOf(info *workflow.ObjectInfo) FileLists {
	lists, marked := FileLists{}, false
	for _, name := range info.Names() {
		class, _ := info.Class(name)
		if !strings.Contains(string(class.Raw), private.Folder) {
			continue
		}
		marked = marked || strings.Contains(string(class.Raw), markerPrefix)
		for _, in := range class.AllInputs() {
			if sources := sourcesOf(in.OptionNames()); len(sources) > 0 {
				lists[name+"."+in.Key] = sources
			}
		}
	}
	if !marked { // an attached ComfyUI has the private folder too
		return nil
	}
	return lists
}

func sourcesOf(options []string) (out []FileSource) {
	for _, option := range options {
		found, ok := parseMarker(option)
		if !ok {
			continue
		}
		i := slices.IndexFunc(out, func(s FileSource) bool { return s.Area == found.Area && s.ModelFolder == found.ModelFolder })
		if i < 0 {
			i, out = len(out), append(out, FileSource{Area: found.Area, ModelFolder: found.ModelFolder})
		}
		s := &out[i]
		s.Folders, s.Recursive = s.Folders || found.Folders, s.Recursive || found.Recursive
		s.Prefixed, s.Annotated = s.Prefixed || found.Prefixed, s.Annotated || found.Annotated
		s.Extensions = append(s.Extensions, found.Extensions...)
	}
	for i := range out {
		slices.Sort(out[i].Extensions) // directory order varies, and equal lists must encode equally
		out[i].Extensions = slices.Compact(out[i].Extensions)
	}
	slices.SortFunc(out, func(a, b FileSource) int { return strings.Compare(a.Area+a.ModelFolder, b.Area+b.ModelFolder) })
	return out
}

// parseMarker returns what one option reveals about its list.
func parseMarker(option string) (FileSource, bool) {
	name, annotation := workflow.SplitAnnotation(strings.ReplaceAll(option, `\`, "/"))
	dir, base := path.Split(name)
	rest, isMarker := strings.CutPrefix(base, markerPrefix)
	place, ext, _ := strings.Cut(rest, ".")
	switch {
	case name == markerFolder("input"):
		return FileSource{Area: "input", Folders: true}, true
	case name == markerFolder("output"):
		return FileSource{Area: "output", Folders: true}, true
	case !isMarker || ext == "":
		return FileSource{}, false
	case place != "input" && place != "output":
		return FileSource{Area: "output", ModelFolder: place}, dir == ""
	}
	s := FileSource{Area: place, Extensions: []string{ext}, Annotated: annotation != ""}
	dir, s.Prefixed = strings.CutPrefix(dir, place+"/")
	s.Recursive = dir == markerFolder(place)+"/"
	return s, dir == "" || s.Recursive
}
