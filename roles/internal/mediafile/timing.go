package mediafile

import (
	"cmp"
	"fmt"
	"math"
)

// Fraction is a ratio in lowest terms. The zero value is no ratio.
type Fraction struct {
	Num int64 `json:"num"`
	Den int64 `json:"den"`
}

// Float returns 0 for the zero value.
func (f Fraction) Float() float64 {
	if f.Den == 0 {
		return 0
	}
	return float64(f.Num) / float64(f.Den)
}

// fractionOf recovers the ratio of integers that a positive value was computed from, by continued fractions.
func fractionOf(value float64) Fraction {
	if !(value > 1e-6 && value < 1e6) {
		return Fraction{}
	}
	previous, f := Fraction{0, 1}, Fraction{1, 0}
	for rest := value; math.Abs(f.Float()-value) > value*1e-11; {
		whole := math.Floor(rest + 1e-9)
		previous, f = f, Fraction{int64(whole)*f.Num + previous.Num, int64(whole)*f.Den + previous.Den}
		if rest-whole < 1e-9 {
			break
		}
		rest = 1 / (rest - whole)
	}
	return f
}

// Timecode is a SMPTE timecode. The zero value is no timecode.
type Timecode struct {
	Frame     int64 // the number of frames since 00:00:00:00
	Base      int64 // frame labels in a second, such as 30 for 29.97 fps
	DropFrame bool
}

// dropped returns how many labels are skipped at the start of each minute but every tenth.
func (t Timecode) dropped() int64 {
	if !t.DropFrame {
		return 0
	}
	return t.Base / 30 * 2
}

// Label returns the whole seconds and the frames that the timecode displays.
func (t Timecode) Label() (seconds, frames int64) {
	if t.Base <= 0 {
		return 0, 0
	}
	drop := t.dropped()
	minute := 60*t.Base - drop
	tens, rest := t.Frame/(10*minute+drop), t.Frame%(10*minute+drop)
	label := t.Frame + 9*drop*tens + drop*(max(0, rest-drop)/minute)
	return label / t.Base, label % t.Base
}

// String returns HH:MM:SS:FF, with a semicolon before the frames for drop frame, or "" for no timecode.
func (t Timecode) String() string {
	if t.Base <= 0 {
		return ""
	}
	separator := ':'
	if t.DropFrame {
		separator = ';'
	}
	s, frames := t.Label()
	return fmt.Sprintf("%02d:%02d:%02d%c%02d", s/3600, s/60%60, s%60, separator, frames)
}

// MarshalText implements encoding.TextMarshaler.
func (t Timecode) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// newTimecode wraps at midnight, and ignores drop frame at rates that do not have it.
func newTimecode(frame, base int64, dropFrame bool) Timecode {
	if base <= 0 || base > maxRate {
		return Timecode{}
	}
	t := Timecode{Base: base, DropFrame: dropFrame && base%30 == 0}
	day := 24 * (3600*base - 54*t.dropped())
	t.Frame = (frame%day + day) % day
	return t
}

// ParseTimecode returns the zero value if text is not a timecode at that rate.
func ParseTimecode(text string, rate Fraction) Timecode {
	base := int64(math.Round(rate.Float()))
	var h, m, s, f uint8
	var separator rune
	if _, err := fmt.Sscanf(text, "%d:%d:%d%c%d", &h, &m, &s, &separator, &f); err != nil || m > 59 || s > 59 || int64(f) >= base {
		return Timecode{}
	}
	t := newTimecode(0, base, separator != ':')
	minutes := 60*int64(h) + int64(m)
	return newTimecode((60*minutes+int64(s))*base+int64(f)-t.dropped()*(minutes-minutes/10), base, t.DropFrame)
}

// timing accumulates the durations of a track's frames, in seconds.
type timing struct {
	frames            int64
	total, last       float64
	shortest, longest float64 // of all but the last frame, whose duration muxers often guess
	low, high         float64 // the steady durations that would start every frame within half a frame of its time
}

func (t *timing) add(count int64, each float64) {
	if count <= 0 {
		return
	}
	if t.frames > 0 {
		t.observe(t.last)
		t.low = max(t.low, t.total/(float64(t.frames)+0.5))
		t.high = min(cmp.Or(t.high, math.Inf(1)), t.total/(float64(t.frames)-0.5))
	}
	if count > 1 {
		t.observe(each)
	}
	t.frames += count
	t.total += float64(count) * each
	t.last = each
}

func (t *timing) observe(duration float64) {
	if t.longest == 0 || duration < t.shortest {
		t.shortest = duration
	}
	t.longest = max(t.longest, duration)
}

// describe sets the frames, length and rate. It treats small differences between frames as rounding
// by a coarse time base, unless they add up.
func (t *timing) describe(d *Description) {
	d.Frames, d.Seconds, d.Rate = t.frames, t.total, fractionOf(float64(t.frames)/t.total)
	mean := (t.total - t.last) / float64(t.frames-1)
	d.Variable = t.longest-t.shortest > max(t.shortest/10, 0.0011) || t.high > 0 && (mean < t.low || mean > t.high)
	if d.Variable {
		d.PeakRate = fractionOf(1 / t.shortest)
	} else if t.frames > 1 {
		d.setRate(nominalRate(float64(t.frames-1), t.total-t.last, t.longest-t.shortest))
	}
}

func (d *Description) setRate(rate float64) {
	d.Rate, d.Seconds = fractionOf(rate), float64(d.Frames)/rate
}

// nominalRate returns the whole or NTSC rate that explains the measurement best, provided that it
// does so within jitter seconds. Otherwise it returns the measured rate.
func nominalRate(frames, seconds, jitter float64) float64 {
	best, tolerance := frames/seconds, jitter+1e-6
	whole := math.Round(best)
	for _, rate := range []float64{whole, whole * 1000 / 1001} {
		if off := math.Abs(frames/rate - seconds); off < tolerance {
			best, tolerance = rate, off
		}
	}
	return best
}
