package pictures

import (
	"cmp"
	"path"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
)

// maxSeparate is the largest number of images in a series that are listed one by one.
const maxSeparate = 16

// listed is a file in a list of results.
type listed struct {
	files.File
	images int // how many images it represents, if it is the first of a long series; otherwise 0
}

// series identifies the images of one job whose names differ only in their numbers.
type series struct {
	job, folder, pattern string
}

func seriesOf(f files.File) series {
	pattern := strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, f.Place.Name)
	return series{f.Prompt, f.Place.Subfolder, pattern}
}

// isImage includes the frames of formats that browsers cannot show, most of which have no poster.
func isImage(f files.File) bool {
	switch strings.ToLower(path.Ext(f.Place.Name)) {
	case ".exr", ".dpx", ".tif", ".tiff", ".hdr", ".tga":
		return true
	}
	return fileKind(f) == "image"
}

// collapseSeries replaces each long series with its first image, so that one image sequence does not push
// every other result off the list. The order is kept.
func collapseSeries(all []files.File) []listed {
	firsts := map[series]listed{}
	for _, f := range all {
		if !isImage(f) {
			continue
		}
		key := seriesOf(f)
		first := firsts[key]
		a, b := f.Place.Name, first.Place.Name
		if first.images == 0 || cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) < 0 {
			first.File = f
		}
		first.images++
		firsts[key] = first
	}
	var out []listed
	for _, f := range all {
		switch first := firsts[seriesOf(f)]; {
		case first.images <= maxSeparate:
			out = append(out, listed{File: f})
		case first.Place == f.Place:
			out = append(out, first)
		}
	}
	return out
}
