package cut

import (
	"cmp"
	"context"
	"math"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

const (
	maxFadeSeconds  = 30
	maxSoundSeconds = 24 * 3600
	minLevel        = -60  // dB
	maxCard         = 2000 // bytes
)

// finish holds a saved cut's soundtrack and fades. Times are in seconds, so they survive a change of rate.
type finish struct {
	Soundtrack *soundtrack `json:"soundtrack,omitempty"`
	FadeIn     float64     `json:"fade_in,omitempty"`  // from black
	FadeOut    float64     `json:"fade_out,omitempty"` // to black
}

type soundtrack struct {
	ID      string  `json:"id"` // of an upload or a take
	Name    string  `json:"name"`
	Offset  float64 `json:"offset"` // where it starts in the cut; a negative one skips its opening
	Level   float64 `json:"level"`  // dB
	FadeIn  float64 `json:"fade_in"`
	FadeOut float64 `json:"fade_out"`
	Seconds float64 `json:"seconds"` // of the whole file, as the browser measured it; 0 if unknown
}

func (f *finish) validate() error {
	s := cmp.Or(f.Soundtrack, &soundtrack{})
	s.Name = oneLine(s.Name)
	switch {
	case min(f.FadeIn, f.FadeOut, s.FadeIn, s.FadeOut) < 0 || max(f.FadeIn, f.FadeOut, s.FadeIn, s.FadeOut) > maxFadeSeconds:
		return cluster.Errorf(cluster.Invalid, "A fade can be 0 to %d seconds long.", maxFadeSeconds)
	case f.Soundtrack != nil && (s.ID == "" || len(s.ID) > maxName):
		return cluster.Errorf(cluster.Invalid, "The soundtrack needs the ID of an audio file.")
	case s.Level < minLevel || s.Level > 0:
		return cluster.Errorf(cluster.Invalid, "The soundtrack's level must be between %d and 0 dB.", minLevel)
	case s.Seconds < 0 || max(s.Seconds, math.Abs(s.Offset)) > maxSoundSeconds:
		return cluster.Errorf(cluster.Invalid, "The soundtrack's offset and length must be within 24 hours.")
	}
	return nil
}

// Soundtrack is the part of an audio file that plays under a timeline. Its Clip counts at the timeline's rate.
type Soundtrack struct {
	Clip
	Level           float64 // dB, at most 0
	FadeIn, FadeOut int64   // frames; linear, and never overlapping
}

// isSound reports whether a file can be the soundtrack. One that can't be read now isn't ruled out.
func (l *library) isSound(ctx context.Context, src *source) bool {
	if takes.KindOf(src.file.Place.Name) == "sound" { // Cover art can be a video track.
		return true
	}
	d, err := l.describe(ctx, src.file)
	return err != nil || d.Kind == mediafile.KindAudio
}

// applyFinish adds the fades and the soundtrack to a timeline whose clips are placed.
func (l *library) applyFinish(ctx context.Context, t *Timeline, f finish) {
	t.finish = f
	if len(t.Clips) == 0 {
		return
	}
	frames := func(seconds float64) int64 { return int64(math.Floor(seconds*t.Rate.Float() + 0.5)) }
	// A fade stays within its shot, as it must in an editor.
	first, last := t.Clips[0].Length-1, t.Clips[len(t.Clips)-1].Length-1
	if len(t.Clips) == 1 && f.FadeIn > 0 && f.FadeOut > 0 {
		first, last = first/2, last/2
	}
	t.FadeIn, t.FadeOut = min(frames(f.FadeIn), first), min(frames(f.FadeOut), last)
	if f.Soundtrack == nil {
		return
	}
	saved, offset := *f.Soundtrack, frames(f.Soundtrack.Offset)
	c := Clip{Name: saved.Name, Rate: t.Rate, Start: max(0, offset), In: max(0, -offset), Gap: true}
	if src := l.sources[saved.ID]; src != nil && l.isSound(ctx, src) {
		d, err := l.describe(ctx, src.file)
		c.Name, c.File, c.Description, c.Gap, c.unreadable = oneLine(src.name), src.file, d, false, err != nil
		if c.Take = saved.ID; src.take == nil {
			c.Take, c.Upload = "", src.file.Place.Path()
		}
		saved.Name, saved.Seconds = c.Name, cmp.Or(saved.Seconds, min(d.Audio.Seconds, maxSoundSeconds))
	}
	t.finish.Soundtrack = &saved
	if c.Length = t.Frames() - c.Start; saved.Seconds > 0 {
		c.Length = min(c.Length, frames(saved.Seconds)-c.In)
	}
	if c.Out = c.In + c.Length; c.Length > 0 {
		fadeIn := min(frames(saved.FadeIn), c.Length)
		t.Soundtrack = &Soundtrack{c, saved.Level, fadeIn, min(frames(saved.FadeOut), c.Length-fadeIn)}
	}
}
