package mediafile

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"slices"
)

// ITU-T H.273 code points.
const (
	bt709 = 1
	bt601 = 6
	sRGB  = 13
)

// encodedByComfyUI reports whether a file's metadata shows that ComfyUI encoded it from images with
// the given node. Footage that is only trimmed or passed through keeps its own matrix, even where
// ComfyUI drops its tags. It is recognised by the brand that ComfyUI copies from the source's metadata.
func encodedByComfyUI(metadata []byte, node string) bool {
	return bytes.Contains(metadata, []byte(`"`+node+`"`)) && !bytes.Contains(metadata, []byte("mdtamajor_brand"))
}

// ColourFilter returns an ffmpeg filter that labels decoded frames with their colour matrix and range,
// so that a later conversion is right, or EXRFilter. It is never empty, and belongs at the start of a filter chain.
func (d *Description) ColourFilter() string {
	matrix := d.Colour.Matrix
	switch {
	case d.Format == "exr":
		return EXRFilter()
	case d.UntaggedBT601:
		matrix = bt601
	case matrix == 0 && d.IsH264() && d.Height >= 720: // as players assume; ffmpeg would assume BT.601
		matrix = bt709
	case matrix == 0 || matrix > 10: // other codecs may have tags in their stream
		return "null"
	}
	if d.Colour.FullRange {
		return fmt.Sprintf("setparams=colorspace=%d:range=pc", matrix)
	}
	return fmt.Sprintf("setparams=colorspace=%d", matrix)
}

// IsH264 reports whether the video codec is H.264.
func (d *Description) IsH264() bool { return d.Codec == "avc1" || d.Codec == "V_MPEG4/ISO/AVC" }

// WithColourTags returns the file that d describes, with colour tags added if d.UntaggedBT601. Samples
// are not changed. The result is the same for every call, and an error is one of reading the file.
func WithColourTags(ctx context.Context, file io.ReaderAt, size int64, d *Description) (*io.SectionReader, error) {
	s := &source{ctx: ctx, file: io.NewSectionReader(file, 0, size), size: size}
	var edit splice
	if d.UntaggedBT601 && d.Format == "mp4" {
		edit = tagMP4(s)
	} else if d.UntaggedBT601 {
		edit = tagWebM(s)
	}
	if s.err != nil {
		return nil, s.err
	}
	edit.file = file
	return io.NewSectionReader(edit, 0, size+int64(len(edit.data))-(edit.end-edit.start)), nil
}

// splice reads a file with one range replaced by data.
type splice struct {
	file       io.ReaderAt
	start, end int64
	data       []byte
}

// ReadAt implements io.ReaderAt for offsets that are not negative.
func (s splice) ReadAt(p []byte, at int64) (n int, err error) {
	if at < s.start {
		head := p[:min(int64(len(p)), s.start-at)]
		if n, err = s.file.ReadAt(head, at); n < len(head) {
			return n, err
		}
	}
	if offset := at + int64(n) - s.start; offset >= 0 && offset < int64(len(s.data)) {
		n += copy(p[n:], s.data[offset:])
	}
	if n == len(p) {
		return n, nil
	}
	rest, err := s.file.ReadAt(p[n:], at+int64(n)-s.start-int64(len(s.data))+s.end)
	return n + rest, err
}

// firstParts returns the first few parts, up to any that is malformed.
func firstParts(all iter.Seq2[Part, error]) (parts []Part) {
	for p, err := range all {
		if err != nil || len(parts) == 64 {
			break
		}
		parts = append(parts, p)
	}
	return parts
}

