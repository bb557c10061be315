package scrub

import (
	"encoding/binary"
	"math/bits"
	"regexp"
)

// Element IDs, from RFC 9559.
const (
	idHeader     = 0x1a45dfa3
	idSegment    = 0x18538067
	idSeekHead   = 0x114d9b74
	idSeek       = 0x4dbb
	idSeekID     = 0x53ab
	idInfo       = 0x1549a966
	idTracks     = 0x1654ae6b
	idTrackEntry = 0xae
	idTrackType  = 0x83
	idCluster    = 0x1f43b675
	idCues       = 0x1c53bb6b
	idTags       = 0x1254c367
	idTag        = 0x7373
	idTargets    = 0x63c0
	idSimpleTag  = 0x67c8
	idTagName    = 0x45a3
	idTagString  = 0x4487
	idVoid       = 0xec
)

// matroskaChildren lists what is kept inside each element that is inspected. 0 is the file.
var matroskaChildren = map[int64][]int64{
	0: {idHeader, idSegment},
	// The short IDs are the timestamp and blocks of a cluster of unknown size.
	idSegment:   {idSeekHead, idInfo, idTracks, idCluster, idCues, idTags, 0xe7, 0xa0, 0xa3},
	idSeekHead:  {idSeek},
	idInfo:      {0x2ad7b1, 0x4489, 0x4d80, 0x5741}, // time scale, duration, and the two required program names
	idTags:      {idTag},                            // only those that hold a timecode
	idTag:       {idTargets, idSimpleTag},
	idTargets:   {0x68ca, 0x63c5}, // level and track
	idSimpleTag: {idTagName, idTagString},
	idTracks:    {idTrackEntry},
	idTrackEntry: { // number, UID, type, flags, timing, codec, video, audio and encodings; not the names
		0xd7, 0x73c5, idTrackType, 0xb9, 0x88, 0x55aa, 0x9c, 0x23e383, 0x23314f, 0x55ee, 0x41e4,
		0x86, 0x63a2, 0x56aa, 0x56bb, 0xe0, 0xe1, 0x6d80,
	},
}

// matroska turns every other element into a void of the same size, so that offsets stay valid. That
// includes the checksums of the elements that it inspects.
func (p *parser) matroska() { p.elements(0, 0, p.size) }

func (p *parser) elements(parent, at, limit int64) {
	for at < limit && p.ok() {
		id, body, end := p.element(at, limit)
		switch {
		case end < 0 && id == idSegment:
			end = limit
		case end < 0 && id == idCluster:
			end = body
		}
		if !p.require(end >= body) {
			return
		}
		switch {
		case !oneOf(id, matroskaChildren[parent]...), id == idSeek && !p.seeksKeptElement(body, end),
			oneOf(id, idTags, idTag, idSimpleTag) && !p.holdsTimecode(id, body, end):
			p.void(end - at)
		case matroskaChildren[id] != nil:
			p.keep(at, body)
			p.elements(id, body, end)
		default:
			if id == idTrackType { // subtitle and metadata tracks hold text among the frames
				const video, audio = 1, 2
				p.require(end == body+1 && oneOf(p.bigEndian(body, 1), video, audio))
			}
			p.keep(at, end)
		}
		at = end
	}
}

// element reads an element's header. end is -1 if its size is unknown.
func (p *parser) element(at, limit int64) (id, body, end int64) {
	width := func(at int64) int64 { return min(8, int64(bits.LeadingZeros8(p.read(at, 1)[0]))+1) }
	idWidth := width(at)
	sizeWidth := width(at + idWidth)
	id, body = p.bigEndian(at, idWidth), at+idWidth+sizeWidth
	marker := int64(1) << (7 * sizeWidth)
	size := p.bigEndian(at+idWidth, sizeWidth) - marker
	if p.require(idWidth <= 4 && size >= 0 && body <= limit) && size == marker-1 {
		return id, body, -1
	}
	p.require(size <= limit-body)
	return id, body, body + size
}

func (p *parser) seeksKeptElement(at, limit int64) bool {
	for at < limit && p.ok() {
		id, body, end := p.element(at, limit)
		if p.require(end >= body) && id == idSeekID {
			return end == body+4 && p.bigEndian(body, 4) != idTags && oneOf(p.bigEndian(body, 4), matroskaChildren[idSegment]...)
		}
		at = end
	}
	return false
}

// timecodeTag matches a tag's name followed by its value.
var timecodeTag = regexp.MustCompile(`^(?i:timecode)\d\d:\d\d:\d\d[:;.]\d{2,3}\x00*$`)

// holdsTimecode reports whether a simple tag is a timecode, or a list of tags contains one.
func (p *parser) holdsTimecode(parent, at, limit int64) bool {
	const maxText = 32
	text := ""
	for at < limit && len(text) <= maxText && p.ok() {
		id, body, end := p.element(at, limit)
		switch {
		case !p.require(end >= body), !oneOf(id, matroskaChildren[parent]...), id == idTargets:
		case parent == idSimpleTag && end-body > maxText:
			return false
		case parent == idSimpleTag:
			text += p.text(body, end-body)
		case p.holdsTimecode(id, body, end):
			return true
		}
		at = end
	}
	return at == limit && timecodeTag.MatchString(text)
}

// void appends a void element of the given total size, which is at least 2.
func (p *parser) void(size int64) {
	if size < 9 {
		p.write(idVoid, 0x80|byte(size-2)) //nolint:gosec // it is below 7
		p.zeros(size - 2)
		return
	}
	p.write(binary.BigEndian.AppendUint64([]byte{idVoid}, 1<<56|uint64(size-9))...) //nolint:gosec // it is not negative
	p.zeros(size - 9)
}
