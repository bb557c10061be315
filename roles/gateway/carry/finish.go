package carry

import (
	"fmt"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
)

// soundtrack is a cut's soundtrack with its place in a ZIP.
type soundtrack struct {
	event
	level           float64 // dB
	fadeIn, fadeOut int64   // frames
}

// notInEDL describes the parts of a cut that only the OpenTimelineIO file carries.
func notInEDL(t *cut.Timeline) (parts []string) {
	seconds := func(frames int64) string { return fmt.Sprintf("%.2f s", float64(frames)/t.Rate.Float()) }
	if s := t.Soundtrack; s != nil && !s.Gap {
		parts = append(parts, fmt.Sprintf("the soundtrack (%s, from %s, at %g dB)", oneLine(s.Name), seconds(s.Start), s.Level))
	}
	if t.FadeIn > 0 {
		parts = append(parts, fmt.Sprintf("the fade from black (%s)", seconds(t.FadeIn)))
	}
	if t.FadeOut > 0 {
		parts = append(parts, fmt.Sprintf("the fade to black (%s)", seconds(t.FadeOut)))
	}
	return parts
}

// otioFades surrounds items with dissolves from and to nothing, which is black or silence.
func (t *timeline) otioFades(items []otioObject, in, out int64) (faded []otioObject) {
	dissolve := func(name string, before, after int64) otioObject {
		return otioNamed("Transition.1", name, otioObject{
			"transition_type": "SMPTE_Dissolve", "in_offset": otioTime(before, t.rate), "out_offset": otioTime(after, t.rate),
		})
	}
	if in > 0 {
		faded = append(faded, dissolve("Fade in", 0, in))
	}
	if faded = append(faded, items...); out > 0 {
		faded = append(faded, dissolve("Fade out", out, 0))
	}
	return faded
}

// otioSoundtrack returns the soundtrack's track. OpenTimelineIO has no standard for a level, so that is a marker.
func (t *timeline) otioSoundtrack() otioObject {
	s := t.soundtrack
	clip := t.otioClip(&s.event)
	clip["metadata"] = otioObject{"comfyume": otioObject{"level_db": s.level}}
	if s.level != 0 {
		text := fmt.Sprintf("Set this clip's level to %g dB", s.level)
		clip["markers"] = []otioObject{otioNamed("Marker.2", text, otioObject{
			"color": "YELLOW", "comment": text, "marked_range": otioRange(s.otioFrame(float64(s.In)), otioTime(1, t.rate)),
		})}
	}
	var children []otioObject
	if s.Start > 0 {
		children = append(children, t.otioGap("", s.Start))
	}
	children = append(children, t.otioFades([]otioObject{clip}, s.fadeIn, s.fadeOut)...)
	return otioItem("Track.1", "Soundtrack", otioObject{"kind": "Audio", "children": children})
}
