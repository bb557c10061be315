package cut

import (
	"cmp"
	"context"
	"math"
	"slices"
)

// origin is the frame of another take on which a continued take starts.
type origin struct {
	Take  string `json:"id"` // as a cut stores it, whichever version is in use
	Frame int64  `json:"frame"`
}

// originOf returns the zero value unless a clip is a continued take with audio.
func (l *library) originOf(ctx context.Context, c *Clip) origin {
	if c.Description.Audio.Channels == 0 {
		return origin{}
	}
	from := l.continuedFrom(ctx, c)
	if from.Take == "" {
		return origin{}
	}
	return origin{cmp.Or(from.Draft, l.stored(from.Take)), from.Frame}
}

// continuedClips returns the indexes of the clips whose origin is the previous clip's last frame.
func (l *library) continuedClips(t *Timeline) (indexes []int) {
	for i := 1; i < len(t.Clips); i++ {
		previous := &t.Clips[i-1]
		if previous.Take != "" && t.Clips[i].origin == (origin{l.stored(previous.Take), previous.Out - 1}) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// moveJoins takes the frame that each of these clips shares with the previous one from the later clip, because a
// model's audio can end before its last frame does. The two clips keep their combined length, so no other clip moves.
//
// It is the last step for a timeline that is rendered or exported. Edits, comments and broken joins use the saved trims.
func (t *Timeline) moveJoins(continued []int) {
	hasEvenFrames := func(c *Clip) bool { return !c.Gap && !c.Still && !c.Description.Variable }
	for i := 1; i < len(t.Clips); i++ {
		previous, c := &t.Clips[i-1], &t.Clips[i]
		if !slices.Contains(continued, i) || c.In != 1 || !hasEvenFrames(previous) || !hasEvenFrames(c) {
			continue
		}
		kept := rescale(previous.Out-1-previous.In, previous.Rate, t.Rate)
		longest := int64(math.Ceil(float64(c.Out*t.Rate.Num*c.Rate.Den) / float64(t.Rate.Den*c.Rate.Num))) // that stays within its out point
		if moved := min(previous.Length-kept, longest-c.Length); kept > 0 && moved > 0 {
			previous.Out, previous.Length, previous.EndsEarly = previous.Out-1, previous.Length-moved, moved
			c.In, c.Start, c.Length = 0, c.Start-moved, c.Length+moved
		}
	}
}

// movedJoins returns the indexes of the clips that moveJoins has lengthened.
func (t *Timeline) movedJoins() (indexes []int) {
	for i := 1; i < len(t.Clips); i++ {
		if t.Clips[i-1].EndsEarly > 0 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
