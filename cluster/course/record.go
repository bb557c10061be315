package course

import (
	"path"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

// RecordFormat is the version of Record that this build writes, and the newest that it reads.
// Format 1 has no jobs, and is still written until every server supports format 2.
const RecordFormat = 2

// Record holds one participant's archived data. It has no password, session or token.
type Record struct {
	Format int          `cbor:"1,keyasint"`
	User   cluster.User `cbor:"2,keyasint"`
	Title  string       `cbor:"3,keyasint,omitempty"`
	Work   Work         `cbor:"4,keyasint"`
}

// Work is a participant's rows. None of them names its owner, so they fit any username.
type Work struct {
	Docs     []files.Doc       `cbor:"1,keyasint,omitempty"`
	Settings []files.Setting   `cbor:"2,keyasint,omitempty"`
	Counters []files.Counter   `cbor:"3,keyasint,omitempty"`
	Files    []files.File      `cbor:"4,keyasint,omitempty"`
	Takes    []takes.Take      `cbor:"5,keyasint,omitempty"`
	Models   []catalogue.Model `cbor:"6,keyasint,omitempty"`
	Shares   []sharing.Share   `cbor:"7,keyasint,omitempty"` // for their comments; see sharing.Table.Archive
	Jobs     []jobs.Job        `cbor:"8,keyasint,omitempty"` // see jobs.Table.Archive
}

// Refs lists the blobs that the work needs. The list can have duplicates.
func (w Work) Refs() (refs []cluster.Ref) {
	add := func(all ...cluster.Ref) {
		for _, ref := range all {
			if ref != "" {
				refs = append(refs, ref)
			}
		}
	}
	for _, d := range w.Docs {
		add(d.Ref)
	}
	for _, f := range w.Files {
		add(f.Ref)
		add(f.Proxies.Refs()...)
	}
	for _, t := range w.Takes {
		add(t.History)
	}
	for i := range w.Jobs {
		add(w.Jobs[i].History)
	}
	for _, m := range w.Models {
		if m.Kept {
			add(m.SHA256)
		}
	}
	return refs
}

// Without returns the work without the rows whose blobs are lost. A file that only lost its
// poster, proxy or workflow stays.
func (w Work) Without(lost map[cluster.Ref]bool) Work {
	w.Docs = slices.DeleteFunc(slices.Clone(w.Docs), func(d files.Doc) bool { return lost[d.Ref] })
	w.Files = slices.DeleteFunc(slices.Clone(w.Files), func(f files.File) bool { return lost[f.Ref] })
	w.Models = slices.DeleteFunc(slices.Clone(w.Models), func(m catalogue.Model) bool { return lost[m.SHA256] })
	w.Jobs = slices.DeleteFunc(slices.Clone(w.Jobs), func(j jobs.Job) bool { return lost[j.History] })
	w.Takes = slices.Clone(w.Takes)
	for i, f := range w.Files {
		if slices.ContainsFunc(f.Proxies.Refs(), func(ref cluster.Ref) bool { return lost[ref] }) {
			w.Files[i].Proxies = files.Proxies{}
		}
	}
	for i, t := range w.Takes {
		if lost[t.History] {
			w.Takes[i].History = ""
		}
	}
	return w
}

// CountTakes counts an image sequence, or a result with companion files, as one take.
func (w Work) CountTakes() int64 {
	seen := map[[3]string]bool{}
	for _, f := range w.Files {
		switch {
		case f.Place.Area != files.Output || f.Origin.Role == files.RoleCompanion:
		case f.Origin.Role == files.RoleFrame:
			seen[[3]string{f.Prompt, f.Origin.Series, path.Dir(f.Item)}] = true
		default:
			seen[[3]string{f.Place.Path()}] = true
		}
	}
	return int64(len(seen))
}

// Bytes is the size of the documents, files and models.
func (w Work) Bytes() (n int64) {
	for _, d := range w.Docs {
		n += d.Size
	}
	for _, f := range w.Files {
		n += f.Size
	}
	for _, m := range w.Models {
		n += m.Size
	}
	return n
}

// partBytes keeps a part well within a log entry. A single larger row gets a part of its own.
const partBytes = 192 << 10

// Parts splits the work into pieces that each fit in a RestorePart. There is always at least one,
// and files come before their takes, comments and jobs.
func (w Work) Parts() ([]Work, error) {
	s := splitter{parts: []Work{{}}}
	split(&s, w.Docs, func(part *Work) *[]files.Doc { return &part.Docs })
	split(&s, w.Settings, func(part *Work) *[]files.Setting { return &part.Settings })
	split(&s, w.Counters, func(part *Work) *[]files.Counter { return &part.Counters })
	split(&s, w.Files, func(part *Work) *[]files.File { return &part.Files })
	split(&s, w.Takes, func(part *Work) *[]takes.Take { return &part.Takes })
	split(&s, w.Models, func(part *Work) *[]catalogue.Model { return &part.Models })
	split(&s, chunkComments(w.Shares), func(part *Work) *[]sharing.Share { return &part.Shares })
	split(&s, w.Jobs, func(part *Work) *[]jobs.Job { return &part.Jobs })
	return s.parts, s.err
}

// commentsPerRow keeps a row of the longest comments within partBytes.
const commentsPerRow = 40

// chunkComments repeats a share that has too many comments for one row.
func chunkComments(shares []sharing.Share) (rows []sharing.Share) {
	for _, share := range shares {
		for comments := range slices.Chunk(share.Comments, commentsPerRow) {
			share.Comments = comments
			rows = append(rows, share)
		}
	}
	return rows
}

type splitter struct {
	parts []Work
	used  int // bytes in the last part
	err   error
}

func split[Row any](s *splitter, rows []Row, listIn func(*Work) *[]Row) {
	for _, row := range rows {
		raw, err := cluster.Marshal(row)
		if err != nil {
			s.err = err
			return
		}
		if s.used > 0 && s.used+len(raw) > partBytes {
			s.parts, s.used = append(s.parts, Work{}), 0
		}
		list := listIn(&s.parts[len(s.parts)-1])
		*list, s.used = append(*list, row), s.used+len(raw)
	}
}
