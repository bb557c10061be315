package faststart

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// view reads a file as if its index had been moved to just before its first media data.
type view struct {
	file   io.ReaderAt
	size   int64
	media  int64 // where the first mdat box starts in the original
	index  mediafile.Part
	tables []table
}

// ReadAt implements io.ReaderAt.
func (v *view) ReadAt(p []byte, at int64) (n int, err error) {
	if at < 0 {
		return 0, errors.New("negative offset")
	}
	// The ranges of the original, in the order in which the view presents them.
	for _, r := range [][2]int64{{0, v.media}, {v.index.Start, v.index.End}, {v.media, v.index.Start}, {v.index.End, v.size}} {
		length := r[1] - r[0]
		if at >= length {
			at -= length
			continue
		}
		part := p[n:][:min(int64(len(p)-n), length-at)]
		if err := v.readOriginal(part, r[0]+at); err != nil {
			return n, err
		}
		n, at = n+len(part), 0
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// readOriginal reads a range of the original, and corrects the chunk offsets in it.
func (v *view) readOriginal(p []byte, at int64) error {
	if err := readFull(v.file, p, at); err != nil {
		return err
	}
	for _, t := range v.tables {
		from, to := max(at, t.start), min(at+int64(len(p)), t.end)
		if from >= to {
			continue
		}
		// The range may start or end inside an entry.
		first := from - (from-t.start)%t.width
		entries := make([]byte, to+(t.end-to)%t.width-first)
		if err := readFull(v.file, entries, first); err != nil {
			return err
		}
		for e := entries; len(e) > 0; e = e[t.width:] {
			v.moveOffset(e[:t.width])
		}
		copy(p[from-at:to-at], entries[from-first:])
	}
	return nil
}

// moveOffset adds the length of the index to an offset into the data that now follows the index.
func (v *view) moveOffset(entry []byte) {
	var wide [8]byte
	copy(wide[8-len(entry):], entry)
	offset := binary.BigEndian.Uint64(wide[:])
	if offset >= uint64(v.media) && offset < uint64(v.index.Start) { //nolint:gosec // positions are not negative
		binary.BigEndian.PutUint64(wide[:], offset+uint64(v.index.End-v.index.Start)) //nolint:gosec // nor is a length
		copy(entry, wide[8-len(entry):])
	}
}
