package carry

import (
	"fmt"
	"math"
	"path"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/sequence"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// timelineRates are the rates that editors offer for a timeline, in order of preference.
var timelineRates = []float64{24, 25, 24000.0 / 1001, 30, 30000.0 / 1001, 50, 60, 60000.0 / 1001}

// Limits of one CMX 3600 list, whose events have three digits and whose timeline runs from
// 01:00:00:00 to midnight.
const (
	maxEvents  = 999
	startHour  = 1
	hoursInDay = 24
)

// edit is the starred clips, one after the other, as CMX 3600 edit decision lists.
type edit struct {
	Rate    string    // of the timeline and of every timecode, in frames per second
	Lists   [][]byte  // more than one only if the clips exceed the limits of the format
	Omitted []omitted // starred takes that are in no list
}

type omitted struct{ Path, Reason string }

// event is a clip with its length on the timeline.
type event struct {
	take   *packed
	frames int64
}

func newEdit(list []packed) edit {
	rate := timelineRate(list)
	base := int64(math.Round(rate)) // frames in a second of non-drop timecode
	start, end := startHour*3600*base, hoursInDay*3600*base
	e := edit{Rate: formatRate(rate)}
	var events []event
	for i := range list {
		t := &list[i]
		if t.Mark != takes.Star {
			continue
		}
		frames, reason := lengthAt(t, rate)
		if start+frames >= end {
			reason = "exceeds the maximum EDL duration"
		}
		if reason != "" {
			e.Omitted = append(e.Omitted, omitted{t.Path, reason})
		} else {
			events = append(events, event{t, frames})
		}
	}
	for len(events) > 0 {
		var b strings.Builder
		// Readers refuse a comment before the first event, so the title states the rate.
		fmt.Fprintf(&b, "TITLE: Starred clips, %s fps\nFCM: NON-DROP FRAME\n", e.Rate)
		for n, at := 1, start; len(events) > 0 && n <= maxEvents && at+events[0].frames < end; n++ {
			events[0].write(&b, n, at, rate)
			at += events[0].frames
			events = events[1:]
		}
		if len(events) == 0 && len(e.Omitted) > 0 {
			b.WriteString("\n")
			for _, o := range e.Omitted {
				fmt.Fprintf(&b, "* NOT LISTED: %s (%s)\n", o.Path, o.Reason)
			}
		}
		e.Lists = append(e.Lists, []byte(b.String()))
	}
	return e
}

// timelineRate returns the standard rate that most starred videos have, or 24 fps.
func timelineRate(list []packed) float64 {
	best, most := timelineRates[0], 0
	for _, rate := range timelineRates {
		count := 0
		for i := range list {
			if v := list[i].video; list[i].Mark == takes.Star && list[i].Kind == "film" && !v.Variable && math.Abs(v.Rate.Float()-rate) < 0.005 {
				count++
			}
		}
		if count > most {
			best, most = rate, count
		}
	}
	return best
}

// lengthAt returns how many frames of the timeline a take fills, or why it cannot be listed. A
// video keeps its running time; a sequence has no rate of its own and plays frame for frame.
func lengthAt(t *packed, rate float64) (frames int64, reason string) {
	switch {
	case t.Frames() != nil:
		return int64(len(t.Frames())), ""
	case t.video.Frames > 0:
		// Half a frame rounds down, so that the event does not end past the media.
		return max(1, int64(math.Round(t.video.Seconds*rate-1e-6))), ""
	case t.Kind == "film":
		return 0, "unknown duration"
	}
	return 0, "not a video or an image sequence"
}

func (e event) write(b *strings.Builder, number int, at int64, rate float64) {
	t, base := e.take, int64(math.Round(rate))
	tracks := "V"
	if t.video.Audio.Channels == 1 {
		tracks = "B" // video and audio 1
	} else if t.video.Audio.Channels > 1 {
		tracks = "AA/V"
	}
	in := e.sourceIn(rate)
	out := in
	out.Frame += e.frames
	b.WriteString("\n")
	if in.DropFrame { // applies to the source timecodes, until it is switched back
		b.WriteString("FCM: DROP FRAME\n")
		defer b.WriteString("FCM: NON-DROP FRAME\n")
	}
	fmt.Fprintf(b, "%03d  AX       %-5s C        %s %s %s %s\n", number, tracks, in, out, timecode(at, base), timecode(at+e.frames, base))
	fmt.Fprintf(b, "* FROM CLIP NAME: %s\n* SOURCE FILE: %s/%s\n", t.Clip, path.Dir(t.Path), t.Clip)
	if t.Note != "" {
		fmt.Fprintf(b, "* COMMENT: %s\n", strings.Join(strings.Fields(t.Note), " "))
	}
}

// sourceIn returns the timecode at which the source starts. An editor derives the timecode of an
// image sequence from its frame numbers.
func (e event) sourceIn(rate float64) mediafile.Timecode {
	base := int64(math.Round(rate))
	isWhole := rate == float64(base) // Drop frame exists only at the fractional rates.
	if own := e.take.video.Timecode; own.Base == base && (!own.DropFrame || !isWhole) {
		return own
	} else if own.Base > 0 { // a list has one rate, so the frames within the second are converted
		seconds, frames := own.Label()
		return timecode(seconds*base+(frames*base+own.Base-1)/own.Base, base)
	}
	frame, ok := sequence.ParseFrame(path.Base(e.take.Path))
	if first := int64(frame.Number()); ok && first+e.frames < hoursInDay*3600*base {
		return timecode(first, base)
	}
	return timecode(0, base)
}

func timecode(frame, base int64) mediafile.Timecode {
	return mediafile.Timecode{Frame: frame, Base: base}
}

// formatRate writes 24, 23.976 or 29.97, and nothing for zero.
func formatRate(rate float64) string {
	if rate == 0 {
		return ""
	}
	return strconv.FormatFloat(math.Round(rate*1000)/1000, 'f', -1, 64)
}
