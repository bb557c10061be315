package fingerprint

import (
	"bytes"
	"encoding/binary"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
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
func (w *walker) boxes(start, limit int64, depth int) (indexed bool, err error) {
	for box, err := range mediafile.Boxes(w.file, start, limit) {
		if err != nil {
			return false, err
		}
		if box.Unsized || depth > maxDepth { // an encoder writes the size when it finishes
			return false, errMalformed
		}
		kind, at, body, end := box.Type, box.Start, box.Body, box.End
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
	}
	return indexed, nil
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

// elements hashes the Matroska elements in a range. An unfinished file has a segment of unknown size.
func (w *walker) elements(start, limit int64, depth int) error {
	for e, err := range mediafile.Elements(w.file, start, limit) {
		if err != nil {
			return err
		}
		if e.Unsized || depth > maxDepth {
			return errMalformed
		}
		switch e.ID {
		case idSegment, idInfo, idTracks, idTrackEntry:
			w.unverified = false
			w.hash.Write(bytes.TrimLeft(binary.BigEndian.AppendUint64(nil, e.ID), "\x00"))
			err = w.elements(e.Body, e.End, depth+1)
		case idSeekHead, idCues, idTags, idVoid, idChecksum, idSegmentUID, idTrackUID, idDate:
		default:
			err = w.include(e.Start, e.End)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
