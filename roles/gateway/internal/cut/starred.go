package cut

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster/takes"
)

// RenderFolder is the subfolder of the output folder for rendered cuts. Starring a take there doesn't
// put it in the cut.
const RenderFolder = "cuts"

// starred makes a cut with one starred take of each shot, or its overnight final, in the order in which
// the shots were begun. It prefers a video to a still, and then the newest take.
func (l *library) starred(ctx context.Context) (Timeline, error) {
	var order []string
	candidates := map[string][]*source{} // by shot, the newest first
	for _, src := range slices.SortedFunc(maps.Values(l.sources), oldestFirst) {
		if src.take == nil || src.file.Place.Subfolder == RenderFolder {
			continue
		}
		key := cmp.Or(src.shot, src.id)
		if _, seen := candidates[key]; !seen {
			order, candidates[key] = append(order, key), nil
		}
		if src.starred() {
			candidates[key] = slices.Insert(candidates[key], 0, src)
			if final := l.finals[src.id]; final != nil {
				candidates[key] = slices.Insert(candidates[key], 0, final)
			}
		}
	}
	var clips []Clip
	var saved []shot
	for _, key := range order {
		if len(clips) == MaxClips {
			break
		}
		best, err := l.best(ctx, candidates[key])
		if err != nil {
			return Timeline{}, err
		}
		if best != nil && checkLimits(append(saved, best.saved)) == nil {
			clips, saved = append(clips, *best), append(saved, best.saved)
		}
	}
	return layOut(defaultTitle, clips), nil
}

// best returns the first video, or else the first still, or nil.
func (l *library) best(ctx context.Context, candidates []*source) (still *Clip, _ error) {
	for _, src := range candidates {
		switch c, err := l.clip(ctx, src.id); {
		case unusable(err):
		case err != nil:
			return nil, err
		case !c.Still:
			return &c, nil
		case still == nil:
			still = &c
		}
	}
	return still, nil
}

func (s *source) starred() bool { return s.take != nil && s.take.Mark == takes.Star }

// pairFinals finds each draft's newest overnight final that wasn't rejected. An overnight job renders
// every output of the draft's job again, so outputs are paired by their node and place in the batch.
func (l *library) pairFinals() {
	type output struct{ job, item string }
	made := map[output]string{}
	for _, src := range slices.SortedFunc(maps.Values(l.sources), oldestFirst) {
		made[output{src.file.Prompt, src.file.Item}] = src.id
		if src.take == nil || src.take.Mark == takes.Reject || src.take.Sequence != nil {
			continue
		}
		id := src.take.Provenance.FinalOf
		if draft := l.sources[id]; draft != nil {
			id = made[output{draft.file.Prompt, src.file.Item}]
		}
		if id != "" {
			l.finals[id] = src
		}
	}
	for id, final := range l.finals {
		final.finalOf = id
	}
}

func oldestFirst(a, b *source) int {
	return cmp.Or(cmp.Compare(a.file.Created, b.file.Created), cmp.Compare(a.file.Place.Path(), b.file.Place.Path()), cmp.Compare(a.id, b.id))
}
