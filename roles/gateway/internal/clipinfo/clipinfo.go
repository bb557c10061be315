// Package clipinfo reads the length, frame rate, size and audio channels of an MP4, QuickTime,
// WebM or Matroska file without decoding it. Files are untrusted: time and memory are bounded
// whatever they contain.
package clipinfo

import (
	"errors"
	"io"
	"math"
)

// Info describes a clip's first video track and first audio track.
type Info struct {
	Frames   int64
	Seconds  float64
	Rate     float64 // frames per second; the average if Variable
	Variable bool    // the frames differ in duration
	Channels int     // 0 without audio

	Width, Height int // in pixels as stored, before any rotation; 0 if the file does not say
}

// ErrUnreadable is returned for a file of another format, a corrupt one, or one without video.
var ErrUnreadable = errors.New("no readable video track")

// Limits of what counts as a clip.
const (
	maxRate    = 1000
	maxSeconds = 7 * 24 * 3600
)

// Read inspects a file of the given size.
func Read(file io.ReaderAt, size int64) (Info, error) {
	var magic [4]byte
	if _, err := file.ReadAt(magic[:], 0); err != nil {
		return Info{}, errors.Join(ErrUnreadable, err)
	}
	read := readMP4
	if string(magic[:]) == "\x1a\x45\xdf\xa3" {
		read = readMatroska
	}
	info, err := read(io.NewSectionReader(file, 0, size))
	if err != nil {
		return Info{}, errors.Join(ErrUnreadable, err)
	}
	// Written so that NaN fails too.
	valid := info.Frames > 0 && info.Seconds > 0 && info.Seconds <= maxSeconds && info.Rate > 0 && info.Rate <= maxRate
	if !valid {
		return Info{}, ErrUnreadable
	}
	return info, nil
}

// timing accumulates the durations of a track's frames, in seconds.
type timing struct {
	frames            int64
	total, last       float64
	shortest, longest float64 // of all but the last frame, whose duration muxers often guess
}

func (t *timing) add(count int64, each float64) {
	if count <= 0 {
		return
	}
	if t.frames > 0 {
		t.observe(t.last)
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

// info treats small differences between frames as rounding by a coarse time base.
func (t *timing) info() Info {
	info := Info{Frames: t.frames, Seconds: t.total, Rate: float64(t.frames) / t.total}
	info.Variable = t.longest-t.shortest > max(t.shortest/10, 0.0011)
	if !info.Variable && t.frames > 1 {
		info.Rate = nominalRate(float64(t.frames-1), t.total-t.last, t.longest-t.shortest)
		info.Seconds = float64(t.frames) / info.Rate
	}
	return info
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
