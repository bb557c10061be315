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

	"github.com/ahelme/comfyume/roles/internal/mediafile"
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
		switch b.Type {
		case "mdat":
			if v.media < 0 {
				v.media = b.Start
			}
		case "moov":
			if v.media < 0 || v.index.End != 0 {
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
		if t.width == 4 && v.index.End > math.MaxUint32 { // a moved offset might not fit
			return nil, false
		}
	}
	return v, true
}

// table locates a list of chunk offsets, each of width bytes, in the original file.
type table struct{ start, end, width int64 }

type parser struct {
	file   io.ReaderAt
	boxes  int
	tables []table
}

// children lists the boxes that fill a range. It reports false if they do not fill it exactly.
func (p *parser) children(at, end int64) (boxes []mediafile.Part, ok bool) {
	for b, err := range mediafile.Boxes(p.file, at, end) {
		if p.boxes++; p.boxes > maxBoxes || err != nil || b.Unsized {
			return nil, false
		}
		boxes = append(boxes, b)
	}
	return boxes, true
}

// findTables collects the chunk offset tables below a box. It reports false if the index is
// malformed or holds other file offsets.
func (p *parser) findTables(parent mediafile.Part) bool {
	boxes, ok := p.children(parent.Body, parent.End)
	for _, b := range boxes {
		switch b.Type {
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

func (p *parser) addTable(b mediafile.Part, width int64) bool {
	var header [8]byte // version and flags, then the number of entries
	if readFull(p.file, header[:], b.Body) != nil {
		return false
	}
	t := table{start: b.Body + 8, width: width}
	t.end = t.start + width*int64(binary.BigEndian.Uint32(header[4:]))
	p.tables = append(p.tables, t)
	return t.end <= b.End
}

func readFull(file io.ReaderAt, p []byte, at int64) error {
	_, err := io.ReadFull(io.NewSectionReader(file, at, int64(len(p))), p)
	if err == io.EOF { //nolint:errorlint // ReadFull returns it unwrapped
		return io.ErrUnexpectedEOF
	}
	return err
}
