package scrub

// mp4Children lists what is kept inside each box that is inspected (ISO/IEC 14496-12). "" is the file.
var mp4Children = map[string][]string{
	"":     {"ftyp", "moov", "mdat", "moof", "mfra", "sidx", "styp"},
	"moov": {"mvhd", "trak", "mvex", "iods"},
	"trak": {"tkhd", "edts", "tref", "tapt", "mdia"},
	"mdia": {"mdhd", "hdlr", "minf"},
	"minf": {"vmhd", "smhd", "nmhd", "gmhd", "hdlr", "dinf", "stbl"},
	"moof": {"mfhd", "traf"},
	"traf": {"tfhd", "tfdt", "trun", "sdtp", "sbgp", "sgpd"},
}

// mp4 turns every other box into free space of the same size, so that offsets stay valid.
func (p *parser) mp4() {
	p.require(p.boxes("", 0, p.size) > 0) // an AVIF image has no tracks
}

// boxes handles the children of a box, and returns how many tracks it found.
func (p *parser) boxes(parent string, at, limit int64) (tracks int) {
	for at < limit && p.ok() {
		size, kind, body := p.bigEndian(at, 4), p.text(at+4, 4), at+8
		switch size {
		case 0:
			size = limit - at
		case 1:
			size, body = p.bigEndian(body, 8), body+8
		}
		if !p.require(size >= body-at && size <= limit-at) {
			break
		}
		end := at + size
		switch {
		case !oneOf(kind, mp4Children[parent]...):
			p.keep(at, at+4)
			p.write([]byte("free")...)
			p.keep(at+8, body)
			p.zeros(end - body)
		case mp4Children[kind] != nil:
			p.keep(at, body)
			tracks += p.boxes(kind, body, end)
		case kind == "hdlr":
			if parent == "mdia" { // subtitle, chapter and data tracks hold text among the samples
				p.require(oneOf(p.text(body+8, 4), "vide", "soun", "tmcd"))
				tracks++
			}
			name := min(body+24, end)
			p.keep(at, name)
			p.zeros(end - name)
		default:
			p.keep(at, end)
		}
		at = end
	}
	return tracks
}
