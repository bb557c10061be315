package mediafile

import (
	"cmp"
	"math"
	"slices"
)

// Limits of what is read from an MP4 file.
const (
	maxBoxes    = 200_000 // a fragmented file has six per fragment
	maxDepth    = 8
	maxBoxBytes = 8 << 20
	maxParsed   = 16 << 20 // bytes of all boxes that are decoded
	maxEdited   = 1 << 18  // frames whose times are compared with an edit list
)

type mp4Track struct {
	id              int64
	handler         string
	timescale       float64
	edited          float64 // length after its edit list, in the movie's timescale; 0 without one
	delay           float64 // before its first edit, in the same unit
	defaultDuration int64   // of a sample in a fragment
	rotation        int
	entry           fields // the first sample description, from its box header
	firstChunk      int64  // its offset in the file
	timing          timing
	edits           int    // that show media
	editStart       int64  // of the last of those, in the track's timescale
	stts, ctts      fields // runs of sample durations and of presentation offsets
}

type mp4Reader struct {
	*source
	boxes     int
	parsed    int64
	timescale float64
	tracks    []*mp4Track
	track     *mp4Track // the one whose boxes are being read
	generated bool      // by ComfyUI, from images
	truncated bool      // within its samples
	duration  int64     // default for the samples of the current fragment
}

func readMP4(s *source) (d Description) {
	r := &mp4Reader{source: s, track: &mp4Track{}}
	r.children(0, s.size, 1)
	if t := r.first("soun"); t != nil {
		d.Kind, d.Audio = KindAudio, audioEntry(t.entry)
		d.Audio.Seconds = min(t.timing.total, cmp.Or(r.editedSeconds(t), t.timing.total))
		if d.Audio.SampleRate == 0 { // the field is too narrow for 96 kHz
			d.Audio.SampleRate = int(t.timescale)
		}
	}
	for _, t := range r.tracks {
		if t.handler == "soun" && t.timing.frames > 0 {
			d.AudioTracks++
		}
	}
	t := r.first("vide")
	if t == nil {
		return d
	}
	d.Kind, d.Rotation, d.Start = KindVideo, t.rotation, t.delay/r.timescale
	d.Truncated = r.truncated
	d.videoEntry(t.entry)
	d.UntaggedBT601 = r.generated && d.IsH264() && d.Colour == Colour{}
	t.timing.describe(&d)
	// An edit list trims a clip without re-encoding it.
	if shown := t.visibleTiming(r.editedSeconds(t), d.Variable); shown.frames > 1 {
		d.PeakRate = Fraction{}
		shown.describe(&d)
	} else if frames := math.Round(r.editedSeconds(t) * d.Rate.Float()); frames >= 1 && frames < float64(d.Frames) {
		d.Frames, d.Seconds = int64(frames), frames/d.Rate.Float()
	}
	if t := r.first("tmcd"); t != nil && t.firstChunk > 0 {
		if sample := s.read(t.firstChunk, 4); len(sample) == 4 {
			d.Timecode = newTimecode(int64(int32(sample.number(0, 4))), t.entry.number(32, 1), t.entry.number(20, 4)&1 != 0)
		}
	}
	return d
}

// visibleTiming measures only the frames that an edit of the given length shows. It returns the zero value
// unless a single edit trims a track of variable rate.
func (t *mp4Track) visibleTiming(seconds float64, variable bool) (shown timing) {
	if !variable || t.edits != 1 || t.timing.frames > maxEdited || seconds > t.timing.total-t.timing.shortest/2 {
		return shown
	}
	var starts []float64
	offsets, ticks := expandRuns(t.ctts, t.timing.frames), -t.editStart
	for i, duration := range expandRuns(t.stts, t.timing.frames) {
		if at := float64(ticks+int64(offsets[i])) / t.timescale; at >= 0 && at < seconds-0.001 { // Edits are often rounded up to a millisecond.
			starts = append(starts, at)
		}
		ticks += int64(duration)
	}
	slices.Sort(starts)
	starts = append(starts, seconds)
	for i := 1; i < len(starts); i++ {
		shown.add(1, starts[i]-starts[i-1])
	}
	if shown.last > 2*shown.longest { // a deliberate hold
		shown.observe(shown.last)
	}
	return shown
}

// expandRuns returns the first n values of a table of counts and values. Missing ones are 0.
func expandRuns(table fields, n int64) []int32 {
	values := make([]int32, 0, n)
	for ; len(table) >= 8; table = table[8:] {
		for range min(table.number(0, 4), n-int64(len(values))) {
			values = append(values, int32(table.number(4, 4)))
		}
	}
	return values[:n]
}

// first returns the first track of a kind that has samples, or nil.
func (r *mp4Reader) first(handler string) *mp4Track {
	if i := slices.IndexFunc(r.tracks, func(t *mp4Track) bool { return t.handler == handler && t.timing.frames > 0 }); i >= 0 {
		return r.tracks[i]
	}
	return nil
}

