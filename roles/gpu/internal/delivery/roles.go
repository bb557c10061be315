package delivery

import (
	"path"
	"slices"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// assignRoles decides which files of a series are takes, frames or companions.
func (s *series) assignRoles(origin workflow.ImageOrigin) {
	units := map[unit][]*File{}
	for _, f := range s.members {
		var u unit // files without a counter form one unit
		if s.Naming == files.ByCounter {
			u, _ = unitOf(f.Place)
		}
		units[u] = append(units[u], f)
	}
	for _, members := range units {
		assignOwners(members, s.Naming == files.ByCounter)
	}
	frames := map[files.Place]int{}
	for _, f := range s.members {
		if f.owner == nil && f.isFrame() {
			frames[f.family()]++
		}
	}
	for _, f := range s.members {
		switch {
		case f.reported:
			f.Role = files.RoleReported
		case f.owner != nil:
			f.Role = files.RoleCompanion
		case f.patterned, f.isFrame() && origin.IsSequence(path.Ext(f.Place.Name), frames[f.family()]):
			f.Role = files.RoleFrame
		default:
			f.Role = files.RoleStandalone
		}
	}
}

// assignOwners picks the main files of a unit and makes the others their companions.
func assignOwners(members []*File, oneSave bool) {
	isMain := mainFiles(members, oneSave)
	stems := stemIndex{}
	var first *File
	for _, f := range members {
		if isMain(f) {
			stems.add(f)
			if first == nil {
				first = f
			}
		}
	}
	for _, f := range members {
		if isMain(f) {
			continue
		}
		if f.owner = stems.ownerOf(f); f.owner == nil {
			f.owner = first
		}
	}
}

// mainFiles returns a test that at least one member passes. oneSave says that the members share a
// counter value, and so are versions of one result.
func mainFiles(members []*File, oneSave bool) func(*File) bool {
	listed := func(f *File) bool { return f.reported || f.patterned }
	if slices.ContainsFunc(members, listed) {
		return listed
	}
	if oneSave {
		var video *File // the longest name is the last step, such as "-audio"
		for _, f := range members {
			if f.isVideo() && (video == nil || len(f.Place.Name) > len(video.Place.Name)) {
				video = f
			}
		}
		if video != nil {
			return func(f *File) bool { return f == video }
		}
		if slices.ContainsFunc(members, hasOwnFrameNumber) {
			return hasOwnFrameNumber
		}
	}
	const maxSeparateFiles = 8 // more than this are the parts of a dataset or a model
	if len(members) > maxSeparateFiles && !slices.ContainsFunc(members, func(f *File) bool { return f.isImage() || f.isVideo() || f.isAudio() }) {
		return func(f *File) bool { return f == members[0] }
	}
	if notText := func(f *File) bool { return !f.isText() }; slices.ContainsFunc(members, notText) {
		return notText
	}
	return func(*File) bool { return true }
}

// hasOwnFrameNumber recognises a frame whose number follows the counter, like "x_00001.001.png".
func hasOwnFrameNumber(f *File) bool {
	c, ok := files.ParseCounter(f.Place.Name)
	return ok && f.isFrame() && endsInDigit(stem(c.Rest))
}

// stemIndex finds files by their names without extensions.
type stemIndex map[files.Place]*File

func (x stemIndex) add(f *File) {
	at := f.Place
	at.Name = stem(at.Name)
	x[at] = f
}

// ownerOf returns the file whose stem is the longest beginning of f's, or nil.
func (x stemIndex) ownerOf(f *File) *File {
	at := f.Place
	for at.Name = stem(at.Name); at.Name != ""; at.Name = at.Name[:len(at.Name)-1] {
		if owner := x[at]; owner != nil {
			return owner
		}
	}
	return nil
}

// withoutUnfinished drops what a job that failed or was cancelled may have left incomplete. Of a
// node that did not finish, only whole frames and their companions are kept: a video that was cut
// short can be a valid file, and would pass for the real take.
func withoutUnfinished(all []*File, unfinished func(node string) bool) []*File {
	slices.SortFunc(all, compareFiles)
	shareWriters(all)
	sequences, broken := map[files.Place][]*File{}, map[unit]bool{}
	for _, f := range all {
		if unfinished(f.node) && f.isFrame() {
			sequences[f.family()] = append(sequences[f.family()], f)
		}
		if u, ok := unitOf(f.Place); ok && f.isTruncatedVideo() {
			broken[u] = true
		}
	}
	kept, stems, units := map[*File]bool{}, stemIndex{}, map[unit]bool{}
	for _, frames := range sequences {
		if len(frames) < 2 { // a single image is more likely the workflow PNG of a video
			continue
		}
		if last := len(frames) - 1; !frames[last].sum.Complete {
			frames = frames[:last]
		}
		for _, f := range frames {
			kept[f] = true
			stems.add(f)
			if u, _ := unitOf(f.Place); hasOwnFrameNumber(f) {
				units[u] = true
			}
		}
	}
	return slices.DeleteFunc(all, func(f *File) bool {
		u, counted := unitOf(f.Place)
		if !unfinished(f.node) {
			return f.isTruncatedVideo() || counted && broken[u]
		}
		companion := f.isText() && stems.ownerOf(f) != nil || counted && units[u] && f.isImage() && f.sum.Complete
		return !kept[f] && !companion
	})
}
