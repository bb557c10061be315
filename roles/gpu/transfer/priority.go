package transfer

import (
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
)

// priority is how urgently a result needs a poster; lower values come first.
type priority int

const (
	videoResult priority = iota
	firstImage           // an image on its own, or the first of a numbered series: it represents a sequence
	laterImage
)

// series identifies the numbered files that one node saved under one name.
type series struct{ node, folder, before, after string }

func seriesOf(o files.NewOutput) series {
	const digits = "0123456789"
	node, _, _ := strings.Cut(o.Item, "/")
	end := strings.LastIndexAny(strings.TrimSuffix(o.Name, path.Ext(o.Name)), digits) + 1
	return series{node: node, folder: o.Sub, before: strings.TrimRight(o.Name[:end], digits), after: o.Name[end:]}
}

// ranking assigns priorities to a job's results in the order in which they were saved.
type ranking map[series]int // how many files each series has so far

func (r ranking) add(o files.NewOutput) priority {
	if hasExtension(o.Name, ".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".mxf") {
		return videoResult
	}
	s := seriesOf(o)
	r[s]++
	if r[s] == 1 {
		return firstImage
	}
	return laterImage
}

// isLongSequence reports whether a result is a frame of a long EXR or DPX sequence. Pages show
// only the first frame of those, and converting the others would delay the job's end.
func (r ranking) isLongSequence(o files.NewOutput) bool {
	const maxBatch = 16
	return r[seriesOf(o)] > maxBatch && hasExtension(o.Name, ".exr", ".dpx")
}

func hasExtension(name string, extensions ...string) bool {
	return slices.Contains(extensions, strings.ToLower(path.Ext(name)))
}