func (r *mp4Reader) editedSeconds(t *mp4Track) float64 {
	if r.timescale == 0 {
		return 0
	}
	return t.edited / r.timescale
}

// children keeps what it read before a malformed box, because cameras append data that is not a box.
func (r *mp4Reader) children(start, end int64, depth int) {
	for box, err := range Boxes(r.source, start, end) {
		r.boxes++
		r.truncated = r.truncated || err != nil && box.Type == "mdat"
		if err != nil || !r.require(r.boxes <= maxBoxes && depth <= maxDepth && len(r.tracks) <= maxTracks) {
			return
		}
		switch box.Type {
		case "trak":
			r.track = &mp4Track{}
			r.tracks = append(r.tracks, r.track)
			r.children(box.Body, box.End, depth+1)
		case "moov", "edts", "mdia", "minf", "stbl", "mvex", "moof", "traf":
			r.children(box.Body, box.End, depth+1)
		case "udta":
			if depth == 2 && box.Size <= maxBoxBytes && r.parsed <= maxParsed {
				r.parsed += box.Size
				r.generated = encodedByComfyUI(r.body(box, box.Size), "CreateVideo")
			}
		case "stco":
			r.track.firstChunk = r.body(box, 12).number(8, 4)
		case "co64":
			r.track.firstChunk = r.body(box, 16).number(8, 8)
		case "mvhd", "tkhd", "elst", "mdhd", "hdlr", "stsd", "stts", "ctts", "trex", "tfhd", "trun":
			if r.require(box.Size <= maxBoxBytes && r.parsed <= maxParsed) {
				r.parsed += box.Size
				r.decode(box.Type, r.body(box, box.Size))
			}
		}
	}
}

// decode reads the few fields that are needed, at their offsets in ISO/IEC 14496-12. Tables are
// bounded by the size of the box, not by the count that they declare as go-mp4's decoders are.
func (r *mp4Reader) decode(kind string, p fields) {
	flags := p.number(1, 3)
	wide := 4 // bytes of a time
	if p.number(0, 1) == 1 {
		wide = 8
	}
	afterTimes := 4 + 2*wide
	t := r.track
	switch kind {
	case "mvhd":
		r.timescale = float64(p.number(afterTimes, 4))
	case "tkhd":
		t.id = p.number(afterTimes, 4)
		matrix := p.from(afterTimes + wide + 24)
		t.rotation = quarterTurns(math.Atan2(float64(int32(matrix.number(4, 4))), float64(int32(matrix.number(0, 4)))) * 180 / math.Pi)
	case "mdhd":
		t.timescale = float64(p.number(afterTimes, 4))
	case "hdlr":
		t.handler = cmp.Or(t.handler, p.text(8, 4)) // QuickTime has a second one, for the data reference
	case "elst":
		t.edited, t.delay, t.edits = 0, 0, 0
		for at := 8; at+2*wide+4 <= len(p); at += 2*wide + 4 {
			if p[at+wide]&0x80 == 0 { // an edit with a negative media time is a delay
				t.edited += float64(uint64(p.number(at, wide)))
				t.edits, t.editStart = t.edits+1, p.number(at+wide, wide)
			} else if t.edited == 0 {
				t.delay += float64(uint64(p.number(at, wide)))
			}
		}
	case "stsd":
		t.entry = p.from(8)
	case "ctts":
		t.ctts = p.from(8)
	case "stts":
		t.stts = p.from(8)
		for at := 8; at+8 <= len(p); at += 8 {
			t.timing.add(p.number(at, 4), float64(p.number(at+4, 4))/t.timescale)
		}
	case "trex":
		r.trackByID(p.number(4, 4)).defaultDuration = p.number(12, 4)
	case "tfhd":
		r.track = r.trackByID(p.number(4, 4))
		r.duration = r.track.defaultDuration
		if flags&0x8 != 0 {
			r.duration = p.number(8+8*flag(flags, 0x1)+4*flag(flags, 0x2), 4)
		}
	case "trun":
		r.addRun(p, flags)
	}
}

// addRun adds the samples of a fragment to its track.
func (r *mp4Reader) addRun(p fields, flags int64) {
	t := r.track
	t.edited = 0 // the edit list was written before the fragments
	if flags&0x100 == 0 {
		t.timing.add(p.number(4, 4), float64(r.duration)/t.timescale)
		return
	}
	stride := 4 * (1 + flag(flags, 0x200) + flag(flags, 0x400) + flag(flags, 0x800))
	for at := 8 + 4*flag(flags, 0x1) + 4*flag(flags, 0x4); at+stride <= len(p); at += stride {
		t.timing.add(1, float64(p.number(at, 4))/t.timescale)
	}
}

func flag(flags, bit int64) int {
	if flags&bit != 0 {
		return 1
	}
	return 0
}

// trackByID returns a throwaway track for an unknown ID.
func (r *mp4Reader) trackByID(id int64) *mp4Track {
	for _, t := range r.tracks {
		if t.id == id {
			return t
		}
	}
	return &mp4Track{}
}
