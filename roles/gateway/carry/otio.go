package carry

import (
	"encoding/json"
	"math"
	"path"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// otioObject is an object in OpenTimelineIO's JSON. Its keys are written in sorted order, which puts
// OTIO_SCHEMA first.
type otioObject map[string]any

// otio writes the timeline in the format of OpenTimelineIO 0.15 and later, with one video track,
// its audio track and the soundtrack. Media is linked relative to the root of the ZIP.
func (t *timeline) otio() []byte {
	var video, audio []otioObject
	hasAudio := false
	for i := range t.events {
		e := &t.events[i]
		picture, sound := t.otioGap(e.Name, e.Length), t.otioGap("", e.Length)
		if !e.Gap {
			picture = t.otioClip(e)
			picture["markers"] = e.otioMarkers(t.sourceStart(e))
		}
		if e.Fill {
			picture["metadata"] = otioObject{"comfyume": otioObject{"fill": true}}
		}
		if !e.Gap && !e.Muted && e.Description.Audio.Channels > 0 {
			sound, hasAudio = t.otioClip(e), true
		}
		video, audio = append(video, picture), append(audio, sound)
	}
	tracks := []otioObject{otioItem("Track.1", "V1", otioObject{"kind": "Video", "children": t.otioFades(video, t.fadeIn, t.fadeOut)})}
	if hasAudio {
		tracks = append(tracks, otioItem("Track.1", "A1", otioObject{"kind": "Audio", "children": audio}))
	}
	if t.soundtrack != nil {
		tracks = append(tracks, t.otioSoundtrack())
	}
	raw, err := json.MarshalIndent(otioNamed("Timeline.1", t.title, otioObject{
		"global_start_time": otioTime(int64(math.Round(startHour*3600*labelRate(t.rate))), t.rate),
		"tracks":            otioItem("Stack.1", "tracks", otioObject{"children": tracks}),
	}), "", " ")
	if err != nil {
		panic(err) // the object holds only strings and finite numbers
	}
	return append(raw, '\n')
}

func (t *timeline) otioGap(name string, frames int64) otioObject {
	return otioItem("Gap.1", name, otioObject{"source_range": otioRange(otioTime(0, t.rate), otioTime(frames, t.rate))})
}

// otioClip counts the start in source frames and the duration in timeline frames, so that every cut
// falls on a whole frame. Editors relink a clip by its name.
func (t *timeline) otioClip(e *event) otioObject {
	return otioItem("Clip.2", e.at.Clip, otioObject{
		"source_range":               otioRange(e.otioFrame(t.sourceStart(e)), otioTime(e.Length, t.rate)),
		"media_references":           otioObject{"DEFAULT_MEDIA": e.otioMedia()},
		"active_media_reference_key": "DEFAULT_MEDIA",
	})
}

// sourceStart returns an event's in point plus its phase, in source frames.
func (t *timeline) sourceStart(e *event) float64 {
	return float64(e.In) + float64(cut.Timeline{Rate: t.rate}.Phase(e.Clip))/cut.PhaseUnits
}

// otioFrame returns the time of a source frame, which counts from the media's own timecode.
func (e *event) otioFrame(frame float64) otioObject {
	if first := e.firstTimecode(); first.Base > 0 {
		frame += math.Round(float64(first.Frame) * labelRate(e.Rate) / float64(first.Base))
	}
	return otioTime(frame, e.Rate)
}

// otioURL escapes only what would change a path's meaning. Some readers decode a URL and others use it as a path.
var otioURL = strings.NewReplacer("%", "%25", "#", "%23", ";", "%3B")

func (e *event) otioMedia() otioObject {
	available := otioRange(e.otioFrame(0), otioTime(e.Available(), e.Rate))
	if first, ok := sequence.ParseFrame(path.Base(e.at.Path)); ok && e.at.frames != nil {
		return otioNamed("ImageSequenceReference.1", e.at.Clip, otioObject{
			"available_range": available, "target_url_base": otioURL.Replace(path.Dir(e.at.Path)) + "/",
			"name_prefix": otioURL.Replace(first.Stem), "name_suffix": first.Ext, "start_frame": first.Number(), "frame_step": 1,
			"frame_zero_padding": len(first.Digits), "rate": e.Rate.Float(), "missing_frame_policy": "hold",
		})
	}
	return otioNamed("ExternalReference.1", e.at.Clip, otioObject{"available_range": available, "target_url": otioURL.Replace(e.at.Path)})
}

// otioMarkers joins the markers of one frame, because editors keep only one. None precedes start.
func (e *event) otioMarkers(start float64) []otioObject {
	out := []otioObject{}
	byFrame := map[int64]otioObject{}
	add := func(frame int64, colour, text string) {
		if m := byFrame[frame]; m != nil {
			text = m["name"].(string) + " / " + text
			m["name"], m["comment"] = text, text
			return
		}
		byFrame[frame] = otioNamed("Marker.2", text, otioObject{
			"color": colour, "comment": text, "marked_range": otioRange(e.otioFrame(max(start, float64(frame))), otioTime(1, e.Rate)),
		})
		out = append(out, byFrame[frame])
	}
	for _, note := range footageNotes(&e.Clip, e.removedTimecode) {
		add(e.In, "YELLOW", note)
	}
	if e.note != "" {
		add(e.In, "YELLOW", "Note: "+oneLine(e.note))
	}
	for _, m := range e.markers {
		add(m.frame, m.colour(), m.text())
	}
	return out
}

func otioNamed(schema, name string, o otioObject) otioObject {
	o["OTIO_SCHEMA"], o["name"], o["metadata"] = schema, name, otioObject{}
	return o
}

func otioItem(schema, name string, o otioObject) otioObject {
	o["effects"], o["markers"], o["enabled"] = []otioObject{}, []otioObject{}, true
	if _, ok := o["source_range"]; !ok {
		o["source_range"] = nil
	}
	return otioNamed(schema, name, o)
}

func otioTime[N int | int64 | float64](frames N, rate mediafile.Fraction) otioObject {
	return otioObject{"OTIO_SCHEMA": "RationalTime.1", "value": frames, "rate": rate.Float()}
}

func otioRange(start, duration otioObject) otioObject {
	return otioObject{"OTIO_SCHEMA": "TimeRange.1", "start_time": start, "duration": duration}
}
