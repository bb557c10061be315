// Package scrub presents a media file without its metadata, where ComfyUI and node packs embed the
// prompt and the workflow. It keeps the parts of a format that are needed to show it and leaves out all
// others, so a saver that invents a new tag is covered too. Pixels and samples are never changed.
//
// The result is a view, not a stored copy, and supports range requests. Files are untrusted: parsing is
// bounded, and a Plan holds only offsets and a few rewritten headers.
package scrub

import (
	"errors"
	"io"
	"path"
	"slices"
	"sort"
	"strings"
)

// ErrUnsupported is returned for a file whose metadata cannot be removed with certainty, because its
// format is unknown, it is corrupt, or it has tracks that may hold text.
var ErrUnsupported = errors.New("cannot remove this file's metadata")

// Supports reports whether a file of this name is expected to have a format that Analyse knows.
func Supports(name string) bool {
	return slices.Contains([]string{
		".png", ".jpg", ".jpeg", ".webp", ".gif", ".exr", ".mp4", ".m4v", ".m4a", ".mov", ".webm", ".mkv",
		".wav", ".flac", ".mp3", ".ogg", ".opus",
	}, strings.ToLower(path.Ext(name)))
}

// Analyse works out how to present a file. It goes by the contents, not the name. Errors other than
// ErrUnsupported are those of reading the file.
func Analyse(file io.ReaderAt, size int64) (*Plan, error) {
	p := &parser{file: file, size: size}
	switch magic := p.text(0, 12); {
	case magic[:8] == "\x89PNG\r\n\x1a\n":
		p.png()
	case magic[:3] == "\xff\xd8\xff":
		p.jpeg()
	case magic[:4] == "GIF8":
		p.gif()
	case magic[:4] == "v/1\x01":
		p.exr()
	case magic[:4] == "RIFF":
		p.riff(magic[8:])
	case magic[4:8] == "ftyp":
		p.mp4()
	case magic[:4] == "\x1a\x45\xdf\xa3":
		p.matroska()
	case magic[:4] == "fLaC":
		p.flac()
	case magic[:4] == "OggS":
		p.ogg()
	case magic[:3] == "ID3", magic[0] == 0xff:
		p.mp3()
	default:
		p.require(false)
	}
	if p.err != nil {
		return nil, p.err
	}
	return &p.plan, nil
}

// Plan describes a file without its metadata. It is safe for concurrent use.
type Plan struct {
	pieces []piece
	size   int64
}

// piece is a run of the result: literal bytes, a range of the original, or zeros.
type piece struct {
	end     int64 // in the result
	length  int64
	from    int64 // in the original; -1 for literal bytes and zeros
	literal []byte
}

// Size returns the length of the result.
func (p *Plan) Size() int64 { return p.size }

// Memory returns roughly how many bytes the plan occupies.
func (p *Plan) Memory() int { return 96 * len(p.pieces) }

// Apply returns the result for the file that was analysed.
func (p *Plan) Apply(file io.ReaderAt) io.ReaderAt { return view{p, file} }

type view struct {
	*Plan
	file io.ReaderAt
}

// ReadAt implements io.ReaderAt.
func (v view) ReadAt(out []byte, at int64) (n int, err error) {
	if at < 0 {
		return 0, errors.New("negative offset")
	}
	for i := sort.Search(len(v.pieces), func(i int) bool { return v.pieces[i].end > at }); n < len(out); i++ {
		if i == len(v.pieces) {
			return n, io.EOF
		}
		piece := &v.pieces[i]
		part, skip := out[n:][:min(int64(len(out)-n), piece.end-at)], piece.length-(piece.end-at)
		switch {
		case piece.literal != nil:
			copy(part, piece.literal[skip:])
		case piece.from < 0:
			clear(part)
		default:
			if err := readFull(v.file, part, piece.from+skip); err != nil {
				return n, err
			}
		}
		n, at = n+len(part), piece.end
	}
	return n, nil
}

func readFull(file io.ReaderAt, out []byte, at int64) error {
	n, err := file.ReadAt(out, at)
	switch {
	case n == len(out):
		return nil
	case err == nil, errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}
