package lineage

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// Folder holds one Record per extracted frame among its owner's documents, so that records are
// replicated, backed up, archived and removed with the rest of that participant's work.
const Folder = ".workshop/frames"

// maxRecords leaves most of files.MaxDocs to workflows.
const maxRecords = 2000

// Record says where an extracted frame came from. It outlasts both the frame and its source. A lead-in has its last frame's.
type Record struct {
	Take      string      `json:"take,omitempty"`
	Upload    string      `json:"upload,omitempty"`
	UploadRef cluster.Ref `json:"upload_ref,omitempty"`
	Frame     int64       `json:"frame"`
	Millis    int64       `json:"at_ms"`
	Label     string      `json:"label"` // of the source when the frame was extracted

	// OfFirstStage reports an uncropped frame of a two-stage draft, which the same frame of its full render can replace.
	OfFirstStage bool `json:"of_first_stage,omitempty"`

	Cropped bool   `json:"cropped,omitempty"`
	Draft   string `json:"draft,omitempty"`   // the ID of the draft that Take is a version of
	Shot    string `json:"shot_id,omitempty"` // of Take, when the frame was extracted
}

// Identity is equal for records of the same frame of the same file.
func (r Record) Identity() string {
	return fmt.Sprintf("%q %q %q %d", r.Take, r.Upload, r.UploadRef, r.Frame)
}

// isSameFrame reports whether two records describe the same picture, as a lead-in's and its last frame's do.
func (r Record) isSameFrame(other Record) bool {
	return r.Identity() == other.Identity() && !r.Cropped && !other.Cropped
}

func recordPath(frame cluster.Ref) string { return Folder + "/" + string(frame) + ".json" }

// Save returns the commands that store the record of the image with the given content. At the
// limit, they also delete the oldest record.
func (r Record) Save(t *files.Table, user cluster.User, frame cluster.Ref) ([]cluster.Command, error) {
	docs := t.Docs(user, Folder)
	if slices.ContainsFunc(docs, func(d files.Doc) bool { return d.Path == recordPath(frame) }) {
		return nil, nil
	}
	data, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	put := &files.PutDoc{User: user, Path: recordPath(frame), Data: data, Size: int64(len(data))}
	if len(docs) < maxRecords {
		return []cluster.Command{put}, t.Fits(put)
	}
	oldest := slices.MinFunc(docs, func(a, b files.Doc) int { return cmp.Compare(a.Created, b.Created) })
	return []cluster.Command{&files.DeleteDoc{User: user, Path: oldest.Path}, put}, nil
}

// StartFrame returns the record of the extracted frame that is a job's start image, or the zero value.
func StartFrame(t *files.Table, user cluster.User, inputs []Input) Record {
	for _, in := range inputs {
		if r, ok := RecordOf(t, user, in.Ref); ok && in.Start {
			return r
		}
	}
	return Record{}
}

// OtherFrames returns the records of the extracted frames among a job's other inputs, apart from its start frame.
func OtherFrames(t *files.Table, user cluster.User, inputs []Input) (all []Record) {
	start := StartFrame(t, user, inputs)
	for _, in := range inputs {
		if r, ok := RecordOf(t, user, in.Ref); ok && !in.Start && !r.isSameFrame(start) {
			all = append(all, r)
		}
	}
	return all
}

// RecordOf returns the record of one of a user's files, if it has one.
func RecordOf(t *files.Table, user cluster.User, content cluster.Ref) (r Record, ok bool) {
	doc, ok := t.Doc(user, recordPath(content))
	ok = ok && json.Unmarshal(doc.Data, &r) == nil
	return r, ok
}

// IsFrame reports whether one of a user's images was extracted from a video or another image.
func IsFrame(t *files.Table, user cluster.User, content cluster.Ref) bool {
	_, ok := t.Doc(user, recordPath(content))
	return ok
}

// makersFolder holds the name of the maker of each shared take that was copied, by the copy's content.
const makersFolder = ".workshop/makers"

func makerPath(content cluster.Ref) string { return makersFolder + "/" + string(content) + ".txt" }

// RecordMaker returns the command that credits one of a user's uploads to someone else.
func RecordMaker(user cluster.User, content cluster.Ref, name string) cluster.Command {
	return &files.PutDoc{User: user, Path: makerPath(content), Data: []byte(name), Size: int64(len(name))}
}
