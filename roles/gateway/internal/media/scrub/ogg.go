package scrub

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"
)

// Offsets in an Ogg page (RFC 3533).
const (
	oggSerial   = 14
	oggChecksum = 22
	oggSegments = 26
	oggLacing   = 27
)

// ogg replaces the comment packet of one Opus or Vorbis stream by an empty one, padded to the same length.
func (p *parser) ogg() {
	empty := "OpusTags" // the zeros that follow mean no vendor and no comments
	if first := oggLacing + p.bigEndian(oggSegments, 1); !p.has(first, "OpusHead") {
		p.require(p.has(first, "\x01vorbis"))
		empty = "\x03vorbis\x00\x00\x00\x00\x00\x00\x00\x00\x01"
	}
	serial, packet := p.text(oggSerial, 4), 0
	for at := int64(0); at < p.size && p.ok(); {
		const firstPage = 2
		p.require(p.has(at, "OggS") && p.has(at+oggSerial, serial) && (at == 0 || p.bigEndian(at+5, 1)&firstPage == 0))
		lacing := p.read(at+oggLacing, p.bigEndian(at+oggSegments, 1))
		end := at + oggLacing + int64(len(lacing))
		from, to := end, end // the part of the comment packet on this page
		for _, length := range lacing {
			end += int64(length)
			switch packet {
			case 0:
				from, to = end, end
			case 1:
				to = end
			}
			if length < 255 {
				packet++
			}
		}
		if from == to {
			p.keep(at, end)
		} else {
			n := min(to-from, int64(len(empty)))
			p.blankPage(at, from, to, end, empty[:n])
			empty = empty[n:]
		}
		at = end
	}
	p.require(packet > 1 && empty == "")
}

// blankPage appends the page from at to end, with the bytes from from to to replaced by prefix and zeros.
func (p *parser) blankPage(at, from, to, end int64, prefix string) {
	page := slices.Clone(p.read(at, end-at))
	clear(page[from-at : to-at])
	copy(page[from-at:], prefix)
	clear(page[oggChecksum:oggSegments])
	p.keep(at, at+oggChecksum)
	p.write(binary.LittleEndian.AppendUint32(nil, oggCRC(page))...)
	p.keep(at+oggSegments, from)
	p.write([]byte(prefix)...)
	p.zeros(to - from - int64(len(prefix)))
	p.keep(to, end)
}

// oggCRC overwrites page. Ogg uses the IEEE polynomial with the bits in the opposite order, and no inversion.
func oggCRC(page []byte) uint32 {
	for i, b := range page {
		page[i] = bits.Reverse8(b)
	}
	return bits.Reverse32(^crc32.Update(0xffffffff, crc32.IEEETable, page))
}
