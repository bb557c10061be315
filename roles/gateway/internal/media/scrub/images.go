package scrub

import "encoding/binary"

// png keeps the chunks that hold pixels, colour and animation.
func (p *parser) png() {
	p.keep(0, 8)
	for at, kind := int64(8), ""; kind != "IEND" && p.ok(); {
		end := at + 12 + p.bigEndian(at, 4)
		kind = p.text(at+4, 4)
		if oneOf(kind, "IHDR", "PLTE", "IDAT", "IEND", "tRNS", "gAMA", "cHRM", "sRGB", "iCCP", "sBIT", "cICP", "mDCV", "cLLI", "bKGD", "pHYs", "acTL", "fcTL", "fdAT") {
			p.keep(at, end)
		}
		at = end
	}
}

// JPEG markers, from ITU-T T.81.
const (
	jpegEnd     = 0xd9
	jpegScan    = 0xda
	jpegApp0    = 0xe0
	jpegRestart = 0xd0 // the first of eight
)

// jpeg drops comments, application segments that do not describe colour, and anything after the image.
// Of the Exif data, only the orientation stays.
func (p *parser) jpeg() {
	p.keep(0, 2)
	for at := int64(2); p.require(p.has(at, "\xff")); {
		marker := p.bigEndian(at+1, 1)
		switch marker {
		case 0xff: // padding
			at++
			continue
		case jpegEnd:
			p.keep(at, at+2)
			return
		}
		end := at + 2 + p.bigEndian(at+2, 2)
		p.require(marker >= 0xc0 && end >= at+4)
		if marker == jpegScan {
			end = p.endOfScan(end)
		}
		colour := marker == jpegApp0 && p.has(at+4, "JFIF\x00") || marker == jpegApp0+2 && p.has(at+4, "ICC_PROFILE\x00") || marker == jpegApp0+14 && p.has(at+4, "Adobe")
		if marker < jpegApp0 || colour {
			p.keep(at, end)
		} else if marker == jpegApp0+1 && end >= at+int64(len(exifSegment)) && p.has(at+4, "Exif\x00\x00") {
			if turn := exifOrientation(p.read(at+10, end-at-10)); turn > 1 && turn <= 8 {
				segment := []byte(exifSegment)
				binary.BigEndian.PutUint16(segment[exifValueAt:], turn)
				p.write(segment...)
			}
		}
		at = end
	}
}

// exifSegment is a JPEG segment whose only tag is the orientation, with its value at exifValueAt.
const (
	exifSegment = "\xff\xe1\x00\x22Exif\x00\x00MM\x00\x2a\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00"
	exifValueAt = 28
)

// exifOrientation returns the orientation in TIFF data of at least eight bytes, or 0 if it has none.
func exifOrientation(tiff []byte) uint16 {
	const orientationTag, entrySize = 0x112, 12
	var order binary.ByteOrder = binary.BigEndian
	if tiff[0] == 'I' {
		order = binary.LittleEndian
	}
	directory := int64(order.Uint32(tiff[4:]))
	if directory+2 > int64(len(tiff)) {
		return 0
	}
	for left, entry := order.Uint16(tiff[directory:]), tiff[directory+2:]; left > 0 && len(entry) >= entrySize; left, entry = left-1, entry[entrySize:] {
		if order.Uint16(entry) == orientationTag {
			return order.Uint16(entry[8:])
		}
	}
	return 0
}

// endOfScan returns the offset of the first marker that is not part of the compressed data.
func (p *parser) endOfScan(at int64) int64 {
	for ; p.ok(); at += 2 {
		at = p.find(at, 0xff)
		if next := p.bigEndian(at+1, 1); next != 0 && next&^7 != jpegRestart {
			break
		}
	}
	return at
}

// gif keeps images, their timing and the loop count.
func (p *parser) gif() {
	at := 13 + gifPalette(p.bigEndian(10, 1))
	p.keep(0, at)
	for p.ok() {
		start := at
		switch p.text(at, 1) {
		case ";":
			p.keep(at, at+1)
			return
		case ",":
			at = p.endOfBlocks(at + 11 + gifPalette(p.bigEndian(at+9, 1)))
			p.keep(start, at)
		case "!":
			at = p.endOfBlocks(at + 2)
			if at-start == 8 && p.has(start, "!\xf9") || at-start == 19 && p.has(start, "!\xff\x0bNETSCAPE2.0") {
				p.keep(start, at)
			}
		default:
			p.require(false)
		}
	}
}

func gifPalette(flags int64) (size int64) {
	if flags&0x80 == 0 {
		return 0
	}
	return 3 << (flags&7 + 1)
}

func (p *parser) endOfBlocks(at int64) int64 {
	for {
		length := p.bigEndian(at, 1)
		if at += 1 + length; length == 0 {
			return at
		}
	}
}

// exr zeroes the values of other attributes than those that describe the image. Their length stays,
// because the file refers to its pixels by absolute offsets.
func (p *parser) exr() {
	const multipart = 0x1000
	at := int64(8)
	p.keep(0, at)
	for more := true; more && p.ok(); more = p.littleEndian32(4)&multipart != 0 && !p.has(at, "\x00") {
		for p.ok() && !p.has(at, "\x00") {
			at = p.exrAttribute(at)
		}
		p.keep(at, at+1)
		at++
	}
	p.keep(at, p.size)
}

func (p *parser) exrAttribute(at int64) (end int64) {
	nameEnd := p.find(at, 0)
	typeEnd := p.find(nameEnd+1, 0)
	if !p.require(nameEnd-at < 256 && typeEnd-nameEnd <= 256) {
		return at
	}
	value := typeEnd + 5
	end = value + p.littleEndian32(typeEnd+1)
	if oneOf(p.text(at, nameEnd-at), "channels", "compression", "dataWindow", "displayWindow", "lineOrder", "pixelAspectRatio",
		"screenWindowCenter", "screenWindowWidth", "tiles", "name", "type", "version", "chunkCount", "maxSamplesPerPixel", "view", "multiView",
		"chromaticities", "whiteLuminance", "adoptedNeutral", "acesImageContainerFlag", "framesPerSecond", "timeCode", "gamma", "dwaCompressionLevel") {
		p.keep(at, end)
		return end
	}
	p.require(end <= p.size && !p.has(nameEnd+1, "stringvector\x00")) // zeros are not always a valid list
	p.keep(at, value)
	p.zeros(end - value)
	return end
}
