// Package parcel makes one ZIP of many files while it is sent: nothing is written to a disk for
// it, and who lost the connection after 30 GB goes on there, at any gateway. It promises that the
// same files are the same bytes each time, that the programs of today open them, and names that
// every system can write. It refuses to know what it packs.
//
//	parcel.go  the files as a ZIP    send.go  any part of it    names.go  names that every system takes
//	portable.go  such names for a whole folder, without collisions
package parcel

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"io"
	"math"
	"slices"
	"time"
)

// File is one of them.
type File struct {
	Name     string // with / between folders; see Name for what people wrote
	Modified time.Time
	Size     int64                    // in bytes
	Mark     string                   // files with the same one have the same bytes
	Open     func() (Contents, error) // more than once
}

// Contents are the bytes of a file.
type Contents interface {
	io.ReaderAt
	io.Closer
}

// Parcel is a ZIP that is made when it is asked for.
type Parcel struct {
	files []File
	sums  *Sums
	begin []int64 // of each file's bytes in the ZIP
	size  int64
}

// earliest replaces older and missing times. A ZIP can't store a date before 1980, and this is
// in 1980 in every time zone.
var earliest = time.Date(1980, 1, 2, 0, 0, 0, 0, time.UTC)

// New makes one. Of files with the same name all but the first get a number.
func New(files []File, sums *Sums) (*Parcel, error) {
	p := &Parcel{files: apart(files), sums: sums}
	for i := range p.files {
		if f := &p.files[i]; f.Modified.Before(earliest) {
			f.Modified = earliest
		}
	}
	all := &window{}
	err := p.write(all, parts{
		sum: func(int) (uint32, error) { return 0, nil },
		body: func(i int, w io.Writer) error {
			p.begin = append(p.begin, all.at)
			return pass(w, p.files[i].Size)
		},
		last: func([]*zip.FileHeader) error { return nil },
	})
	p.size = all.at
	return p, err
}

// Size is how many bytes it has.
func (p *Parcel) Size() int64 { return p.size }

// Mark is another one when anything in it is.
func (p *Parcel) Mark() string {
	h := sha256.New()
	for _, f := range p.files {
		_ = json.NewEncoder(h).Encode([]any{f.Name, f.Modified.Format(time.RFC3339), f.Size, f.Mark}) // a hash takes everything; a ZIP stores local times
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// parts are what a ZIP is filled with.
type parts struct {
	sum  func(i int) (uint32, error)
	body func(i int, w io.Writer) error
	last func([]*zip.FileHeader) error // before the list at the end, in which each file's sum stands again
}

// write lays the ZIP out into w.
func (p *Parcel) write(w io.Writer, with parts) error {
	out, shape := zip.NewWriter(w), zip.NewWriter(io.Discard)
	heads := make([]*zip.FileHeader, len(p.files))
	for i, f := range p.files {
		// Only CreateHeader writes times, and marks names as UTF-8. Only CreateRaw can put size and sum
		// before the bytes: the Mac does not open large files that have them behind.
		made := &zip.FileHeader{Name: f.Name, Modified: f.Modified}
		if _, err := shape.CreateHeader(made); err != nil {
			return err
		}
		h := new(*made)
		h.Flags &^= 0x8
		h.CompressedSize64, h.UncompressedSize64 = uint64(f.Size), uint64(f.Size)
		sum, err := with.sum(i)
		if err != nil {
			return err
		}
		h.CRC32, heads[i] = sum, h
		listed := h.Extra
		if f.Size >= math.MaxUint32 { // the list writes this by itself
			h.ReaderVersion = 45
			size := binary.LittleEndian.AppendUint64(nil, uint64(f.Size))
			h.Extra = slices.Concat(listed, []byte{1, 0, 16, 0}, size, size)
		}
		to, err := out.CreateRaw(h)
		if err != nil {
			return err
		}
		h.Extra = listed
		if err := out.Flush(); err != nil {
			return err
		}
		if err := with.body(i, to); err != nil {
			return err
		}
	}
	if err := with.last(heads); err != nil {
		return err
	}
	return out.Close()
}
