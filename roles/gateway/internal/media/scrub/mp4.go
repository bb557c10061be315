package scrub

import (
	"cmp"
	"iter"
	"math"
	"slices"
)

// mp4Children lists what is kept inside each box that is inspected (ISO/IEC 14496-12). "" is the file.
var mp4Children = map[string][]string{
	"":     {"ftyp", "moov", "mdat", "moof", "mfra", "sidx", "styp"},
	"moov": {"mvhd", "trak", "mvex", "iods"},
	"trak": {"tkhd", "edts", "tref", "tapt", "mdia"},
	"mdia": {"mdhd", "hdlr", "minf"},
	"minf": {"vmhd", "smhd", "nmhd", "gmhd", "hdlr", "dinf", "stbl"},
	"moof": {"mfhd", "traf"},
	"traf": {"tfhd", "tfdt", "trun", "sdtp", "sbgp", "sgpd"},
}

// mp4 turns every other box into free space of the same size, so that offsets stay valid. It does the same
// to the data tracks in which phones and action cameras record their location, and zeroes their samples.
func (p *parser) mp4() {
	file := box{end: p.size}
	for _, track := range p.inside(file, "moov", "trak") {
		if p.isDataTrack(track) {
			p.require(len(p.inside(file, "moov", "mvex")) == 0) // fragments list their own samples
			p.addHoles(track)
		}
	}
	slices.SortFunc(p.holes, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	p.require(p.boxes(file) > 0) // an AVIF image has no tracks
	p.require(len(p.holes) == 0) // some samples are not in an mdat box
}

type span struct{ start, end int64 }

type box struct {
	kind             string
	start, body, end int64
}

func (p *parser) children(parent box) iter.Seq[box] {
	return func(yield func(box) bool) {
		for at := parent.body; at < parent.end && p.ok(); {
			size, kind, body := p.bigEndian(at, 4), p.text(at+4, 4), at+8
			switch size {
			case 0:
				size = parent.end - at
			case 1:
				size, body = p.bigEndian(body, 8), body+8
			}
			if !p.require(size >= body-at && size <= parent.end-at) || !yield(box{kind, at, body, at + size}) {
				return
			}
			at += size
		}
	}
}

// inside returns the boxes at a path below parent.
func (p *parser) inside(parent box, path ...string) (found []box) {
	for b := range p.children(parent) {
		switch {
		case b.kind != path[0] || !p.require(len(found) < maxPieces):
		case len(path) == 1:
			found = append(found, b)
		default:
			found = append(found, p.inside(b, path[1:]...)...)
		}
	}
	return found
}

func (p *parser) isDataTrack(track box) bool {
	handlers := p.inside(track, "mdia", "hdlr")
	return len(handlers) == 1 && oneOf(p.text(handlers[0].body+8, 4), "meta", "data", "camm")
}

// addHoles finds a track's chunks from its sample tables.
func (p *parser) addHoles(track box) {
	table := func(kind string) []box { return p.inside(track, "mdia", "minf", "stbl", kind) }
	runs, sizes, offsets := table("stsc"), table("stsz"), append(table("stco"), table("co64")...)
	if !p.require(len(runs) == 1 && len(sizes) == 1 && len(offsets) == 1) {
		return
	}
	field := func(b box, at, width int64) int64 {
		p.require(b.body+at+width <= b.end)
		return p.bigEndian(b.body+at, width)
	}
	width := map[string]int64{"stco": 4, "co64": 8}[offsets[0].kind]
	runCount, fixedSize, chunks := field(runs[0], 4, 4), field(sizes[0], 4, 4), field(offsets[0], 4, 4)
	var run, perChunk, sample int64
	for chunk := int64(0); chunk < chunks && p.require(len(p.holes) < maxPieces); chunk++ {
		if run < runCount && field(runs[0], 8+12*run, 4) == chunk+1 {
			perChunk = field(runs[0], 12+12*run, 4)
			run++
		}
		length := min(perChunk, math.MaxInt32) * fixedSize
		for i := int64(0); fixedSize == 0 && i < perChunk && p.ok(); i++ {
			length += field(sizes[0], 12+4*(sample+i), 4)
		}
		sample += perChunk
		start := field(offsets[0], 8+width*chunk, width)
		p.require(start >= 0 && length <= p.size-start)
		p.holes = append(p.holes, span{start, start + length})
	}
	p.require(sample == field(sizes[0], 8, 4))
}

// boxes handles the children of a box, and returns how many tracks it kept.
func (p *parser) boxes(parent box) (tracks int) {
	for b := range p.children(parent) {
		switch {
		case !oneOf(b.kind, mp4Children[parent.kind]...), b.kind == "trak" && p.isDataTrack(b):
			p.keep(b.start, b.start+4)
			p.write([]byte("free")...)
			p.keep(b.start+8, b.body)
			p.zeros(b.end - b.body)
		case mp4Children[b.kind] != nil:
			p.keep(b.start, b.body)
			tracks += p.boxes(b)
		case b.kind == "hdlr":
			if parent.kind == "mdia" { // subtitle and chapter tracks hold text among the samples
				p.require(oneOf(p.text(b.body+8, 4), "vide", "soun", "tmcd"))
				tracks++
			}
			name := min(b.body+24, b.end)
			p.keep(b.start, name)
			p.zeros(b.end - name)
		default:
			at := b.start
			for ; b.kind == "mdat" && len(p.holes) > 0 && p.holes[0].start >= b.body && p.holes[0].end <= b.end; p.holes = p.holes[1:] {
				p.keep(at, p.holes[0].start)
				at = p.holes[0].end
				p.zeros(at - p.holes[0].start)
			}
			p.keep(at, b.end)
		}
	}
	return tracks
}
