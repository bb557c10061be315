package render

import (
	"cmp"
	"context"
	"math"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
)

// Costs, in the queue's unit.
const (
	startCost  = 20   // of starting ffmpeg
	decodeCost = 0.25 // of a megapixel
	audioCost  = 1    // of a second
	photoCost  = 45   // of decoding a megapixel of HEIC or AVIF
	turnCost   = 400  // about six seconds of 1080p
)

const keyFrameInterval = 24

// part is the frames of a clip that one run of ffmpeg encodes, counted in timeline frames.
type part struct {
	*cut.Clip
	offset, length int64
}

// startCostOf is the cost of a part before its first frame.
func startCostOf(clip *cut.Clip) float64 {
	if d := &clip.Description; d.Format == "heif" || d.Format == "avif" {
		return startCost + photoCost*float64(d.Width)*float64(d.Height)/1e6
	}
	return startCost
}

// frameCost is the cost of one timeline frame of a clip.
func (e *encoder) frameCost(clip *cut.Clip) float64 {
	pixels := float64(e.width * e.height)
	if !clip.Still && !clip.Gap {
		pixels += decodeCost * float64(clip.Description.Width) * float64(clip.Description.Height) * cmp.Or(clip.Description.Rate, clip.Rate).Float() / e.Rate.Float()
	}
	return pixels / 1e6
}

// partsOf splits a long clip, so that no turn is long.
func (e *encoder) partsOf(clip *cut.Clip) []part {
	size := keyFrameInterval * int64(math.Ceil(e.turnCost/e.frameCost(clip)/keyFrameInterval))
	parts := make([]part, max(1, clip.Length/size))
	for i := range parts {
		parts[i] = part{clip, int64(i) * size, size}
	}
	last := &parts[len(parts)-1]
	last.length = clip.Length - last.offset
	return parts
}

// steps returns the work that writes movieName and then calls deliver.
func (e *encoder) steps(deliver func(context.Context) error) (steps []step) {
	sounds := e.continuousSounds()
	for i := range e.Clips {
		clip := &e.Clips[i]
		for _, p := range e.partsOf(clip) {
			steps = append(steps, step{
				cost: startCostOf(clip) + float64(p.length)*e.frameCost(clip), frames: clip.Start + p.offset + p.length,
				run: func(ctx context.Context) error {
					if err := e.open(); err != nil {
						return err
					}
					if err := e.encodePart(ctx, p, sounds[i]); err != nil {
						return &clipError{number: i + 1, name: clip.Label(), err: err}
					}
					return nil
				},
			})
		}
	}
	return append(steps, step{
		cost: 2*startCost + audioCost*seconds(e.Timeline), frames: e.Frames(),
		run: func(ctx context.Context) error {
			if err := e.mux(ctx); err != nil {
				return err
			}
			return deliver(ctx)
		},
	})
}
