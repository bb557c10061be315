package sequence

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// JobTable gives read access to the jobs.
type JobTable interface {
	Jobs(func(*jobs.Table))
}

// span is a take with the lowest and highest number that the table gave its files.
type span struct {
	take      *Take
	key, shot string // as stored, and as listed
	moved     bool
	low, high int64
	ended     int64 // when its job ended, in milliseconds
}

// endedJob is a job whose results may have been deleted.
type endedJob struct {
	shot    string
	history cluster.Ref
	ended   int64
}

// number gives each take its number. The table numbers files, so a sequence of 121 frames uses up
// 121 numbers there and one here. Deleted takes leave a gap, as they do in the table. A deleted
// sequence leaves a gap of one for as long as its job is in the user's history.
func (g *Grouper) number(u cluster.User, all []Take, extraFrames func(history cluster.Ref) int64) {
	ended := g.endedJobs(u)
	shots := map[string][]span{}
	for i := range all {
		first := &all[i].Results[0]
		if first.Row.Provenance.Version { // It has its draft's number.
			continue
		}
		s := span{take: &all[i], key: first.Row.Shot, shot: cmp.Or(first.Shot, first.Row.Shot), low: first.Row.Number, high: first.Row.Number}
		if to := first.Row.Moved; to.Shot != "" {
			shots[to.Shot] = append(shots[to.Shot], span{&all[i], to.Shot, cmp.Or(first.MovedTo, to.Shot), true, to.Number, to.Number, to.At})
			s.take = &Take{} // it still uses up a number in its original shot
		}
		if s.low == 0 {
			continue
		}
		for _, r := range all[i].Results {
			if r.Row.Number > 0 {
				s.low, s.high = min(s.low, r.Row.Number), max(s.high, r.Row.Number)
			}
		}
		s.ended = cmp.Or(ended[first.File.Prompt].ended, first.File.Created)
		shots[first.Row.Shot] = append(shots[first.Row.Shot], s)
	}
	for i := range all {
		delete(ended, all[i].Results[0].File.Prompt)
	}
	deleted := map[string][]endedJob{} // by shot
	for _, j := range ended {
		deleted[j.shot] = append(deleted[j.shot], j)
	}
	for _, list := range deleted { // every gateway must get the same numbers
		slices.SortFunc(list, func(a, b endedJob) int {
			return cmp.Or(cmp.Compare(a.ended, b.ended), cmp.Compare(a.history, b.history))
		})
	}

	for shot, spans := range shots {
		slices.SortFunc(spans, func(a, b span) int {
			return cmp.Or(cmp.Compare(a.low, b.low), cmp.Compare(a.ended, b.ended))
		})
		var previous span
		var number, lastMove int64
		for i, s := range spans {
			gap := max(0, s.low-previous.high-1)
			for _, j := range deleted[shot] {
				if gap > 1 && j.ended >= previous.ended && j.ended <= s.ended {
					if extra := extraFrames(j.history); extra < gap {
						gap -= extra
					}
				}
			}
			number += gap + 1
			s.take.Number = number
			s.high = max(s.high, previous.high)
			if s.moved {
				lastMove = max(lastMove, previous.ended, s.ended)
			}
			spans[i].ended = max(s.ended, lastMove) // mergeShots needs them in order of time
			previous = s
		}
	}
	mergeShots(slices.Concat(slices.Collect(maps.Values(shots))...))
}

// mergeShots makes the numbers distinct in a shot that the table numbers under several keys, such as a template's
// former and present ids. Each take continues from the earlier takes of the other keys.
func mergeShots(spans []span) {
	slices.SortFunc(spans, func(a, b span) int {
		return cmp.Or(cmp.Compare(a.ended, b.ended), cmp.Compare(a.key, b.key), cmp.Compare(a.low, b.low))
	})
	type part struct{ shot, key string }
	highest := map[part]int64{}
	total := map[string]int64{} // of highest, by shot
	for _, s := range spans {
		p := part{s.shot, s.key}
		others := total[p.shot] - highest[p]
		highest[p] = max(highest[p], s.take.Number)
		total[p.shot] = others + highest[p]
		s.take.Number += others
	}
}

// endedJobs returns the user's finished jobs by prompt ID.
func (g *Grouper) endedJobs(u cluster.User) map[string]endedJob {
	out := map[string]endedJob{}
	if g.jobs == nil {
		return out
	}
	g.jobs.Jobs(func(t *jobs.Table) {
		for _, j := range t.Ended(u) {
			e := endedJob{shot: j.WorkflowID, ended: j.Ended}
			if j.Outputs > 1 { // otherwise it made no sequence, and its history need not be read
				e.history = j.History
			}
			out[j.ID.Prompt] = e
		}
	})
	return out
}
