// Package lineage works out which takes, frames and uploads a take was made from. A job's history
// has the name and content hash of each input, however the job was queued, so links follow content
// and are not confused by a reused name. Only extracted frames and copied takes need a record of their own.
package lineage

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sources"
)

// The kinds of Source.
const (
	KindTake   = "take"   // a whole take
	KindFrame  = "frame"  // one frame of a take or of an upload
	KindUpload = "upload" // a whole upload
)

// Source is something that a take was made from.
type Source struct {
	Kind    string `json:"kind"`
	Take    string `json:"take,omitempty"`   // its ID; empty for an upload, and for a whole take that was deleted
	Upload  string `json:"upload,omitempty"` // its path
	Frame   int64  `json:"frame"`            // from 0, for KindFrame
	Millis  int64  `json:"at_ms"`            // the position of that frame in the player
	Label   string `json:"label"`            // of the take or upload, such as "Take 3 · Harbour"
	Deleted bool   `json:"deleted,omitempty"`
	Value   string `json:"value,omitempty"` // the file that the workflow loads, as it names it

	Reference string `json:"reference,omitempty"` // the name that its owner gave it
	Maker     string `json:"maker,omitempty"`     // who shared the take that the upload is a copy of
}

// Input is a file that a job loaded.
type Input struct {
	Value string
	Ref   cluster.Ref
	Start bool // if the result is a video, it is that video's first frame, or its lead-in
}

// maxInputs bounds the sources of one take, because a job can load whole folders.
const maxInputs = 24

// Inputs returns a job's files, except those that only feed other outputs. loaded has their
// content hashes by value.
func Inputs(g *workflow.Graph, outputs []string, loaded map[string]string) (inputs []Input) {
	if len(loaded) == 0 {
		return nil
	}
	used, feeds := g.Usage(outputs...).Nodes, map[string]bool{}
	startNodes, starts := startImageNodes(g, used), map[string]bool{}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if value, ok := rawjson.Text(in.Raw); ok {
				feeds[value] = feeds[value] || used[n.ID]
				starts[value] = starts[value] || startNodes[n.ID]
			}
		}
	}
	var indirect []Input // in a folder, or named by a path
	for _, value := range slices.Sorted(maps.Keys(loaded)) {
		in := Input{value, cluster.Ref(loaded[value]), starts[value]}
		if feeding, named := feeds[value]; feeding {
			inputs = append(inputs, in)
		} else if !named {
			indirect = append(indirect, in)
		}
	}
	inputs = append(inputs, indirect...)
	return slices.Clone(inputs[:min(len(inputs), maxInputs)])
}

var (
	startInput   = regexp.MustCompile(`(start|first)_?(image|frame)`)
	imageInput   = regexp.MustCompile(`(^|\.)(images?|video|input|on_true|on_false)$`)
	imageToVideo = regexp.MustCompile(`(?i)(img|image)(to|2)vid|i2v`)
)

// startImageNodes returns the nodes whose image reaches a video model as its first frame, rather than as
// its last frame or a reference.
func startImageNodes(g *workflow.Graph, used map[string]bool) map[string]bool {
	var queue []string
	follow := func(n *workflow.Node, names *regexp.Regexp) {
		for _, in := range n.Inputs {
			if in.Link != nil && used[n.ID] && names.MatchString(in.Name) {
				queue = append(queue, in.Link.Node)
			}
		}
	}
	for _, n := range g.Nodes {
		follow(n, startInput)
		if at, _ := n.Input("frame_idx"); string(at.Raw) == "0" || imageToVideo.MatchString(n.ClassType) {
			follow(n, imageInput)
		}
	}
	found := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if n, ok := g.Node(queue[0]); ok && !found[n.ID] {
			found[n.ID] = true
			follow(n, imageInput)
		}
	}
	return found
}

// Take is a take as a possible source.
type Take struct {
	ID, Label string
	Number    int64        // within its shot, or 0
	Files     []files.File // one, or the frames of an image sequence in order

	IsFirstStage bool   // it is a draft whose full render has the same frames, or such a render
	Draft, Shot  string // see Record
}

