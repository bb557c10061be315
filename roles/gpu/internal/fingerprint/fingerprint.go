// Package fingerprint hashes a media file without the parts that differ between two saves of the
// same content: timestamps, random IDs and the embedded workflow.
//
// It understands PNG, WebP, TIFF, MP4, QuickTime, Matroska, WebM and Ogg. Any other file, and one
// that does not parse to its last byte, is hashed whole, so a change is never overlooked.
package fingerprint

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"hash"
	"io"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Sum describes the content of a file.
type Sum struct {
	Hash [sha256.Size]byte
	// Complete reports that the file has a known format and ends where that format says it should.
	Complete bool
}

var errMalformed = mediafile.ErrMalformed

// Of reads a file of the given size.
func Of(ctx context.Context, file io.ReaderAt, size int64) (Sum, error) {
	w := &walker{file: contextReader{ctx, file}, size: size, hash: sha256.New(), buffer: make([]byte, min(size+1, 256<<10))}
	var sum Sum
	err := errMalformed
	if walk := w.format(); walk != nil {
		w.hash.Write([]byte("parsed"))
		err = walk()
	}
	sum.Complete = err == nil && !w.unverified
	if errors.Is(err, errMalformed) {
		w.hash.Reset()
		w.hash.Write([]byte("whole"))
		err = w.include(0, size)
	}
	w.hash.Sum(sum.Hash[:0])
	return sum, err
}

// walker hashes the chosen parts of a file.
type walker struct {
	file       io.ReaderAt
	size       int64
	hash       hash.Hash
	buffer     []byte
	unverified bool // parsing the format does not show whether the file is complete
}

func (w *walker) format() func() error {
	head, err := w.read(0, 12)
	has := func(at int, text string) bool { return bytes.HasPrefix(head[at:], []byte(text)) }
	switch {
	case err != nil: // too short for any format; a read error will occur again
		return nil
	case has(0, mediafile.PNGSignature):
		return w.png
	case has(0, "RIFF") && has(8, "WEBP"):
		return w.webp
	case has(0, "II*\x00"), has(0, "MM\x00*"):
		return w.tiff
	case has(4, "ftyp"):
		return w.mp4
	case has(0, "\x1a\x45\xdf\xa3"):
		return w.matroska
	case has(0, "OggS"):
		return w.ogg
	}
	return nil
}

func (w *walker) read(at, n int64) ([]byte, error) {
	if at < 0 || n < 0 || n > w.size-at {
		return nil, errMalformed
	}
	data := make([]byte, n)
	_, err := io.ReadFull(io.NewSectionReader(w.file, at, n), data)
	return data, err
}

// include hashes the bytes from start up to end.
func (w *walker) include(start, end int64) error {
	if start < 0 || end < start || end > w.size {
		return errMalformed
	}
	n, err := io.CopyBuffer(w.hash, io.NewSectionReader(w.file, start, end-start), w.buffer)
	if err == nil && n != end-start {
		return io.ErrUnexpectedEOF
	}
	return err
}

// includeExcept hashes the bytes from start up to end, without the n bytes at hole.
func (w *walker) includeExcept(start, end, hole, n int64) error {
	if err := w.include(start, hole); err != nil {
		return err
	}
	return w.include(hole+n, end)
}

type contextReader struct {
	ctx  context.Context
	file io.ReaderAt
}

func (r contextReader) ReadAt(p []byte, at int64) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	return r.file.ReadAt(p, at)
}
