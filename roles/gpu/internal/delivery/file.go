package delivery

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gpu/internal/fingerprint"
)

// File is a file that a job wrote.
type File struct {
	Path  string      // in the workspace
	Place files.Place // as the job named it
	Size  int64
	Ref   cluster.Ref // set by Config.Store
	Item  string
	Role  files.Role

	node      string // that wrote it; "" if unknown
	reported  bool   // a node's output lists it by name
	patterned bool   // a node's output lists it by a frame pattern
	owner     *File  // of a companion
	sum       fingerprint.Sum
	series    *series
	final     files.Place // where the user finds it; zero until it is delivered
}

// Output describes the file for commands that name files one by one.
func (f *File) Output() files.NewOutput {
	return files.NewOutput{Item: f.Item, Area: f.Place.Area, Sub: f.Place.Subfolder, Name: f.Place.Name, Ref: f.Ref, Size: f.Size}
}

// placeOf makes a storable name of whatever a job chose, with room for a suffix or a run folder.
func placeOf(item comfy.FileItem) files.Place {
	const maxFolder = 900
	dir, name := path.Split(path.Join("/", item.Subfolder, item.Filename))
	var parts []string
	for part := range strings.FieldsFuncSeq(cluster.Clip(dir, maxFolder), func(r rune) bool { return r == '/' }) {
		parts = append(parts, storable(part))
	}
	return files.Place{Area: files.Area(item.Type), Subfolder: strings.Join(parts, "/"), Name: storable(name)}
}

func storable(name string) string {
	const maxName = 240
	if len(name) > maxName { // keep the number and the extension
		name = cluster.Shorten(name, maxName/2) + strings.ToValidUTF8(name[len(name)-maxName/2:], "")
	}
	if name == "." || name == ".." {
		return "_"
	}
	return strings.Map(func(r rune) rune {
		if r == '\\' || unicode.IsControl(r) || cluster.IsDirectionOverride(r) {
			return '_'
		}
		return r
	}, strings.ToValidUTF8(name, "_"))
}

func (f *File) hasExtension(extensions ...string) bool {
	return slices.Contains(extensions, strings.ToLower(path.Ext(f.Place.Name)))
}

func (f *File) isVideo() bool {
	return f.hasExtension(".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".mxf", ".gif")
}

// isTruncatedVideo reports whether it is a video in a container that can be checked, and fails the check.
func (f *File) isTruncatedVideo() bool {
	return f.hasExtension(".mp4", ".m4v", ".mov", ".webm", ".mkv") && !f.sum.Complete
}

func (f *File) isAudio() bool {
	return f.hasExtension(".wav", ".mp3", ".flac", ".ogg", ".opus", ".m4a", ".aac", ".aif", ".aiff")
}

func (f *File) isImage() bool {
	return f.hasExtension(".png", ".jpg", ".jpeg", ".webp", ".avif", ".exr", ".hdr", ".tif", ".tiff", ".dpx", ".bmp", ".tga")
}

func (f *File) isText() bool {
	return f.hasExtension(".txt", ".caption", ".json", ".jsonl", ".yaml", ".yml", ".md", ".csv", ".tsv", ".xml", ".log", ".ini", ".toml", ".srt", ".vtt")
}

// isFrame reports whether it is an image whose name ends in a number.
func (f *File) isFrame() bool {
	return f.isImage() && endsInDigit(strings.TrimSuffix(stem(f.Place.Name), "_"))
}

func stem(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

func endsInDigit(text string) bool { return strings.TrimRight(text, "0123456789") != text }

// family identifies the files in a folder whose names differ only in their last number.
func (f *File) family() files.Place {
	r := files.RangeOf(f.Place.Name)
	return files.Place{Area: f.Place.Area, Subfolder: f.Place.Subfolder, Name: r.Before + "/" + r.After}
}

// unit identifies the files that share one value of ComfyUI's counter.
type unit struct {
	area        files.Area
	sub, prefix string
	number      int64
}

func unitOf(p files.Place) (unit, bool) {
	c, ok := files.ParseCounter(p.Name)
	return unit{p.Area, p.Subfolder, c.Prefix, c.Number()}, ok
}

// compareFiles orders files by folder, and frames by number.
func compareFiles(a, b *File) int {
	x, y := files.RangeOf(a.Place.Name), files.RangeOf(b.Place.Name)
	return cmp.Or(
		cmp.Compare(a.Place.Area, b.Place.Area), cmp.Compare(a.Place.Subfolder, b.Place.Subfolder),
		cmp.Compare(x.Before, y.Before), cmp.Compare(x.First, y.First), cmp.Compare(a.Path, b.Path),
	)
}
