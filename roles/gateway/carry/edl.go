package carry

import (
	"fmt"
	"math"
	"path"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// maxEvents is the limit of one CMX 3600 list, whose events have three digits.
const maxEvents = 999

// edls writes the timeline as CMX 3600 edit decision lists: more than one only if it exceeds the
// limits of the format.
func (t *timeline) edls() (lists [][]byte) {
	rate := t.rate
	base := int64(labelRate(rate))
	start, end := startHour*3600*base, hoursInDay*3600*base
	for events := t.events; len(events) > 0; {
		var b strings.Builder
		// Readers refuse a comment before the first event, so the title states the rate.
		fmt.Fprintf(&b, "TITLE: %s, %s fps\nFCM: NON-DROP FRAME\n", oneLine(t.title), formatRate(rate.Float()))
		for n, at := 1, start; len(events) > 0 && n <= maxEvents && (n == 1 || at+events[0].Length < end); n++ {
			frames := events[0].Length
			events[0].writeEDL(&b, n, timecode(at, base), frames, rate)
			at += frames
			events = events[1:]
		}
		if len(events) == 0 && len(t.omitted) > 0 {
			b.WriteString("\n")
			for _, o := range t.omitted {
				fmt.Fprintf(&b, "* NOT LISTED: %s (%s)\n", o.Path, o.Reason)
			}
		}
		if len(events) == 0 && len(t.notInEDL) > 0 {
			fmt.Fprintf(&b, "\n* NOT IN THIS EDL, SEE THE OTIO FILE: %s\n", strings.Join(t.notInEDL, "; "))
		}
		lists = append(lists, []byte(b.String()))
	}
	return lists
}

func (e *event) writeEDL(b *strings.Builder, number int, at mediafile.Timecode, frames int64, rate mediafile.Fraction) {
	reel, tracks, in := "AX", "V", timecode(0, at.Base)
	if e.Gap {
		reel = "BL" // black
	} else if !e.Still {
		in = e.sourceIn(rate)
		if channels := e.Description.Audio.Channels; channels == 1 && !e.Muted {
			tracks = "B" // video and audio 1
		} else if channels > 1 && !e.Muted {
			tracks = "AA/V"
		}
	}
	b.WriteString("\n")
	if in.DropFrame { // applies to the source timecodes, until it is switched back
		b.WriteString("FCM: DROP FRAME\n")
		defer b.WriteString("FCM: NON-DROP FRAME\n")
	}
	fmt.Fprintf(b, "%03d  %-8s %-5s C        %s %s %s %s\n", number, reel, tracks, in, advance(in, frames), at, advance(at, frames))
	if e.Gap {
		fmt.Fprintf(b, "* MISSING: %s\n", oneLine(e.Name))
		return
	}
	fmt.Fprintf(b, "* FROM CLIP NAME: %s\n* SOURCE FILE: %s/%s\n", e.at.Clip, path.Dir(e.at.Path), e.at.Clip)
	if e.Number > 0 {
		fmt.Fprintf(b, "* SHOT: %d\n", e.Number)
	}
	for _, note := range footageNotes(&e.Clip, e.removedTimecode) {
		fmt.Fprintf(b, "* COMMENT: %s\n", note)
	}
	if e.Fill {
		fmt.Fprintf(b, "* COMMENT: %s\n", fillNote)
	}
	if e.note != "" {
		fmt.Fprintf(b, "* COMMENT: %s\n", oneLine(e.note))
	}
	for _, m := range e.markers { // locators have record timecodes
		fmt.Fprintf(b, "* LOC: %s %-7s %s\n", advance(at, m.offset), m.colour(), m.text())
	}
}

func advance(t mediafile.Timecode, frames int64) mediafile.Timecode {
	t.Frame += frames
	return t
}

// sourceIn returns the source timecode of the event's in point. A list has one rate, so the frames
// within the second are converted to it.
func (e *event) sourceIn(rate mediafile.Fraction) mediafile.Timecode {
	base := labelRate(rate)
	own, seconds := e.firstTimecode(), float64(e.In)/labelRate(e.Rate)
	if own.Base > 0 {
		if float64(own.Base) == labelRate(e.Rate) {
			own, seconds = advance(own, e.In), 0
		}
		// Drop frame exists only at the fractional rates.
		if seconds == 0 && float64(own.Base) == base && (!own.DropFrame || rate.Den != 1) {
			return own
		}
		whole, frames := own.Label()
		seconds += float64(whole) + float64(frames)/float64(own.Base)
	}
	return timecode(int64(math.Ceil(seconds*base-1e-6)), int64(base))
}

// formatRate writes 24, 23.976 or 29.97, and nothing for zero.
func formatRate(rate float64) string {
	if rate == 0 {
		return ""
	}
	return strconv.FormatFloat(math.Round(rate*1000)/1000, 'f', -1, 64)
}
