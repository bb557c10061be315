package carry

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// The folders. What is below comfyui has the places of an installation.
const (
	takesDir     = "Takes/"
	comfyui      = "ComfyUI/"
	workflowsDir = comfyui + "user/default/workflows/"
	notSaved     = "Not saved"
)

// location is where a take is in the ZIP.
type location struct {
	Path       string   // of its file, or of the first frame of a sequence
	Clip       string   // the name under which an editor finds it
	frames     []string // paths of all frames of a sequence
	companions []string // paths of the take's companions
	workflow   string   // proposed path of its workflow, below workflowsDir
}

// layOut gives each take its paths, by take ID. It is given all of a user's takes and lets the
// older one keep a contested name, so that a take has the same path in every export.
//
//	Takes/SHOT/003 rain_00007_.mp4
//	Takes/SHOT/004 plate/sh010/beauty/plate_00001.exr
func layOut(all []takes.Take) map[string]location {
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b takes.Take) int {
		return cmp.Or(cmp.Compare(a.File.Created, b.File.Created), cmp.Compare(a.Number, b.Number), cmp.Compare(a.ID, b.ID))
	})
	// Editors relink by file name alone, so clip names are unique across folders.
	clips, folders := uniqueNames{}, uniqueNames{}
	var paths []string
	for i := range all {
		t := &all[i]
		if t.Frames() != nil {
			paths = append(paths, framePaths(t, clips, folders)...)
			continue
		}
		name := parcel.Name(numberPrefix(t) + t.File.Place.Name)
		if ext := path.Ext(name); t.Kind == "film" || strings.EqualFold(ext, ".webp") || strings.EqualFold(ext, ".gif") {
			stem := strings.TrimSuffix(name, ext)
			name = stem + clips.suffix(stem, ext) + ext
		}
		paths = append(paths, shotFolder(t)+name)
	}

	paths = parcel.PortablePaths(paths)
	out := make(map[string]location, len(all))
	for i := range all {
		t := &all[i]
		own := paths[:max(1, len(t.Frames()))]
		paths = paths[len(own):]
		at := location{Path: own[0], Clip: path.Base(own[0]), workflow: strings.TrimSuffix(own[0], path.Ext(own[0])) + ".json"}
		if t.Frames() != nil {
			first, _ := sequence.ParseFrame(at.Clip) // framePaths writes names that parse
			last, _ := sequence.ParseFrame(path.Base(own[len(own)-1]))
			takeFolder := strings.Split(own[0], "/")[:strings.Count(shotFolder(t), "/")+1]
			at.Clip, at.frames, at.workflow = first.ClipName(last), own, strings.Join(takeFolder, "/")+".json"
		}
		out[t.ID] = at
	}
	placeCompanions(all, out)
	return out
}

// placeCompanions puts each companion beside its take. It runs last, so that a companion never
// takes a name from a take.
func placeCompanions(all []takes.Take, layout map[string]location) {
	used := uniqueNames{}
	for _, at := range layout {
		used[parcel.Fold(at.Path)] = true
		for _, frame := range at.frames {
			used[parcel.Fold(frame)] = true
		}
	}
	for i := range all {
		t := &all[i]
		if len(t.Companions()) == 0 {
			continue
		}
		at := layout[t.ID]
		frames := map[string]string{} // their names in the ZIP by their stored names, without extensions
		for n, f := range t.Frames() {
			frames[withoutExt(f.Place.Name)] = withoutExt(path.Base(at.frames[n]))
		}
		for _, f := range t.Companions() {
			name := f.Place.Name
			if frame, ok := frames[withoutExt(name)]; ok {
				name = frame + path.Ext(name) // a caption keeps matching its frame
			} else if t.Frames() == nil {
				name = numberPrefix(t) + name
			}
			name = path.Dir(at.Path) + "/" + parcel.Name(name)
			stem, ext := withoutExt(name), path.Ext(name)
			at.companions = append(at.companions, stem+used.suffix(stem, ext)+ext)
		}
		layout[t.ID] = at
	}
}

func withoutExt(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

// maxStem leaves room for the frame number in a name that parcel would otherwise shorten.
const maxStem = 140

// framePaths puts a sequence into a folder of its own, below which it keeps the user's folders.
func framePaths(t *takes.Take, clips, folders uniqueNames) []string {
	first, _ := sequence.ParseFrame(t.File.Place.Name) // frames always parse
	last, _ := sequence.ParseFrame(t.Frames()[len(t.Frames())-1].Place.Name)
	stem := cluster.Shorten(first.Stem, maxStem)
	stem = strings.TrimSuffix(parcel.Name(stem+"0"), "0") // a stem may end in a dot
	title := strings.TrimRight(stem, "_.- ")
	separator := stem[len(title):]

	folder := shotFolder(t) + numberPrefix(t) + cmp.Or(title, "frames")
	folder += folders.suffix(folder, "")
	folder = strings.TrimSuffix(folder+"/"+t.File.Place.Subfolder, "/")
	first.Stem = separator
	stem = strings.TrimLeft(title+clips.suffix(title, first.ClipName(last))+separator, " ")

	paths := make([]string, len(t.Frames()))
	for i := range t.Frames() {
		frame, _ := sequence.ParseFrame(t.Frames()[i].Place.Name)
		frame.Stem = stem
		paths[i] = folder + "/" + frame.Name()
	}
	return paths
}

func shotFolder(t *takes.Take) string { return takesDir + cmp.Or(t.Shot, notSaved) + "/" }

func numberPrefix(t *takes.Take) string {
	if t.Number == 0 {
		return ""
	}
	return fmt.Sprintf("%03d ", t.Number)
}

// uniqueNames is a set of names, compared as Windows and macOS do.
type uniqueNames map[string]bool

// suffix returns what must go between head and tail to make a new name, "" or such as " (2)",
// and adds that name to the set.
func (u uniqueNames) suffix(head, tail string) string {
	suffix := ""
	for n := 2; u[parcel.Fold(head+suffix+tail)]; n++ {
		suffix = fmt.Sprintf(" (%d)", n)
	}
	u[parcel.Fold(head+suffix+tail)] = true
	return suffix
}
