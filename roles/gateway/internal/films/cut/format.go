package cut

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// StandardRates returns the rates that editors offer for a timeline, in order of preference.
func StandardRates() []mediafile.Fraction {
	return []mediafile.Fraction{
		{Num: 24, Den: 1},
		{Num: 25, Den: 1},
		{Num: 24000, Den: 1001},
		{Num: 30, Den: 1},
		{Num: 30000, Den: 1001},
		{Num: 50, Den: 1},
		{Num: 60, Den: 1},
		{Num: 60000, Den: 1001},
	}
}

// standardRate returns the nearest standard rate, or 24 fps for a rate that is well below them all.
func standardRate(rate mediafile.Fraction) mediafile.Fraction {
	fps := rate.Float()
	if fps < 23.5 {
		return stillRate
	}
	return slices.MinFunc(StandardRates(), func(a, b mediafile.Fraction) int {
		return cmp.Compare(math.Abs(a.Float()-fps), math.Abs(b.Float()-fps))
	})
}

// format is a cut's frame rate and size: the film's, or its own if it was begun before cuts followed the film.
type format struct {
	FollowsFilm bool               `json:"follows_film,omitempty"`
	Rate        mediafile.Fraction `json:"rate,omitzero"`
	Width       int                `json:"width,omitempty"`
	Height      int                `json:"height,omitempty"`
}

func (f *format) valid() bool {
	return f.FollowsFilm || slices.Contains(StandardRates(), f.Rate) && min(f.Width, f.Height) > 0 && max(f.Width, f.Height) <= maxSide
}

// formatOfClips returns the format of a cut that was saved without one: the highest rate of its videos and the
// size of the largest, or else 24 fps and its first still's size. Gaps count as the clips that they were.
func formatOfClips(clips []Clip) format {
	var f format
	for i := range clips {
		if s := &clips[i].saved; !s.Still {
			rate := s.Rate
			if s.Variable {
				rate = mediafile.Fraction{Num: int64(math.Round(rate.Float())), Den: 1}
			}
			if rate.Float() > f.Rate.Float() {
				f.Rate = rate
			}
			if s.Width*s.Height > f.Width*f.Height {
				f.Width, f.Height = s.Width, s.Height
			}
		}
	}
	f.Rate = standardRate(f.Rate)
	if f.Width == 0 && len(clips) > 0 {
		f.Width, f.Height = clips[0].saved.Width, clips[0].saved.Height
	}
	if f.Width == 0 || f.Height == 0 {
		f.Width, f.Height = fullSize("")
	}
	return f
}

// fullSize returns the largest frame of a film's shape. A third of each side is an even number.
func fullSize(shape string) (width, height int) {
	switch shape {
	case "2.39:1":
		return 1920, 804
	case "4:3":
		return 1440, 1080
	case "1:1":
		return 1080, 1080
	case "9:16":
		return 1080, 1920
	}
	return 1920, 1080
}

// formatOfFilm returns the film's rate and shape. The size is a third or two thirds of the full one if every
// video fits into that, so that drafts render quickly. Stills count only in a cut without video.
func formatOfFilm(f *film.Film, clips []Clip) format {
	const tolerance = 1.03 // Models round their sizes up.
	width, height := fullSize(f.Shape)
	hasVideo := slices.ContainsFunc(clips, func(c Clip) bool { return !c.Still })
	thirds := 1
	for i := range clips {
		if s := &clips[i].saved; !s.Still || !hasVideo {
			scale := max(float64(s.Width)/float64(width), float64(s.Height)/float64(height))
			thirds = max(thirds, min(3, int(math.Ceil(3*scale/tolerance))))
		}
	}
	return format{true, mediafile.Fraction{Num: int64(f.FPS), Den: 1}, width * thirds / 3, height * thirds / 3}
}

// layOut places clips in a saved format, which is nil if the cut was saved without one.
func (l *library) layOut(title string, clips []Clip, saved *format) Timeline {
	switch {
	case l.film.OwnCutFormat && saved == nil && len(clips) > 0:
		return layOut(title, clips)
	case !l.film.OwnCutFormat || saved == nil || saved.FollowsFilm:
		return layOutIn(formatOfFilm(&l.film, clips), title, clips)
	}
	return layOutIn(*saved, title, clips)
}

// savedFormat returns what a document records of the timeline's format.
func (t *Timeline) savedFormat() *format {
	if t.followsFilm {
		return &format{FollowsFilm: true}
	}
	return &format{Rate: t.Rate, Width: t.Width, Height: t.Height}
}

// formatToSave returns the format for an edit of a stored cut, which may be nil. Editing never changes the format.
func (l *library) formatToSave(ctx context.Context, stored *document) *format {
	switch {
	case !l.film.OwnCutFormat:
		return &format{FollowsFilm: true}
	case stored == nil:
		t := l.starred(ctx)
		return t.savedFormat()
	case stored.Format != nil:
		return stored.Format
	}
	t := l.resolve(ctx, stored)
	return t.savedFormat()
}
