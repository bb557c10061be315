// Package faststart presents an MP4 or MOV file with its index (the moov box) ahead of its media
// data, so that a browser can start playing from its first request. ComfyUI's SaveVideo writes
// the index last.
//
// The result is a view, not a stored copy. It has the size, samples and metadata of the original;
// only the index's position and the chunk offsets in it differ. Files are untrusted: parsing is
// bounded, and a view holds none of the file's content in memory.
package faststart

import (
	"encoding/binary"
	"io"
	"math"
)

// maxBoxes bounds how many box headers are read. A track has about 20.
const maxBoxes = 1024

// Open returns a view of a file with its index at the front. It reports false if the index is
// there already, or if the file is not an MP4 or MOV whose index can be moved safely.
func Open(file io.ReaderAt, size int64) (io.ReaderAt, bool) {
	p := parser{file: file}
	top, ok := p.children(0, size)
	if !ok {
		return nil, false
	}
	v := &view{file: file, size: size, media: -1}
	for _, b := range top {
		switch b.kind {
		case "mdat":
			if v.media < 0 {
				v.media = b.start
			}
		case "moov":
			if v.media < 0 || v.index.end != 0 {
				return nil, false
			}
			v.index = b
		case "moof", "meta": // these hold file offsets of their own
			return nil, false
		}
	}
	if !p.findTables(v.index) || len(p.tables) == 0 {
		return nil, false
	}
	v.tables = p.tables
	for _, t := range v.tables {
		if t.width == 4 && v.index.end > math.MaxUint32 { // a moved offset might not fit
			return nil, false
		}
	}
	return v, true
}

// box locates a box (ISO/IEC 14496-12) in the original file.
type box struct {
	kind             string
	start, body, end int64
}

// table locates a list of chunk offsets, each of width bytes, in the original file.
type table struct{ start, end, width int64 }

type parser struct {
	file   io.ReaderAt
	boxes  int
	tables []table
}

// children lists the boxes that fill a range. It reports false if they do not fill it exactly.
func (p *parser) children(at, end int64) (boxes []box, ok bool) {
	for at < end {
		var header [16]byte
		p.boxes++
		if p.boxes > maxBoxes || readFull(p.file, header[:min(end-at, 16)], at) != nil {
			return nil, false
		}
		b := box{kind: string(header[4:8]), start: at, body: at + 8}
		size := int64(binary.BigEndian.Uint32(header[:]))
		if size == 1 {
			size, b.body = int64(min(binary.BigEndian.Uint64(header[8:]), math.MaxInt64)), at+16
		}
		if size < b.body-at || size > end-at {
			return nil, false
		}
		at += size
		b.end = at
		boxes = append(boxes, b)
	}
	return boxes, true
}

// findTables collects the chunk offset tables below a box. It reports false if the index is
// malformed or holds other file offsets.
func (p *parser) findTables(parent box) bool {
	boxes, ok := p.children(parent.body, parent.end)
	for _, b := range boxes {
		switch b.kind {
		case "trak", "mdia", "minf", "stbl":
			ok = ok && p.findTables(b)
		case "stco":
			ok = ok && p.addTable(b, 4)
		case "co64":
			ok = ok && p.addTable(b, 8)
		case "cmov", "mvex", "saio": // compressed, fragmented, encrypted
			return false
		}
	}
	return ok
}

func (p *parser) addTable(b box, width int64) bool {
	var header [8]byte // version and flags, then the number of entries
	if readFull(p.file, header[:], b.body) != nil {
		return false
	}
	t := table{start: b.body + 8, width: width}
	t.end = t.start + width*int64(binary.BigEndian.Uint32(header[4:]))
	p.tables = append(p.tables, t)
	return t.end <= b.end
}

func readFull(file io.ReaderAt, p []byte, at int64) error {
	_, err := io.ReadFull(io.NewSectionReader(file, at, int64(len(p))), p)
	if err == io.EOF { //nolint:errorlint // ReadFull returns it unwrapped
		return io.ErrUnexpectedEOF
	}
	return err
}