// Index resolves the inputs of one participant's takes.
type Index struct {
	References map[cluster.Ref]string // names by content

	takes   map[string]*Take
	results map[content]result
	stored  map[content]bool
	records map[string][]byte
}

// content identifies a file by its name and its bytes.
type content struct {
	place files.Place
	ref   cluster.Ref
}

// result is one file of a take.
type result struct {
	take  *Take
	index int
}

// NewIndex indexes a participant's takes, uploads and records.
func NewIndex(t *files.Table, user cluster.User, takes []Take) *Index {
	x := &Index{takes: map[string]*Take{}, results: map[content]result{}, stored: map[content]bool{}, records: map[string][]byte{}}
	for i := range takes {
		take := &takes[i]
		x.takes[take.ID] = take
		for n := range take.Files {
			x.results[content{take.Files[n].Place, take.Files[n].Ref}] = result{take, n}
		}
	}
	for _, area := range []files.Area{files.Input, files.Output, files.Temp} {
		for _, f := range t.Files(user, area) {
			x.stored[content{f.Place, f.Ref}] = true
		}
	}
	for _, listed := range slices.Concat(t.Docs(user, Folder), t.Docs(user, makersFolder)) {
		doc, _ := t.Doc(user, listed.Path) // a listing has no contents
		x.records[doc.Path] = doc.Data
	}
	return x
}

// Sources returns the source of each input. A lead-in stands for its last frame, which a job may load too.
func (x *Index) Sources(inputs []Input) []Source {
	all := make([]Source, 0, len(inputs))
	for _, in := range inputs {
		if !in.Start && slices.ContainsFunc(inputs, func(other Input) bool { return other.Start && x.isLeadInOf(other, in) }) {
			continue
		}
		source := x.source(in)
		source.Value, source.Reference = in.Value, x.References[in.Ref]
		all = append(all, source)
	}
	return all
}

func (x *Index) isLeadInOf(clip, frame Input) bool {
	var a, b Record
	return json.Unmarshal(x.records[recordPath(clip.Ref)], &a) == nil && json.Unmarshal(x.records[recordPath(frame.Ref)], &b) == nil && a.isSameFrame(b)
}

func (x *Index) source(in Input) Source {
	place := files.PlaceOfValue(in.Value)
	var record Record
	if json.Unmarshal(x.records[recordPath(in.Ref)], &record) == nil {
		return x.frame(record)
	}
	if r, ok := x.results[content{place, in.Ref}]; ok && len(r.take.Files) > 1 {
		return Source{Kind: KindFrame, Take: r.take.ID, Frame: int64(r.index), Label: r.take.Label}
	} else if ok {
		return Source{Kind: KindTake, Take: r.take.ID, Label: r.take.Label}
	}
	if kept := sources.KeptAt(place); x.stored[content{kept, in.Ref}] {
		place = kept
	} else if kept := sources.SupersededAt(place, in.Ref); place.Area == files.Temp && x.stored[content{kept, in.Ref}] {
		place = kept
	}
	deleted := !x.stored[content{place, in.Ref}]
	if place.Area == files.Output {
		return Source{Kind: KindTake, Label: place.Name, Deleted: deleted}
	}
	return Source{Kind: KindUpload, Upload: place.Path(), Label: place.Name, Deleted: deleted, Maker: x.maker(in.Ref)}
}

func (x *Index) maker(content cluster.Ref) string {
	const maxName = 200 // bytes; the record's owner can overwrite it
	return cluster.Plain(string(x.records[makerPath(content)]), maxName)
}

func (x *Index) frame(r Record) Source {
	s := Source{Kind: KindFrame, Take: r.Take, Upload: r.Upload, Frame: r.Frame, Millis: r.Millis, Label: r.Label, Maker: x.maker(r.UploadRef)}
	if take := x.takes[r.Take]; take != nil {
		s.Label = take.Label
	} else {
		s.Deleted = !x.stored[content{files.PlaceOf(files.Input, r.Upload), r.UploadRef}]
	}
	return s
}
