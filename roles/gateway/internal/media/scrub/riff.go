package scrub

import "encoding/binary"

// riff keeps the chunks that hold a WebP's pixels or a WAV's samples.
func (p *parser) riff(form string) {
	const streamed, exifAndXMP = 0xffffffff, 0x0c
	kept := map[string][]string{
		"WEBP": {"VP8 ", "VP8L", "VP8X", "ALPH", "ANIM", "ANMF", "ICCP"},
		"WAVE": {"fmt ", "fact", "data"},
	}[form]
	length := make([]byte, 4) // filled in at the end
	p.keep(0, 4)
	p.write(length...)
	p.keep(8, 12)
	last := min(p.size, 8+p.littleEndian32(4))
	for at := int64(12); at < last && p.require(kept != nil); {
		kind, size := p.text(at, 4), p.littleEndian32(at+4)
		p.require(size != streamed && at+8+size <= last)
		end := min(last, at+8+size+size%2)
		switch {
		case kind == "VP8X" && form == "WEBP":
			p.keep(at, at+8)
			p.write(p.read(at+8, 1)[0] &^ exifAndXMP)
			p.keep(at+9, end)
		case oneOf(kind, kept...):
			p.keep(at, end)
		}
		at = end
	}
	p.require(p.plan.size > 12)
	binary.LittleEndian.PutUint32(length, uint32(p.plan.size-8)) //nolint:gosec // it is no longer than the original
}
