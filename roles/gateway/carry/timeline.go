package carry

import (
	"cmp"
	"context"
	"math"
	"path"
	"slices"
	"sort"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

var standardRates = cut.StandardRates()

// An exported timeline runs from 01:00:00:00 to midnight at most.
const (
	startHour  = 1
	hoursInDay = 24
)

// timeline is an edit whose clips have their places in a ZIP. The EDL and the OTIO file are written from it.
type timeline struct {
	title   string
	rate    mediafile.Fraction
	events  []event
	omitted []omitted // starred takes that are in no event
	cutLost bool      // it replaces a cut that could not be read

	fadeIn, fadeOut int64 // frames
	soundtrack      *soundtrack
	notInEDL        []string
}

type omitted struct{ Path, Reason string }

type event struct {
	cut.Clip
	at      location // zero for a gap
	note    string
	markers []marker
	// feedback holds the comments on renders of the cut, including private ones.
	feedback []marker
	// removedTimecode is the camera's, if the exported file has lost it.
	removedTimecode string
}

// marker is a comment on a frame that the event uses.
type marker struct {
	shared.Comment
	frame  int64 // in the source
	offset int64 // timeline frames from the start of the event
}

// timelineOf places a cut's clips. One for which locate has no path becomes a gap.
func timelineOf(export *cut.Export, locate func(*cut.Clip) location) timeline {
	from := &export.Timeline
	t := timeline{title: cut.ShownTitle(from.Title), rate: from.Rate, events: make([]event, len(from.Clips))}
	for i, clip := range from.Clips {
		e := &t.events[i]
		if e.Clip = clip; !clip.Gap {
			e.at = locate(&clip)
		}
		e.Gap = e.at.Path == ""
	}
	t.fadeIn, t.fadeOut, t.notInEDL = from.FadeIn, from.FadeOut, notInEDL(from)
	if s := from.Soundtrack; s != nil && !s.Gap {
		if at := locate(&s.Clip); at.Path != "" {
			t.soundtrack = &soundtrack{event{Clip: s.Clip, at: at}, s.Level, s.FadeIn, s.FadeOut}
		}
	}
	for _, c := range export.Comments {
		if c.Clip >= 0 {
			e := &t.events[c.Clip]
			e.feedback = append(e.feedback, marker{c.Comment, min(c.SourceFrame, e.Out-1), min(c.Frame-e.Start, e.Length-1)})
		}
	}
	return t
}

// starredTimeline has whole takes, one after the other.
func starredTimeline(list []*packed) timeline {
	t := timeline{title: "Starred clips", rate: commonRate(list)}
	var start int64
	for _, p := range list {
		clip := cut.Clip{Name: p.Clip, Number: p.ShotNumber, Take: p.ID, File: p.File, Description: p.video, Rate: p.video.Rate, Out: p.video.Frames, Start: start}
		reason := ""
		switch {
		case p.Frames() != nil: // a sequence has no rate of its own, and plays frame for frame
			clip.Rate, clip.Out, clip.Length = t.rate, int64(len(p.Frames())), int64(len(p.Frames()))
		case p.video.Seconds >= (hoursInDay-startHour)*3600-1:
			reason = "exceeds the maximum EDL duration"
		case p.video.Frames > 0:
			clip.Length = framesIn(p.video.Seconds, t.rate)
		case p.Kind == "film":
			reason = "unknown duration"
		default:
			reason = "not a video or an image sequence"
		}
		if reason != "" {
			t.omitted = append(t.omitted, omitted{p.Path, reason})
			continue
		}
		t.events = append(t.events, event{Clip: clip, at: p.location})
		start += clip.Length
	}
	return t
}

// framesIn rounds half a frame down, so that an event does not end past its media.
func framesIn(seconds float64, rate mediafile.Fraction) int64 {
	return max(1, int64(math.Round(seconds*rate.Float()-1e-6)))
}

// commonRate returns the standard rate that most videos have, or 24 fps.
func commonRate(list []*packed) mediafile.Fraction {
	best, most := standardRates[0], 0
	for _, rate := range standardRates {
		count := 0
		for _, p := range list {
			if p.Kind == "film" && !p.video.Variable && sameRate(p.video.Rate, rate) {
				count++
			}
		}
		if count > most {
			best, most = rate, count
		}
	}
	return best
}

func sameRate(a, b mediafile.Fraction) bool { return math.Abs(a.Float()-b.Float()) < 0.005 }

// homeTimeline returns the timeline of an export of takes, which is normally the cut. A selection
// gets its starred takes instead. So does somebody who has never edited their cut, if it lacks some
// of their starred clips.
func homeTimeline(e *cut.Export, list []packed, in *inputs, all bool) timeline {
	byID := map[string]*packed{}
	for i := range list {
		byID[list[i].ID] = &list[i]
	}
	inCut := map[string]bool{}
	complete := true // the cut has all starred clips, and the ZIP all of the cut
	for _, clip := range e.Timeline.Clips {
		inCut[clip.Take], complete = true, complete && byID[clip.Take] != nil
	}
	var starred, others []*packed
	listed := map[*packed]bool{}
	for _, id := range e.Starred {
		p := cmp.Or(byID[e.Finals[id]], byID[id])
		if byID[id] == nil || listed[p] {
			continue
		}
		listed[p], starred = true, append(starred, p)
		if !inCut[id] && !inCut[p.ID] {
			others, complete = append(others, p), complete && p.Frames() == nil && p.video.Frames == 0
		}
	}
	if !all || len(e.Timeline.Clips) == 0 || !e.Saved && !complete {
		return starredTimeline(starred)
	}
	paths := locations(list, in)
	t := timelineOf(e, func(c *cut.Clip) location { return paths[c.File.Place] })
	for _, p := range others {
		t.omitted = append(t.omitted, omitted{p.Path, "not in the cut"})
	}
	return t
}

// locations returns where each take and input is in the ZIP.
func locations(list []packed, in *inputs) map[files.Place]location {
	paths := map[files.Place]location{}
	for place, name := range in.paths {
		paths[place] = location{Path: comfyui + name, Clip: path.Base(name)}
	}
	for i := range list {
		paths[list[i].File.Place] = list[i].location
	}
	return paths
}

// commentsOf returns the caller's comments by take ID. An instructor who is viewing the workspace
// gets none, because some comments are not meant for them.
func (k *Carrier) commentsOf(ctx context.Context, c *web.Call) map[string]shared.Markers {
	if k.cfg.Markers == nil || c.ID.LooksAt() != "" {
		return nil
	}
	return k.cfg.Markers(ctx, c.User)
}

// annotate adds comments to the events. Notes and private comments are only added if private is set.
// A final also gets those of its draft.
func (t *timeline) annotate(all []takes.Take, drafts map[string]string, comments map[string]shared.Markers, private bool) {
	notes := map[string]string{}
	for i := range all {
		if private && all[i].Note != "" {
			notes[all[i].ID] = all[i].Note
		}
	}
	for i := range t.events {
		e := &t.events[i]
		if e.Gap {
			continue
		}
		for _, m := range e.feedback {
			if private || !m.Private {
				e.markers = append(e.markers, m)
			}
		}
		var texts []string
		for id := e.Take; id != ""; id = drafts[id] {
			if notes[id] != "" && !slices.Contains(texts, notes[id]) {
				texts = append(texts, notes[id])
			}
			for _, c := range comments[id].Comments {
				if m, used := t.place(e, c); used && (private || !c.Private) {
					e.markers = append(e.markers, m)
				}
			}
		}
		e.note = strings.Join(texts, " / ")
		slices.SortStableFunc(e.markers, func(a, b marker) int { return cmp.Compare(a.frame, b.frame) })
	}
}

// place finds a comment's frame, and reports whether it is between the event's in and out points.
func (t *timeline) place(e *event, c shared.Comment) (m marker, used bool) {
	if e.Still {
		return marker{Comment: c, frame: e.In}, true
	}
	// The position was rounded down to a millisecond. Earlier releases took comments past the last frame.
	frame := min(int64(float64(c.Millis+1)*e.Rate.Float()/1000), e.Available()-1)
	if e.EndsEarly > 0 && frame == e.Out {
		frame--
	}
	timing := cut.Timeline{Rate: t.rate}
	offset := sort.Search(int(e.Length-1), func(i int) bool { return timing.SourceFrame(e.Clip, int64(i)) >= frame })
	return marker{c, frame, int64(offset)}, e.In <= frame && frame < e.Out
}

// text is the comment on one line, with its author.
func (m *marker) text() string { return oneLine(m.AuthorName + ": " + m.Text) }

func (m *marker) colour() string {
	if m.Staff {
		return "RED"
	}
	return "BLUE"
}

func oneLine(s string) string {
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }), " ")
}

// labelRate returns how many frames a second of timecode has at a rate: 24 for 23.976 fps.
func labelRate(rate mediafile.Fraction) float64 {
	if whole := math.Round(rate.Float()); math.Abs(rate.Float()*1.001-whole) < 0.005 {
		return whole
	}
	return rate.Float()
}

// firstTimecode returns the timecode of the first frame of the event's media, or the zero value.
// Editors derive that of an image sequence from its frame numbers.
func (e *event) firstTimecode() mediafile.Timecode {
	base := int64(math.Round(e.Rate.Float()))
	if frame, ok := sequence.ParseFrame(path.Base(e.at.Path)); ok && e.at.frames != nil && int64(frame.Number())+e.Out < hoursInDay*3600*base {
		return timecode(int64(frame.Number()), base)
	}
	return e.Description.Timecode
}

func timecode(frame, base int64) mediafile.Timecode {
	return mediafile.Timecode{Frame: frame, Base: base}
}
