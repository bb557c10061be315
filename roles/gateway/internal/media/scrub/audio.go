package scrub

// flac keeps only the first metadata block, which describes the stream.
func (p *parser) flac() {
	const last, streamInfoEnd = 0x80, 42
	p.require(p.bigEndian(4, 4)&^(last<<24) == streamInfoEnd-8)
	p.keep(0, 4)
	p.write(last)
	p.keep(5, streamInfoEnd)
	at := int64(4)
	for flags := int64(0); flags&last == 0 && p.ok(); at += 4 + p.bigEndian(at+1, 3) {
		flags = p.bigEndian(at, 1)
	}
	// Tags after the audio are not part of the format, so there is no reliable way to find their start.
	p.require(p.bigEndian(at, 2)&^1 == 0xfff8 && !p.has(max(0, p.size-128), "TAG") && !p.has(p.size-32, "APETAGEX"))
	p.keep(at, p.size)
}

// mp3 keeps the frames between the tags at the start and those at the end.
func (p *parser) mp3() {
	at := int64(0)
	for p.has(at, "ID3") {
		const hasFooter = 0x10
		header, size := p.read(at, 10), int64(0)
		for _, b := range header[6:] {
			size = size<<7 | int64(b&0x7f)
		}
		if at += 10 + size; header[5]&hasFooter != 0 {
			at += 10
		}
	}
	start := at
	for p.has(at, "\xff") {
		length := mp3FrameLength(p.bigEndian(at, 4))
		if !p.require(length > 0) {
			return
		}
		at += length
	}
	p.require(at > start && (at == p.size || p.has(at, "TAG") || p.has(at, "APETAGEX") || p.has(at, "ID3")))
	p.keep(start, at)
}

// mp3FrameLength returns 0 for anything but the header of a layer III frame with a stated bit rate.
func mp3FrameLength(header int64) int64 {
	const mpeg1, reserved, layer3 = 3, 1, 1
	version, bitRate, sampleRate, padding := header>>19&3, header>>12&15, header>>10&3, header>>9&1
	if header>>21 != 0x7ff || header>>17&3 != layer3 || version == reserved || bitRate == 0 || bitRate == 15 || sampleRate == 3 {
		return 0
	}
	hertz := [...]int64{44100, 48000, 32000}[sampleRate] / [...]int64{4, 0, 2, 1}[version]
	if version == mpeg1 {
		return 144_000*[...]int64{0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320}[bitRate]/hertz + padding
	}
	return 72_000*[...]int64{0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160}[bitRate]/hertz + padding
}
