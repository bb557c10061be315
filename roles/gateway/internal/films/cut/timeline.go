// Package cut edits a film's cut: takes and uploads in order, trimmed, with hard cuts. ui/desk/js/cut/cut-timeline.js
// repeats its timing.
//
// Package film stores the cut. It names files by IDs that depend on their content, and is only ever resolved against
// its owner's files. Anything else is a gap.
package cut

import (
	"cmp"
	"fmt"
	"math"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Limits of a cut.
const (
	MaxClips   = 200
	MaxMinutes = 30
)

// stillRate counts a still's length.
var stillRate = mediafile.Fraction{Num: 24, Den: 1}

// Timeline is a cut with its files and timing resolved. Its rate is one of StandardRates.
type Timeline struct {
	Film          string        // its ID
	Outline       *film.Outline // the rest of the film, for a render's version
	Title         string
	Rate          mediafile.Fraction
	Width, Height int
	Clips         []Clip
	// FadeIn and FadeOut count frames within the first and the last clip. The first or last frame is black.
	FadeIn, FadeOut int64
	Soundtrack      *Soundtrack // nil if there is none, or none of it is within the timeline

	followsFilm bool
	finish      finish
	declined    []string // keys of updates
}

// Clip is one shot of a Timeline.
type Clip struct {
	Name        string
	Number      int                   // of its shot on the Film page, or 0
	Take        string                // the take's ID, or "" for an upload or a gap
	Upload      string                // the upload's path in the input folder, or ""
	File        files.File            // File.Place.Path() is its path and File.Ref its blob; zero for a gap
	Description mediafile.Description // zero for a gap

	// Rate is the unit of In and Out: the video's own rate, or 24 fps for a still. A video with a
	// variable rate is counted at its timeline's, so that it is resampled only once.
	Rate          mediafile.Fraction
	In, Out       int64 // source frames; Out is exclusive
	Start, Length int64 // timeline frames
	Still         bool  // one image, held for Length
	Muted         bool
	Fill          bool  // it is cropped slightly, to avoid thin bars
	Draft         bool  // its take is a draft, and no full render is used in its place
	Gap           bool  // the file was deleted, replaced or lost; the clip keeps its length
	EndsEarly     int64 // timeline frames in which the next clip shows its saved trim's last frame; see moveJoins

	saved      shot
	origin     origin
	unreadable bool // the file exists but can't be read now; the clip has only what was saved
}

// Label returns the clip's name, after its shot's number if it has one.
func (c *Clip) Label() string {
	if c.Number == 0 {
		return c.Name
	}
	return fmt.Sprintf("Shot %d (%s)", c.Number, c.Name)
}

// IsTitleCard reports whether the Cut page drew this still from text.
func (c *Clip) IsTitleCard() bool { return c.saved.Card != "" }

// Available returns the length of the clip's file at the clip's Rate. It is at least Out.
func (c *Clip) Available() int64 { return max(c.Out, cmp.Or(c.saved.Frames, c.Description.Frames)) }

// FileOut returns Out as the clip's Description counts frames.
func (c *Clip) FileOut() int64 { return c.Out * c.Description.Frames / max(1, c.Available()) }

// checkReadable returns an error that names the first shot whose file can't be read.
func (t Timeline) checkReadable() error {
	for i := range t.Clips {
		if t.Clips[i].unreadable {
			return ErrUnreadable(t.Clips[i].Label())
		}
	}
	if t.Soundtrack != nil && t.Soundtrack.unreadable {
		return ErrUnreadable(t.Soundtrack.Name)
	}
	return nil
}

// Frames returns the timeline's length.
func (t Timeline) Frames() int64 {
	if len(t.Clips) == 0 {
		return 0
	}
	last := &t.Clips[len(t.Clips)-1]
	return last.Start + last.Length
}

// SourceFrame returns the frame of a clip's file that is shown at timeline frame clip.Start+i, for i
// from 0 to clip.Length-1. Like OpenTimelineIO, it rescales the time, adds the clip's Phase and rounds down.
// It is 0 for a still.
func (t Timeline) SourceFrame(clip Clip, i int64) int64 {
	if clip.Still {
		return 0
	}
	num, den := clip.Rate.Num*t.Rate.Den, clip.Rate.Den*t.Rate.Num
	return clip.In + (i*num+t.Phase(clip)*den/PhaseUnits)/den
}

// PhaseUnits is the number of units of Phase in one source frame.
const PhaseUnits = 1000

// Phase returns how far into its first frame a clip starts: just enough to end on its last frame. A clip over
// 30% faster than the timeline can't always show both, so it ends wherever its length takes it.
func (t Timeline) Phase(clip Clip) int64 {
	num, den := clip.Rate.Num*t.Rate.Den, clip.Rate.Den*t.Rate.Num
	tooFast, measured := 10*num > 13*den, isMeasuredRate(clip.Rate)
	if clip.Still || tooFast && !measured {
		return 0
	}
	reach, last := (clip.Length-1)*num, clip.Out-clip.In-1
	if tooFast {
		last = rescale(clip.Length-1, t.Rate, clip.Rate)
	}
	var phase int64
	shortfall := last*den - reach
	units := max(shortfall, -shortfall) * PhaseUnits / den
	if shortfall > 0 {
		phase = units + 1
	}
	if measured { // Editors measure a slightly different rate, so both ends stay clear of a frame's boundary.
		phase += min(PhaseUnits/4, (PhaseUnits-units)/2)
	}
	return phase
}

// isMeasuredRate reports whether a rate is an average of uneven frames: not an NTSC rate, and not a simple
// ratio such as that of an animation's whole milliseconds.
func isMeasuredRate(rate mediafile.Fraction) bool {
	return rate.Num > 1000 && (rate.Den != 1001 || rate.Num%3000 != 0)
}

// layOut places clips in the format that they imply.
func layOut(title string, clips []Clip) Timeline { return layOutIn(formatOfClips(clips), title, clips) }

func layOutIn(f format, title string, clips []Clip) Timeline {
	t := Timeline{Title: title, Rate: f.Rate, Width: f.Width, Height: f.Height, Clips: clips, followsFilm: f.FollowsFilm}
	var start int64
	for i := range clips {
		c := &clips[i]
		if c.Description.Variable {
			c.recount(c.saved, t.Rate)
		}
		c.Fill = c.saved.Fill && t.nearlyFits(c)
		c.Start, c.Length = start, max(1, rescale(c.Out-c.In, c.Rate, t.Rate))
		start += c.Length
	}
	return t
}

// nearlyFits reports whether a clip would have bars that cropping it by about 5% removes.
func (t *Timeline) nearlyFits(c *Clip) bool {
	ratio := float64(c.saved.Width*t.Height) / float64(c.saved.Height*t.Width)
	bars := max(float64(t.Width)*(1-ratio), float64(t.Height)*(1-1/ratio)) // pixels
	return !c.Gap && bars > 1 && max(ratio, 1/ratio) <= 1.055
}

// recount counts a video at another rate, with a trim's start and length to the nearest frame.
func (c *Clip) recount(trim shot, rate mediafile.Fraction) {
	frames := max(1, int64(math.Round(c.Description.Seconds*rate.Float())))
	length := min(frames, max(1, rescale(trim.Out-trim.In, trim.Rate, rate)))
	if trim.In == 0 && trim.Out == trim.Frames {
		length = frames
	}
	c.In = min(rescale(trim.In, trim.Rate, rate), frames-1)
	c.Rate, c.Out = rate, min(frames, c.In+length)
	c.saved.Rate, c.saved.Frames, c.saved.In, c.saved.Out = rate, frames, c.In, c.Out
}

// rescale converts a number of frames to another rate, rounding to the nearest frame.
func rescale(frames int64, from, to mediafile.Fraction) int64 {
	num, den := frames*to.Num*from.Den, to.Den*from.Num
	return (2*num + den) / (2 * den)
}

var errTooManyClips = cluster.Errorf(cluster.Invalid, "A cut can have up to %d clips.", MaxClips)

// checkLimits refuses a cut that is too long. It opens no files.
func checkLimits(shots []shot) error {
	if len(shots) > MaxClips {
		return errTooManyClips
	}
	if secondsOf(shots) > MaxMinutes*60+0.001 {
		return cluster.Errorf(cluster.Invalid, "A cut can be up to %d minutes long.", MaxMinutes)
	}
	return nil
}

func secondsOf(shots []shot) (seconds float64) {
	for i := range shots {
		seconds += float64(shots[i].Out-shots[i].In) / shots[i].Rate.Float()
	}
	return seconds
}
