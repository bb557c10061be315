package mediafile

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"math"
	"math/bits"

	"github.com/abema/go-mp4"
)

// Part locates an MP4 box, a Matroska element, or a PNG or RIFF chunk.
type Part struct {
	Type    string // of a box or chunk
	ID      uint64 // of an element
	Start   int64  // of the header
	Body    int64  // where the content starts
	Size    int64  // of the content
	End     int64  // after any checksum or padding
	Unsized bool   // the header leaves the size open, so the part is taken to reach the end of its parent
}

// ErrMalformed is returned for a part whose header is invalid, or that does not fit in its parent.
var ErrMalformed = errors.New("the file is incomplete or malformed")

// maxPartSize keeps sums of offsets from overflowing.
const maxPartSize = 1 << 60

// Boxes iterates over the MP4 boxes (ISO/IEC 14496-12) in a range. Like the other iterators, it
// ends after an error, and leaves it to the caller to limit the number of parts.
func Boxes(file io.ReaderAt, start, end int64) iter.Seq2[Part, error] {
	return walk(file, start, end, boxHeader)
}

// Elements iterates over the Matroska elements (RFC 9559) in a range.
func Elements(file io.ReaderAt, start, end int64) iter.Seq2[Part, error] {
	return walk(file, start, end, elementHeader)
}

// PNGChunks iterates over the chunks of a PNG file, and over any data after its IEND chunk.
func PNGChunks(file io.ReaderAt, size int64) iter.Seq2[Part, error] {
	return walk(file, int64(len(PNGSignature)), size, func(head fields, _ int64) Part {
		size := head.number(0, 4)
		return Part{Type: head.text(4, 4), Body: 8, Size: size, End: 12 + size}
	})
}

// RIFFChunks iterates over the chunks of a WebP or other RIFF file.
func RIFFChunks(file io.ReaderAt, size int64) iter.Seq2[Part, error] {
	return walk(file, 12, size, func(head fields, _ int64) Part {
		size := head.littleEndian(4, 4)
		return Part{Type: head.text(0, 4), Body: 8, Size: size, End: 8 + size + size%2}
	})
}

// headerParser decodes a header into offsets from its start, or into the zero Part if it is
// invalid. room is the number of bytes that are left in the parent.
type headerParser func(head fields, room int64) Part

func walk(file io.ReaderAt, start, end int64, parse headerParser) iter.Seq2[Part, error] {
	return func(yield func(Part, error) bool) {
		for at := start; at < end; {
			p, _, err := partAt(file, at, end, parse)
			if err == nil && p.End > end {
				err = ErrMalformed
			}
			if !yield(p, err) || err != nil {
				return
			}
			at = p.End
		}
	}
}

// partAt reads one header, and returns the first bytes of the content with it. The part may extend
// past end.
func partAt(file io.ReaderAt, at, end int64, parse headerParser) (Part, fields, error) {
	head := make(fields, min(32, end-at))
	if n, err := file.ReadAt(head, at); n < len(head) {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return Part{}, nil, err
	}
	p := parse(head, end-at)
	if p.Body == 0 || p.Body > int64(len(head)) || p.Size < 0 {
		return Part{}, nil, ErrMalformed
	}
	head = head[p.Body:min(int64(len(head)), p.Body+p.Size)]
	p.Start, p.Body, p.End = at, at+p.Body, at+p.End
	return p, head, nil
}

func boxHeader(head fields, room int64) Part {
	box, err := mp4.ReadBoxInfo(bytes.NewReader(head))
	if err != nil {
		return Part{}
	}
	p := Part{Type: string(box.Type[:]), Body: int64(box.HeaderSize), End: int64(min(box.Size, maxPartSize)), Unsized: box.ExtendToEOF}
	if p.Unsized {
		p.End = room
	}
	p.Size = p.End - p.Body
	return p
}

func elementHeader(head fields, room int64) Part {
	id, idLength := head.varint()
	size, sizeLength := head[idLength:].varint()
	if idLength == 0 || idLength > 4 || sizeLength == 0 {
		return Part{}
	}
	p := Part{ID: id | 1<<(7*idLength), Body: int64(idLength + sizeLength), Size: int64(size)} // an ID includes its length marker
	if p.Unsized = size == 1<<(7*sizeLength)-1; p.Unsized {
		p.Size = room - p.Body
	}
	p.End = p.Body + p.Size
	return p
}

// fields is a piece of a file. A field that does not fit in it reads as zero.
type fields []byte

func (f fields) from(at int) fields { return f[min(at, len(f)):] }

func (f fields) text(at, n int) string {
	if at+n > len(f) {
		return ""
	}
	return string(f[at : at+n])
}

// unsigned reads all of f as a big-endian number.
func (f fields) unsigned() (value uint64) {
	for _, b := range f {
		value = value<<8 | uint64(b)
	}
	return value
}

// number reads a big-endian number of n bytes. It is not negative if n is below 8.
func (f fields) number(at, n int) int64 {
	if at+n > len(f) {
		return 0
	}
	return int64(f[at : at+n].unsigned())
}

func (f fields) littleEndian(at, n int) int64 {
	return int64(bits.ReverseBytes64(uint64(f.number(at, n))) >> (64 - 8*n))
}

// float reads all of f as a big-endian float of 4 or 8 bytes.
func (f fields) float() float64 {
	if len(f) == 4 {
		return float64(math.Float32frombits(uint32(f.unsigned())))
	}
	return math.Float64frombits(uint64(f.number(0, 8)))
}

// varint reads a Matroska variable-length integer. length is 0 if there is none.
func (f fields) varint() (value uint64, length int) {
	length = bits.LeadingZeros8(uint8(f.number(0, 1))) + 1
	if length > min(8, len(f)) {
		return 0, 0
	}
	return f[:length].unsigned() &^ (1 << (7 * length)), length
}

// matches reports whether f starts with a pattern, in which "?" matches any byte.
func (f fields) matches(pattern string) bool {
	for i := range len(pattern) {
		if i >= len(f) || pattern[i] != '?' && pattern[i] != f[i] {
			return false
		}
	}
	return true
}
