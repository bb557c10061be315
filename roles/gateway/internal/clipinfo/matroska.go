package clipinfo

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"math/bits"
	"slices"
)

// Element IDs, from RFC 9559.
const (
	idSegment         = 0x18538067
	idInfo            = 0x1549a966
	idTimestampScale  = 0x2ad7b1
	idTracks          = 0x1654ae6b
	idTrackEntry      = 0xae
	idTrackNumber     = 0xd7
	idTrackType       = 0x83
	idDefaultDuration = 0x23e383
	idVideo           = 0xe0
	idPixelWidth      = 0xb0
	idPixelHeight     = 0xba
	idAudio           = 0xe1
	idChannels        = 0x9f
	idCluster         = 0x1f43b675
	idTimestamp       = 0xe7
	idBlockGroup      = 0xa0
	idBlock           = 0xa1
	idSimpleBlock     = 0xa3
)

// Track types.
const (
	videoTrack = 1
	audioTrack = 2
)

// maxElements allows for about three hours of video with audio.
const maxElements = 1_000_000

type matroskaTrack struct {
	number, kind, channels uint64
	width, height          uint64
	frameNanos             uint64 // 0 if the file does not state it
}

type matroskaReader struct {
	tickNanos uint64
	tracks    []matroskaTrack
	cluster   int64   // timestamp of the current cluster, in ticks
	frames    []int64 // timestamps of the first video track, in ticks
}

// readMatroska measures the video blocks themselves: the duration in the header is missing from
// streamed files and includes audio that outlasts the video. It steps into container elements
// instead of recursing, which also handles those of unknown size.
func readMatroska(file *io.SectionReader) (Info, error) {
	r := matroskaReader{tickNanos: 1_000_000}
	var buffer [32]byte // an ID, a size and the start of the contents
	for at, count := int64(0), 0; at < file.Size(); count++ {
		if count == maxElements || len(r.tracks) > maxTracks {
			return Info{}, errTooComplex
		}
		n, err := file.ReadAt(buffer[:], at)
		if err != nil && !errors.Is(err, io.EOF) {
			return Info{}, err
		}
		id, idLen := varint(buffer[:n])
		size, sizeLen := varint(buffer[idLen:n])
		if idLen == 0 || idLen > 4 || sizeLen == 0 {
			break
		}
		id |= 1 << (7 * idLen) // an ID includes its length marker
		at += int64(idLen + sizeLen)
		switch id {
		case idTrackEntry:
			r.tracks = append(r.tracks, matroskaTrack{channels: 1})
		case idSegment, idInfo, idTracks, idVideo, idAudio, idCluster, idBlockGroup:
		default:
			at += int64(size)
			if at <= file.Size() { // otherwise the file was cut off here
				start := buffer[idLen+sizeLen : n]
				r.element(id, start[:min(size, uint64(len(start)))])
			}
		}
	}
	return r.info(), nil
}

// varint decodes a variable-length integer. length is 0 if there is none.
func varint(raw []byte) (value uint64, length int) {
	if len(raw) == 0 {
		return 0, 0
	}
	length = bits.LeadingZeros8(raw[0]) + 1
	if length > min(8, len(raw)) {
		return 0, 0
	}
	return unsigned(raw[:length]) &^ (1 << (7 * length)), length
}

func unsigned(raw []byte) (value uint64) {
	for _, b := range raw {
		value = value<<8 | uint64(b)
	}
	return value
}

// element takes in a leaf element, of which start is the beginning.
func (r *matroskaReader) element(id uint64, start []byte) {
	track := &matroskaTrack{}
	if len(r.tracks) > 0 {
		track = &r.tracks[len(r.tracks)-1]
	}
	switch id {
	case idTimestampScale:
		r.tickNanos = unsigned(start)
	case idTrackNumber:
		track.number = unsigned(start)
	case idTrackType:
		track.kind = unsigned(start)
	case idDefaultDuration:
		track.frameNanos = unsigned(start)
	case idPixelWidth:
		track.width = unsigned(start)
	case idPixelHeight:
		track.height = unsigned(start)
	case idChannels:
		track.channels = unsigned(start)
	case idTimestamp:
		r.cluster = int64(unsigned(start))
	case idBlock, idSimpleBlock:
		number, n := varint(start)
		if video, ok := r.first(videoTrack); ok && n > 0 && number == video.number && len(start) >= n+2 {
			r.frames = append(r.frames, r.cluster+int64(int16(binary.BigEndian.Uint16(start[n:]))))
		}
	}
}

func (r *matroskaReader) first(kind uint64) (matroskaTrack, bool) {
	for _, t := range r.tracks {
		if t.kind == kind {
			return t, true
		}
	}
	return matroskaTrack{}, false
}

func (r *matroskaReader) info() Info {
	video, ok := r.first(videoTrack)
	if !ok || len(r.frames) == 0 {
		return Info{}
	}
	slices.Sort(r.frames) // they are stored in decoding order
	tick, stated := float64(r.tickNanos)/1e9, float64(video.frameNanos)/1e9
	var t timing
	for i := 1; i < len(r.frames); i++ {
		t.add(1, float64(r.frames[i]-r.frames[i-1])*tick)
	}
	// Timestamps are rounded to ticks, so the stated duration is more exact where it fits them.
	fits := stated > 0 && math.Abs(float64(t.frames)*stated-t.total) <= 1.5*tick
	if t.frames == 0 {
		t.add(1, stated)
	} else {
		t.add(1, t.last)
	}
	info := t.info()
	info.Width, info.Height = int(min(video.width, math.MaxUint16)), int(min(video.height, math.MaxUint16))
	if fits && !info.Variable {
		info.Rate = nominalRate(1, stated, 0)
		info.Seconds = float64(info.Frames) / info.Rate
	}
	if audio, ok := r.first(audioTrack); ok {
		info.Channels = int(min(max(1, audio.channels), math.MaxUint16))
	}
	return info
}
