package jobs

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Phases divides time on a GPU by activity, in milliseconds. The zero value means "not measured".
type Phases struct {
	Loading      int64 `cbor:"1,keyasint,omitempty" json:"loading"`
	TextEncoding int64 `cbor:"2,keyasint,omitempty" json:"text_encoding"`
	Sampling     int64 `cbor:"3,keyasint,omitempty" json:"sampling"`
	Decoding     int64 `cbor:"4,keyasint,omitempty" json:"decoding"`
	Saving       int64 `cbor:"5,keyasint,omitempty" json:"saving"`
	Other        int64 `cbor:"6,keyasint,omitempty" json:"other"`
}

// maxPhase bounds one phase of one job: a week.
const maxPhase = 7 * 24 * 60 * minuteMillis

func (p *Phases) parts() []*int64 {
	return []*int64{&p.Loading, &p.TextEncoding, &p.Sampling, &p.Decoding, &p.Saving, &p.Other}
}

// IsZero reports whether nothing was measured.
func (p Phases) IsZero() bool { return p == Phases{} }

// Total returns the sum of all phases.
func (p Phases) Total() (sum int64) {
	for _, part := range p.parts() {
		sum += *part
	}
	return sum
}

// Plus returns the sum of p and q, phase by phase.
func (p Phases) Plus(q Phases) Phases {
	more := q.parts()
	for i, part := range p.parts() {
		*part += *more[i]
	}
	return p
}

// Bounded limits each of a job's phases to a plausible range.
func (p Phases) Bounded() Phases {
	for _, part := range p.parts() {
		*part = max(0, min(*part, maxPhase))
	}
	return p
}

// Fit makes a job's phases add up to total. The worker measured them with its own clock, so a
// shortfall is added to Other, and an excess shrinks every phase in proportion.
func (p Phases) Fit(total int64) Phases {
	p = p.Bounded()
	measured := p.Total()
	if measured == 0 || total <= 0 {
		return Phases{}
	}
	if measured <= total {
		p.Other += total - measured
		return p
	}
	parts := p.parts()
	for _, part := range parts {
		*part = (*part*total + measured - 1) / measured // rounded up, so that a short phase stays visible
	}
	for p.Total() > total {
		*slices.MaxFunc(parts, func(a, b *int64) int { return cmp.Compare(*a, *b) })--
	}
	return p
}

// WithoutPhases returns the command for servers below level 13, which would drop the field.
func (c *Finish) WithoutPhases() cluster.Command {
	older := *c
	older.Phases = Phases{}
	return &older
}