// tagMP4 adds a colr box to the H.264 sample description. It changes nothing in a fragmented file.
func tagMP4(s *source) splice {
	top := firstParts(Boxes(s, 0, s.size))
	i := slices.IndexFunc(top, func(p Part) bool { return p.Type == "moov" })
	if i < 0 || top[i].Size > maxBoxBytes || slices.ContainsFunc(top, func(p Part) bool { return p.Type == "moof" }) {
		return splice{}
	}
	moov := top[i]
	index := s.read(moov.Start, moov.End-moov.Start)
	var parents []Part // of the new box
	var tables []Part
	var visit func(path []Part, start, end int64)
	visit = func(path []Part, start, end int64) {
		for _, box := range firstParts(Boxes(bytes.NewReader(index), start, end)) {
			switch path := append(slices.Clip(path), box); {
			case box.Type == "stco", box.Type == "co64":
				tables = append(tables, box)
			case box.Type == "avc1" && parents == nil:
				parents = path
			case len(path) > maxDepth:
			case box.Type == "stsd":
				visit(path, box.Body+8, box.End)
			case slices.Contains([]string{"moov", "trak", "mdia", "minf", "stbl"}, box.Type):
				visit(path, box.Body, box.End)
			}
		}
	}
	visit(nil, 0, int64(len(index)))
	if parents == nil || slices.ContainsFunc(parents, func(p Part) bool { return p.Unsized || p.Body-p.Start != 8 }) {
		return splice{}
	}
	colr := append([]byte("\x00\x00\x00\x13colrnclx"), 0, bt709, 0, sRGB, 0, bt601, 0)
	for _, box := range parents {
		index[box.Start : box.Start+4].add(int64(len(colr)))
	}
	for _, table := range tables { // media data after the index moves
		width := int64(4)
		if table.Type == "co64" {
			width = 8
		}
		for at := table.Body + 8; at+width <= table.End; at += width {
			if offset := index[at : at+width]; offset.unsigned() >= uint64(moov.End) && !offset.add(int64(len(colr))) {
				return splice{}
			}
		}
	}
	end := parents[len(parents)-1].End
	return splice{start: moov.Start, end: moov.End, data: slices.Concat(index[:end], colr, index[end:])}
}

// tagWebM adds a Colour element to the video track. It takes the room from the padding that ffmpeg
// leaves after the seek index, so that the media data does not move.
func tagWebM(s *source) splice {
	const idSeekHead, idSeekPosition, idVoid = 0x114d9b74, 0x53ac, 0xec
	children := func(p Part) []Part { return firstParts(Elements(s, p.Body, p.End)) }
	top := firstParts(Elements(s, 0, s.size))
	if len(top) < 2 {
		return splice{}
	}
	parts := children(top[1])
	if len(parts) < 4 || parts[0].ID != idSeekHead || parts[1].ID != idVoid || parts[3].ID != idTracks || parts[3].End > 1<<16 {
		return splice{}
	}
	seekHead, void, info, tracks := parts[0], parts[1], parts[2], parts[3]
	whole := func(p Part) fields { return s.read(p.Start, p.End-p.Start) }
	var rewrite func(p Part, depth int) []byte
	rewrite = func(p Part, depth int) []byte {
		var body []byte
		for _, child := range children(p) {
			switch {
			case depth == 0 && child.ID == idTrackEntry, depth == 1 && child.ID == idVideo:
				body = append(body, rewrite(child, depth+1)...)
			case child.ID != idColour && child.ID != 0xbf: // a checksum would no longer match
				body = append(body, whole(child)...)
			}
		}
		if p.ID == idVideo {
			body = append(body, element(idColour, slices.Concat(
				element(idMatrix, bt601), element(idRange, 1), element(idTransfer, sRGB), element(idPrimaries, bt709))...)...)
		}
		return element(p.ID, body...)
	}
	tagged := rewrite(tracks, 0)
	growth := int64(len(tagged)) - (tracks.End - tracks.Start)
	padding := void.End - void.Start - growth - 3
	if padding < 0 || padding > 1<<12 {
		return splice{}
	}
	index := whole(seekHead)
	for _, seek := range children(seekHead) {
		for _, e := range children(seek) {
			position := index.from(int(e.Body - seekHead.Start))
			position = position[:min(int64(len(position)), e.Size)]
			at := top[1].Body + int64(position.unsigned())
			if e.ID == idSeekPosition && (at == info.Start || at == tracks.Start) && !position.add(-growth) {
				return splice{}
			}
		}
	}
	return splice{start: seekHead.Start, end: tracks.End, data: slices.Concat(index, element(idVoid, make([]byte, padding)...), whole(info), tagged)}
}

// element encodes a Matroska element of less than 16 KB, with a size of two bytes.
func element(id uint64, body ...byte) []byte {
	header := bytes.TrimLeft(binary.BigEndian.AppendUint64(nil, id), "\x00")
	return append(binary.BigEndian.AppendUint16(header, 0x4000|uint16(len(body))), body...)
}

// add changes all of f as a big-endian number, and reports whether the sum fits.
func (f fields) add(n int64) bool {
	sum := int64(f.unsigned()) + n
	for i := len(f) - 1; i >= 0; i, sum = i-1, sum>>8 {
		f[i] = byte(sum)
	}
	return sum == 0
}
