package clipinfo

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"github.com/abema/go-mp4"
)

// Limits of what is read from an MP4 file.
const (
	maxBoxes    = 200_000 // a fragmented file has six per fragment
	maxDepth    = 8
	maxTracks   = 64
	maxBoxBytes = 8 << 20
	maxParsed   = 16 << 20 // bytes of all boxes that are decoded
)

var errTooComplex = errors.New("the MP4 file is too complex to inspect")

type mp4Track struct {
	id              uint32
	handler         string
	timescale       float64
	edited          float64 // length after its edit list, in the movie's timescale; 0 without one
	defaultDuration uint32  // of a sample in a fragment
	channels        int
	width, height   int
	timing          timing
}

type mp4Reader struct {
	boxes     int
	parsed    uint64
	timescale float64
	tracks    []*mp4Track
	track     *mp4Track // the one whose boxes are being read
	duration  uint32    // default for the samples of the current fragment
}

func readMP4(file *io.SectionReader) (Info, error) {
	r := &mp4Reader{track: &mp4Track{}}
	// Other errors leave what was read before them: cameras append data that is not a box.
	if _, err := mp4.ReadBoxStructure(file, r.box); errors.Is(err, errTooComplex) {
		return Info{}, err
	}
	var info Info
	for _, t := range r.tracks {
		if t.handler == "vide" && t.timing.frames > 0 {
			info = r.videoInfo(t)
			info.Width, info.Height = t.width, t.height
			break
		}
	}
	for _, t := range r.tracks {
		if t.handler == "soun" && t.timing.frames > 0 {
			info.Channels = max(1, t.channels)
			break
		}
	}
	return info, nil
}

// videoInfo applies the edit list, with which a clip is trimmed without re-encoding.
func (r *mp4Reader) videoInfo(t *mp4Track) Info {
	info := t.timing.info()
	if t.edited == 0 || r.timescale == 0 {
		return info
	}
	seconds := t.edited / r.timescale
	if frames := math.Round(seconds * info.Rate); frames >= 1 && frames < float64(info.Frames) {
		info.Frames, info.Seconds = int64(frames), frames/info.Rate
	}
	return info
}

func (r *mp4Reader) box(h *mp4.ReadHandle) (any, error) {
	r.boxes++
	if r.boxes > maxBoxes || len(h.Path) > maxDepth {
		return nil, errTooComplex
	}
	kind := h.BoxInfo.Type.String()
	switch kind {
	case "trak":
		if len(r.tracks) == maxTracks {
			return nil, errTooComplex
		}
		r.track = &mp4Track{}
		r.tracks = append(r.tracks, r.track)
		return h.Expand()
	case "moov", "edts", "mdia", "minf", "stbl", "mvex", "moof", "traf":
		return h.Expand()
	case "mvhd", "tkhd", "elst", "mdhd", "hdlr", "stsd", "stts", "trex", "tfhd", "trun":
		if h.BoxInfo.Size > maxBoxBytes || r.parsed > maxParsed {
			return nil, errTooComplex
		}
		r.parsed += h.BoxInfo.Size
		var raw bytes.Buffer
		if _, err := h.ReadData(&raw); err != nil {
			return nil, err
		}
		r.decode(kind, raw.Bytes())
	}
	return nil, nil
}

// payload is the contents of a box. Fields past its end read as zero.
type payload []byte

func (p payload) uint32(at int) uint32 {
	if at+4 > len(p) {
		return 0
	}
	return binary.BigEndian.Uint32(p[at:])
}

// decode reads the few fields that are needed, at their offsets in ISO/IEC 14496-12. Tables are
// bounded by the size of the box, not by the count that they declare.
func (r *mp4Reader) decode(kind string, p payload) {
	version, flags := p.uint32(0)>>24, p.uint32(0)&0xffffff
	afterTimes := 12
	if version == 1 {
		afterTimes = 20
	}
	t := r.track
	switch kind {
	case "mvhd":
		r.timescale = float64(p.uint32(afterTimes))
	case "tkhd":
		t.id = p.uint32(afterTimes)
	case "mdhd":
		t.timescale = float64(p.uint32(afterTimes))
	case "hdlr":
		if t.handler == "" && len(p) >= 12 { // QuickTime has a second one, for the data reference
			t.handler = string(p[8:12])
		}
	case "elst":
		t.edited = editedLength(p, version)
	case "stsd":
		t.width, t.height = int(p.uint32(40)>>16), int(p.uint32(40)&0xffff)
		t.channels = int(p.uint32(32) >> 16)
		if p.uint32(24)>>16 == 2 { // version 2 of QuickTime's sound description
			t.channels = int(p.uint32(56) & 0xffff)
		}
	case "stts":
		for at := 8; at+8 <= len(p); at += 8 {
			t.timing.add(int64(p.uint32(at)), float64(p.uint32(at+4))/t.timescale)
		}
	case "trex":
		r.trackByID(p.uint32(4)).defaultDuration = p.uint32(12)
	case "tfhd":
		r.track = r.trackByID(p.uint32(4))
		r.duration = r.track.defaultDuration
		if flags&0x8 != 0 {
			r.duration = p.uint32(8 + 8*flag(flags, 0x1) + 4*flag(flags, 0x2))
		}
	case "trun":
		r.addRun(p, flags)
	}
}

// addRun adds the samples of a fragment to its track.
func (r *mp4Reader) addRun(p payload, flags uint32) {
	t := r.track
	t.edited = 0 // the edit list was written before the fragments
	if flags&0x100 == 0 {
		t.timing.add(int64(p.uint32(4)), float64(r.duration)/t.timescale)
		return
	}
	stride := 4 * (1 + flag(flags, 0x200) + flag(flags, 0x400) + flag(flags, 0x800))
	for at := 8 + 4*flag(flags, 0x1) + 4*flag(flags, 0x4); at+stride <= len(p); at += stride {
		t.timing.add(1, float64(p.uint32(at))/t.timescale)
	}
}

// editedLength sums the edits that show media. An edit with a negative media time is a delay.
func editedLength(p payload, version uint32) (length float64) {
	width := 4
	if version == 1 {
		width = 8
	}
	for at := 8; at+2*width+4 <= len(p); at += 2*width + 4 {
		if p[at+width]&0x80 != 0 {
			continue
		}
		length += float64(p.uint32(at + width - 4))
		if version == 1 {
			length += float64(p.uint32(at)) * (1 << 32)
		}
	}
	return length
}

func flag(flags, bit uint32) int {
	if flags&bit != 0 {
		return 1
	}
	return 0
}

// trackByID returns a throwaway track for an unknown ID.
func (r *mp4Reader) trackByID(id uint32) *mp4Track {
	for _, t := range r.tracks {
		if t.id == id {
			return t
		}
	}
	return &mp4Track{}
}
