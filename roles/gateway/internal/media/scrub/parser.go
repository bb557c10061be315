package scrub

import (
	"bytes"
	"io"
	"slices"
)

// Limits of one analysis.
const (
	maxReads  = 8_000_000 // enough for a GIF of 2 GB, whose blocks have 255 bytes
	maxPieces = 20_000
	window    = 4 << 10
)

// parser reads a file and builds its plan. After the first error it reads zeros and ok returns false,
// so that the code for a format only has to check in its loops.
type parser struct {
	file io.ReaderAt
	size int64
	plan Plan
	err  error

	holes []span // of an MP4: the samples of the tracks that are removed, in order

	reads    int
	buffer   []byte
	bufferAt int64
}

func (p *parser) ok() bool { return p.err == nil }

// require marks the file as unsupported unless condition holds, and returns ok.
func (p *parser) require(condition bool) bool {
	if !condition && p.err == nil {
		p.err = ErrUnsupported
	}
	return p.ok()
}

// read returns n bytes, which are valid until the next read. Callers bound n.
func (p *parser) read(at, n int64) []byte {
	p.reads++
	if !p.require(at >= 0 && n <= p.size-at && p.reads <= maxReads) {
		return make([]byte, n)
	}
	if at < p.bufferAt || at+n > p.bufferAt+int64(len(p.buffer)) {
		length := int(min(max(n, window), p.size-at))
		p.buffer, p.bufferAt = slices.Grow(p.buffer[:0], length)[:length], at
		if p.err = readFull(p.file, p.buffer, at); p.err != nil {
			return make([]byte, n)
		}
	}
	return p.buffer[at-p.bufferAt:][:n]
}

func (p *parser) text(at, n int64) string { return string(p.read(at, n)) }

func (p *parser) has(at int64, prefix string) bool {
	return int64(len(prefix)) <= p.size-at && p.text(at, int64(len(prefix))) == prefix
}

// bigEndian reads an unsigned number of up to eight bytes. One that does not fit comes out negative.
func (p *parser) bigEndian(at, n int64) (value int64) {
	for _, b := range p.read(at, n) {
		value = value<<8 | int64(b)
	}
	return value
}

func (p *parser) littleEndian32(at int64) (value int64) {
	for _, b := range slices.Backward(p.read(at, 4)) {
		value = value<<8 | int64(b)
	}
	return value
}

// find returns the offset of the next byte with this value.
func (p *parser) find(at int64, value byte) int64 {
	for p.require(at < p.size) {
		n := min(256, p.size-at)
		if i := bytes.IndexByte(p.read(at, n), value); i >= 0 {
			return at + int64(i)
		}
		at += n
	}
	return at
}

// keep appends a range of the original to the result.
func (p *parser) keep(from, to int64) {
	if !p.require(from <= to && to <= p.size) {
		return
	}
	if n := len(p.plan.pieces); n > 0 {
		if last := &p.plan.pieces[n-1]; last.from >= 0 && last.from+last.length == from {
			p.plan.size += to - from
			last.end, last.length = p.plan.size, to-last.from
			return
		}
	}
	p.add(piece{from: from, length: to - from})
}

func (p *parser) write(literal ...byte) {
	p.add(piece{from: -1, length: int64(len(literal)), literal: literal})
}

func (p *parser) zeros(n int64) { p.add(piece{from: -1, length: n}) }

func (p *parser) add(next piece) {
	if p.require(next.length >= 0 && len(p.plan.pieces) < maxPieces) && next.length > 0 {
		p.plan.size += next.length
		next.end = p.plan.size
		p.plan.pieces = append(p.plan.pieces, next)
	}
}

func oneOf[T comparable](value T, list ...T) bool { return slices.Contains(list, value) }
