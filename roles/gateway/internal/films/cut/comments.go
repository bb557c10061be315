package cut

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Comment is a comment on a rendered cut, placed in the cut as it is now.
type Comment struct {
	shared.Comment
	Clip  int   `json:"clip"`  // its index, or -1 if the frame is no longer in the cut
	Frame int64 `json:"frame"` // of the timeline
	Shot  int   `json:"shot_number,omitempty"`
	// SourceFrame counts at the clip's rate, like its In.
	SourceFrame int64 `json:"-"`
}

// comments returns the comments on the caller's renders, in timeline order. An instructor who is viewing the
// workspace gets none, because some comments are not meant for them.
func (s *Service) comments(c *web.Call, lib *library, t *Timeline) []Comment {
	out := []Comment{}
	if c.ID.LooksAt() != "" {
		return out
	}
	byTake := s.Shares.MarkersByTake(c, c.User)
	for _, id := range slices.Sorted(maps.Keys(byTake)) {
		if lib.sources[id] == nil {
			continue
		}
		if record := s.recordOf(c, c.User, &lib.sources[id].file); record != nil && record.Film == lib.film.ID && len(record.Shots) > 0 {
			for _, comment := range byTake[id].Comments {
				out = append(out, record.place(comment, t, lib.drafts))
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Comment) int { return cmp.Compare(a.Frame, b.Frame) })
	return out
}

// shotAt returns the shot at a position in the render, and the frames since that shot began.
func (r *renderRecord) shotAt(millis int64) (index int, offset int64) {
	offset = int64(float64(millis+1) * r.Rate.Float() / 1000) // The position was rounded down to a millisecond.
	for ; index < len(r.Shots)-1 && offset >= r.Lengths[index]; index++ {
		offset -= r.Lengths[index]
	}
	return index, min(offset, r.Lengths[index]-1)
}

// place finds the frame that a comment was about, in its file or that file's overnight final, or else in the
// take that replaced it. If the cut shows it several times, the comment stays with the same use of the file.
func (r *renderRecord) place(comment shared.Comment, t *Timeline, drafts map[string]string) Comment {
	index, offset := r.shotAt(comment.Millis)
	was := &r.Shots[index]
	frame := Timeline{Rate: r.Rate}.SourceFrame(Clip{In: was.In, Out: was.Out, Rate: was.Rate, Length: r.Lengths[index]}, offset)
	earlierUses := 0
	for i := range index {
		if r.Shots[i].ID == was.ID {
			earlierUses++
		}
	}
	placed := Comment{Comment: comment, Clip: -1, Frame: t.Frames()}
	sameTake := func(clip Clip) bool {
		id := clip.saved.ID
		for id != "" && id != was.ID {
			id = drafts[id]
		}
		return id != ""
	}
	replaced := was.Shot != "" && !slices.ContainsFunc(t.Clips, sameTake)
	for i := range t.Clips {
		clip := &t.Clips[i]
		replacement := replaced && clip.saved.Shot == was.Shot && !slices.ContainsFunc(r.Shots, func(s shot) bool { return s.ID == clip.saved.ID })
		if !replacement && !sameTake(*clip) {
			continue
		}
		at := rescale(frame, was.Rate, clip.Rate)
		if clip.Still {
			at = min(max(at, clip.In), clip.Out-1)
		} else if clip.saved.ID != was.ID { // It may be shorter.
			at = min(at, clip.saved.Frames-1)
		}
		if clip.In <= at && at < clip.Out && (placed.Clip < 0 || earlierUses == 0) {
			moving := Clip{In: clip.In, Out: clip.Out, Rate: clip.Rate, Length: clip.Length}
			offset := sort.Search(int(clip.Length-1), func(n int) bool { return t.SourceFrame(moving, int64(n)) >= at })
			placed.Clip, placed.Frame, placed.SourceFrame, placed.Shot = i, clip.Start+int64(offset), at, clip.Number
		}
		earlierUses--
	}
	return placed
}
