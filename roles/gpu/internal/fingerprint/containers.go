package fingerprint

import (
	"encoding/binary"
	"math/bits"
)

// maxDepth bounds how deeply boxes and elements may be nested.
const maxDepth = 8

func (w *walker) mp4() error {
	indexed, err := w.boxes(0, w.size, 0)
	if err == nil && !indexed { // an encoder writes the index last
		return errMalformed
	}
	return err
}

// boxes hashes the MP4 boxes in a range and reports whether the index (moov) is among them.
func (w *walker) boxes(at, limit int64, depth int) (indexed bool, err error) {
	for at < limit {
		kind, body, end, err := w.box(at)
		if err != nil {
			return false, err
		}
		if end < body || end > limit || depth > maxDepth {
			return false, errMalformed
		}
		switch kind {
		case "moov", "trak", "mdia", "minf", "stbl":
			indexed = indexed || kind == "moov"
			w.hash.Write([]byte(kind))
			_, err = w.boxes(body, end, depth+1)
		case "udta", "meta":
			if depth == 0 { // AVIF describes its image there
				err = w.include(at, end)
			}
		case "stco", "co64", "free": // offsets and padding depend on the length of the metadata
		case "mvhd", "tkhd", "mdhd":
			var version []byte
			if version, err = w.read(body, 1); err == nil { // two times of 4 or 8 bytes follow the flags
				err = w.includeExcept(at, end, body+4, 8<<min(version[0], 1))
			}
		default:
			err = w.include(at, end)
		}
		if err != nil {
			return false, err
		}
		at = end
	}
	return indexed, nil
}

func (w *walker) box(at int64) (kind string, body, end int64, err error) {
	head, err := w.read(at, 8)
	if err != nil {
		return "", 0, 0, err
	}
	kind, size := string(head[4:]), int64(binary.BigEndian.Uint32(head))
	if size != 1 {
		return kind, at + 8, at + size, nil
	}
	if head, err = w.read(at+8, 8); err != nil {
		return "", 0, 0, err
	}
	return kind, at + 16, at + int64(min(binary.BigEndian.Uint64(head), uint64(w.size)+1)), nil
}

// IDs of Matroska elements.
const (
	idSegment    = 0x18538067
	idInfo       = 0x1549a966
	idTracks     = 0x1654ae6b
	idTrackEntry = 0xae
	idSeekHead   = 0x114d9b74
	idCues       = 0x1c53bb6b
	idTags       = 0x1254c367
	idVoid       = 0xec
	idChecksum   = 0xbf
	idSegmentUID = 0x73a4
	idTrackUID   = 0x73c5
	idDate       = 0x4461
)

func (w *walker) matroska() error {
	w.unverified = true // until a segment is found
	return w.elements(0, w.size, 0)
}

// elements hashes the Matroska elements in a range. An unfinished file has a segment of unknown
// size, which reads as a size beyond its end.
func (w *walker) elements(at, limit int64, depth int) error {
	for at < limit {
		id, idLength, err := w.varint(at)
		if err != nil {
			return err
		}
		size, sizeLength, err := w.varint(at + idLength)
		if err != nil {
			return err
		}
		body := at + idLength + sizeLength
		end := body + size&^(1<<(7*sizeLength))
		if end > limit || depth > maxDepth {
			return errMalformed
		}
		switch id {
		case idSegment, idInfo, idTracks, idTrackEntry:
			w.unverified = false
			if err = w.include(at, at+idLength); err == nil {
				err = w.elements(body, end, depth+1)
			}
		case idSeekHead, idCues, idTags, idVoid, idChecksum, idSegmentUID, idTrackUID, idDate:
		default:
			err = w.include(at, end)
		}
		if err != nil {
			return err
		}
		at = end
	}
	return nil
}

// varint reads a Matroska integer, including the bit that marks its length.
func (w *walker) varint(at int64) (value, length int64, err error) {
	data, err := w.read(at, min(8, w.size-at))
	if err != nil {
		return 0, 0, err
	}
	if len(data) == 0 || bits.LeadingZeros8(data[0]) >= len(data) {
		return 0, 0, errMalformed
	}
	data = data[:bits.LeadingZeros8(data[0])+1]
	for _, b := range data {
		value = value<<8 | int64(b)
	}
	return value, int64(len(data)), nil
}

// ogg leaves out each page's random stream number and its checksum.
func (w *walker) ogg() error {
	const headerSize = 27
	w.unverified = true
	for at := int64(0); at != w.size; {
		head, err := w.read(at, headerSize)
		if err != nil {
			return err
		}
		if string(head[:4]) != "OggS" {
			return errMalformed
		}
		lengths, err := w.read(at+headerSize, int64(head[headerSize-1]))
		if err != nil {
			return err
		}
		end := at + headerSize + int64(len(lengths))
		for _, n := range lengths {
			end += int64(n)
		}
		if err := w.includeExcept(at, end, at+14, 12); err != nil {
			return err
		}
		at = end
	}
	return nil
}
