package mediafile

import (
	"bytes"
	"cmp"
	"strings"
)

// codecName drops anything but printable ASCII, because pages show the name.
func codecName(name string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return -1
		}
		return r
	}, name)
}

// audioEntry reads an MP4 audio sample description.
func audioEntry(entry fields) Audio {
	a := Audio{Codec: codecName(entry.text(4, 4)), Channels: int(entry.number(24, 2)), SampleRate: int(entry.number(32, 2))}
	if entry.number(16, 2) == 2 { // version 2 of QuickTime's sound description
		a.Channels, a.SampleRate = int(entry.number(50, 2)), 0
	}
	a.Channels = max(1, a.Channels)
	return a
}

// videoEntry reads an MP4 video sample description. Its boxes take precedence over the H.264 stream.
func (d *Description) videoEntry(entry fields) {
	const fixedSize = 86
	d.Codec, d.Width, d.Height = codecName(entry.text(4, 4)), int(entry.number(32, 2)), int(entry.number(34, 2))
	d.Alpha = entry.number(82, 2) == 32 // the depth
	boxes := map[string]fields{}
	for box, err := range Boxes(bytes.NewReader(entry), fixedSize, min(entry.number(0, 4), int64(len(entry)), 1<<16)) {
		if err == nil && (box.Type != "colr" || entry[box.Body:box.End].matches("ncl")) { // not an ICC profile
			boxes[box.Type] = entry[box.Body:box.End]
		}
	}
	d.h264(boxes["avcC"])
	if p := boxes["pasp"]; p != nil {
		d.PixelAspect = pixelAspect(float64(p.number(0, 4)), float64(p.number(4, 4)))
	}
	if p := boxes["colr"]; p != nil {
		full := p.matches("nclx") && p.number(10, 1)&0x80 != 0
		d.overrideColour(newColour(uint64(p.number(4, 2)), uint64(p.number(6, 2)), uint64(p.number(8, 2)), full))
	}
}

// overrideColour applies the tags that c has.
func (d *Description) overrideColour(c Colour) {
	was := d.Colour
	d.Colour = Colour{cmp.Or(c.Primaries, was.Primaries), cmp.Or(c.Transfer, was.Transfer), cmp.Or(c.Matrix, was.Matrix), c.FullRange || was.FullRange}
}

// h264Aspects is table E-1 of ITU-T H.264.
var h264Aspects = [][2]float64{
	{1, 1},
	{1, 1},
	{12, 11},
	{10, 11},
	{16, 11},
	{40, 33},
	{24, 11},
	{20, 11},
	{32, 11},
	{80, 33},
	{18, 11},
	{15, 11},
	{64, 33},
	{160, 99},
	{4, 3},
	{3, 2},
	{2, 1},
}

// h264 reads the pixel aspect and colour from the first sequence parameter set of an AVC decoder
// configuration. Many encoders state them only there.
func (d *Description) h264(config fields) {
	const baseline, high = 66, 100 // the other profiles have more bits or more chroma
	d.WebCodec = config.number(1, 1) >= baseline && config.number(1, 1) <= high
	sps := config.from(9)
	sps = sps[:min(len(sps), int(config.number(6, 2)))]
	b := &bitReader{data: bytes.ReplaceAll(sps, []byte{0, 0, 3}, []byte{0, 0})}
	b.skipToVUI()
	if !b.flag() {
		return
	}
	if b.flag() {
		if code := b.bits(8); code == 255 {
			d.PixelAspect = pixelAspect(float64(b.bits(16)), float64(b.bits(16)))
		} else if code < uint64(len(h264Aspects)) {
			d.PixelAspect = pixelAspect(h264Aspects[code][0], h264Aspects[code][1])
		}
	}
	if b.flag() { // overscan
		b.bits(1)
	}
	if b.flag() {
		b.bits(3) // video format
		if d.Colour.FullRange = b.flag(); b.flag() {
			d.Colour = newColour(b.bits(8), b.bits(8), b.bits(8), d.Colour.FullRange)
		}
	}
}

// bitReader reads zeros past the end of its data.
type bitReader struct {
	data fields
	at   int
}

func (b *bitReader) bits(n int) (value uint64) {
	for range n {
		value = value<<1 | uint64(b.data.number(b.at/8, 1))>>(7-b.at%8)&1
		b.at++
	}
	return value
}

func (b *bitReader) flag() bool { return b.bits(1) == 1 }

// golomb reads n Exp-Golomb codes and returns the last.
func (b *bitReader) golomb(n uint64) (value uint64) {
	for range n {
		zeros := 0
		for zeros < 32 && !b.flag() {
			zeros++
		}
		value = 1<<zeros - 1 + b.bits(zeros)
	}
	return value
}

// skipToVUI follows section 7.3.2.1.1 of ITU-T H.264 up to vui_parameters_present_flag.
func (b *bitReader) skipToVUI() {
	profile := b.bits(24) >> 16
	b.golomb(1)
	if profile != 66 && profile != 77 && profile != 88 { // Baseline, Main and Extended end here
		lists := 8
		if b.golomb(1) == 3 { // 4:4:4
			lists = 12
			b.bits(1)
		}
		b.golomb(2) // bit depths
		b.bits(1)
		if b.flag() {
			b.skipScalingLists(lists)
		}
	}
	b.golomb(1)
	switch b.golomb(1) { // picture order count type
	case 0:
		b.golomb(1)
	case 1:
		b.bits(1)
		b.golomb(min(b.golomb(3), 255))
	}
	b.golomb(1)
	b.bits(1)
	b.golomb(2)    // size
	if !b.flag() { // interlaced
		b.bits(1)
	}
	b.bits(1)
	if b.flag() { // cropping
		b.golomb(4)
	}
}

func (b *bitReader) skipScalingLists(lists int) {
	for i := range lists {
		size := 16
		if i >= 6 {
			size = 64
		}
		for scale, present := uint8(8), b.flag(); present && size > 0 && scale != 0; size-- {
			if code := b.golomb(1); code%2 == 1 {
				scale += uint8(code/2 + 1)
			} else {
				scale -= uint8(code / 2)
			}
		}
	}
}
