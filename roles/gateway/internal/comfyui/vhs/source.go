package vhs

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/staging"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// source holds the requested media: one file, or the images of a folder or frame pattern in order.
type source struct {
	files []files.File // never empty
}

func (s source) isImages() bool { return ffmpeg.IsImage(extension(s.files[0])) }

func extension(f files.File) string { return strings.ToLower(path.Ext(f.Place.Name)) }

func isBrowserAudio(f files.File) bool {
	contentType, _ := web.MediaType(f.Place.Name)
	return strings.HasPrefix(contentType, "audio/")
}

// location is a path in one of a user's areas. The area itself has the path "".
type location struct {
	area files.Area
	path string
}

// locateInWorkspace resolves a path typed into a node as a job would. The working directory itself
// counts as input, whose entries are linked there.
func locateInWorkspace(typed string) (location, bool) {
	paths := staging.Paths(cmp.Or(unquote(typed), "."))
	if len(paths) == 0 {
		return location{}, false
	}
	area, rest, _ := strings.Cut(paths[0], "/")
	return location{files.Area(area), rest}, true
}

func unquote(typed string) string { return strings.Trim(strings.TrimSpace(typed), `"`) }

// locate reads the filename, type and subfolder parameters.
func locate(query *fasthttp.Args) (location, bool) {
	name, annotated := workflow.SplitAnnotation(string(query.Peek("filename")))
	kind := cmp.Or(string(query.Peek("type")), string(files.Output))
	if strings.TrimSpace(name) == "" {
		return location{}, false
	}
	if kind == "path" && annotated == "" {
		return locateInWorkspace(name)
	}
	area := files.Area(cmp.Or(annotated, kind))
	clean, err := files.CleanPath(path.Join(string(query.Peek("subfolder")), name))
	return location{area, clean}, err == nil && area.Valid()
}

// find returns the caller's files that a request names.
func (h *Handler) find(c *web.Call) (source, bool) {
	at, ok := locate(c.QueryArgs())
	if !ok {
		return source{}, false
	}
	if string(c.QueryArgs().Peek("format")) == "folder" {
		images := slices.DeleteFunc(h.filesIn(c.User, at), func(f files.File) bool { return !ffmpeg.IsImage(extension(f)) })
		slices.SortFunc(images, func(a, b files.File) int { return cmp.Compare(a.Place.Name, b.Place.Name) })
		return source{files: images}, len(images) > 0
	}
	place := files.PlaceOf(at.area, at.path)
	var file files.File
	h.cfg.Tables.Files(func(t *files.Table) { file, ok = t.File(c.User, place) })
	if ok {
		return source{files: []files.File{file}}, true
	}
	if !framePattern.MatchString(place.Name) {
		return source{}, false
	}
	frames := matchFrames(place.Name, h.filesIn(c.User, location{at.area, place.Subfolder}))
	return source{files: frames}, len(frames) > 0
}

// filesIn lists a user's files directly inside a folder.
func (h *Handler) filesIn(user cluster.User, folder location) (out []files.File) {
	h.cfg.Tables.Files(func(t *files.Table) { out = t.Files(user, folder.area) })
	return slices.DeleteFunc(out, func(f files.File) bool { return f.Place.Subfolder != folder.path })
}

// framePattern splits a name such as "shot.%03d.png" around its frame number.
var framePattern = regexp.MustCompile(`^(.*)%0?(\d?)d(.*)$`)

// matchFrames returns the files whose names a frame pattern produces, ordered by frame number.
func matchFrames(pattern string, candidates []files.File) (frames []files.File) {
	parts := framePattern.FindStringSubmatch(pattern)
	prefix, width, suffix := parts[1], parts[2], parts[3]
	for _, f := range candidates {
		number, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(f.Place.Name, prefix), suffix), 10, 32)
		if err == nil && f.Place.Name == prefix+fmt.Sprintf("%0"+width+"d", number)+suffix {
			frames = append(frames, f)
		}
	}
	// The names differ only in their numbers, so a longer name has a higher number.
	slices.SortFunc(frames, func(a, b files.File) int {
		return cmp.Or(cmp.Compare(len(a.Place.Name), len(b.Place.Name)), cmp.Compare(a.Place.Name, b.Place.Name))
	})
	return frames
}
