package jobs

import (
	"math"
	"slices"
)

// Work is the size of a job, by which measured times are scaled to other settings. Zero is unknown.
type Work struct {
	Family string `cbor:"1,keyasint,omitempty"` // the same for prompts with the same node classes and models
	Pixels int64  `cbor:"2,keyasint,omitempty"` // of all frames together
	Steps  int64  `cbor:"3,keyasint,omitempty"`
}

// Scale returns how many times as long w takes as a measured job. Text encoding takes the same time at any
// size, and steps only affect sampling. Without a sampling phase, the whole time is scaled.
func (w Work) Scale(measured Work, p Phases) float64 {
	pixels, steps := ratio(w.Pixels, measured.Pixels), ratio(w.Steps, measured.Steps)
	if p.Sampling == 0 {
		return pixels * steps
	}
	scaled := float64(p.TextEncoding) + pixels*(steps*float64(p.Sampling)+float64(p.Decoding+p.Saving+p.Other))
	return scaled / float64(p.Total()-p.Loading)
}

// ratio is bounded, so that absurd settings can't overflow a forecast.
func ratio(a, b int64) float64 {
	if a <= 0 || b <= 0 {
		return 1
	}
	return min(float64(a)/float64(b), 10_000)
}

// sample describes a form by its newest run, or its newest warm run if it has one.
type sample struct {
	form   string
	work   Work
	phases Phases
	cold   bool
}

const formsPerFamily = 16

func (p *past) addSample(j *Job, cold bool) {
	family, same := j.Recipe.Work.Family, func(s sample) bool { return s.form == j.Form }
	if all := p.samples[family]; family != "" && (!cold || !slices.ContainsFunc(all, same)) {
		all = append(slices.DeleteFunc(all, same), sample{j.Form, j.Recipe.Work, j.Phases, cold})
		p.samples[family] = all[max(0, len(all)-formsPerFamily):]
	}
}

// skippedWork reports whether a job's time is no measure of its form. An older GPU machine doesn't set
// Cached, but its phases show that nothing was sampled.
func (p *past) skippedWork(j *Job) bool {
	sampled := func(s sample) bool { return s.phases.Sampling > 0 }
	return j.Cached || !j.Phases.IsZero() && j.Phases.Sampling == 0 && slices.ContainsFunc(p.samples[j.Recipe.Work.Family], sampled)
}

// SimilarRuns returns the runs of a form, or else of the form in its family that is nearest in size, with the
// factor by which to scale their running time. The runs must not be changed.
func (t *Table) SimilarRuns(form string, w Work) (runs []Run, scale float64) {
	if runs, scale = t.Runs(form), 1; len(runs) > 0 {
		return runs, scale
	}
	nearest := math.Inf(1)
	for _, s := range t.past.samples[w.Family] {
		factor := w.Scale(s.work, s.phases)
		distance := max(factor, 1/factor)
		if s.cold { // An unknown part of its time went to loading.
			distance *= 4
		}
		if distance <= nearest {
			nearest, runs, scale = distance, t.Runs(s.form), factor
		}
	}
	return runs, scale
}
