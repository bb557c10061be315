// Package download brings one large file onto a disk in parallel ranges. It promises that its space is
// taken before its first byte, that what has come does not come again after a kill or a power cut, that it
// can be read while it comes, and that two machines on one share do not write it together. It refuses to
// give the file its name: whoever does has looked at the digest.
//
//	file.go   NAME.part, and NAME.part.map with how far each piece is
//	fill.go   ranges from a source, and the digest that follows them
//	disk_linux.go, disk_other.go   taking space
package download

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/folder"
)

// Ending is that of a file which is still coming. ComfyUI does not list it.
const Ending = ".part"

// ErrBusy says that another process, or another machine on the same share, fetches the file.
var ErrBusy = errors.New("another process is already downloading this file")

// File is one on its way. Its methods are safe for concurrent use, but for two Fills.
type File struct {
	data, marks *os.File
	size, piece int64

	mu     sync.Mutex
	pieces []mark
	moved  chan struct{} // closed and replaced when bytes have come; nil after Close
}

// mark is how many bytes of a piece have come, and their checksum. Neither file is flushed while they
// come: after a power cut the checksums tell what has reached the disk.
type mark struct{ N, CRC uint32 }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Open begins the file that shall be called path, or goes on with it if it was begun for the same size
// and identity.
func Open(ctx context.Context, path string, size int64, identity string) (_ *File, err error) {
	// Pieces are large, since each is a request that a hub counts, and enough for all streams.
	f := &File{size: size, piece: min(max(size/(4*streams)+1, 1<<20), 256<<20), moved: make(chan struct{})}
	f.pieces = make([]mark, (size+f.piece-1)/f.piece)
	defer func() {
		if err != nil {
			f.Close()
		}
	}()
	const flags = os.O_RDWR | os.O_CREATE | syscall.O_NOFOLLOW
	if f.data, err = os.OpenFile(path+Ending, flags, 0o600); err != nil {
		return nil, err
	}
	if !lock(f.data) {
		return nil, ErrBusy
	}
	if f.marks, err = os.OpenFile(path+Ending+".map", flags, 0o600); err != nil {
		return nil, err
	}
	var was [sha256.Size]byte
	what := sha256.Sum256(fmt.Append(nil, size, f.piece, identity))
	if _, err := io.ReadFull(f.marks, was[:]); err == nil && was == what && binary.Read(f.marks, binary.LittleEndian, f.pieces) == nil {
		return f, f.recheck(ctx)
	}
	if err = errors.Join(f.data.Truncate(0), f.reserve()); err == nil {
		_, err = f.marks.WriteAt(append(what[:], make([]byte, 8*len(f.pieces))...), 0)
	}
	if err != nil {
		f.Discard()
		return nil, err
	}
	return f, nil
}

// lock also fails when whoever had the lock has given the file its name meanwhile. Where a file system
// has no locks, the digest is what is left.
func lock(f *os.File) bool {
	if errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		return false
	}
	ours, err := f.Stat()
	named, gone := os.Stat(f.Name())
	return err == nil && gone == nil && os.SameFile(ours, named)
}

func (f *File) reserve() error {
	if !folder.HasRoom(f.data.Name(), f.size) {
		return catalogue.DiskFull
	}
	return allocate(f.data, f.size)
}

func (f *File) recheck(ctx context.Context) error {
	buf := make([]byte, bufferSize)
	for i, m := range f.pieces {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		sum := crc32.New(castagnoli)
		_, err := io.CopyBuffer(sum, io.NewSectionReader(f.data, int64(i)*f.piece, int64(m.N)), buf)
		if at, end := f.lacks(i); err != nil || at > end || sum.Sum32() != m.CRC {
			f.pieces[i] = mark{}
		}
	}
	return nil
}

// Size is that of the whole file.
func (f *File) Size() int64 { return f.size }

// Have is how many bytes have come.
func (f *File) Have() (n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.pieces {
		n += int64(m.N)
	}
	return n
}

// lacks is the rest of a piece, as places in the file.
func (f *File) lacks(i int) (from, to int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int64(i)*f.piece + int64(f.pieces[i].N), min(int64(i+1)*f.piece, f.size)
}

// add appends to a piece, which one stream at a time does.
func (f *File) add(i int, p []byte) error {
	m := f.pieces[i]
	at := int64(i)*f.piece + int64(m.N)
	if _, err := f.data.WriteAt(p, at); err != nil {
		return err
	}
	m = mark{m.N + uint32(len(p)), crc32.Update(m.CRC, castagnoli, p)}
	_, err := f.marks.WriteAt(binary.LittleEndian.AppendUint64(nil, uint64(m.CRC)<<32|uint64(m.N)), sha256.Size+8*int64(i))
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pieces[i] = m; f.moved != nil {
		close(f.moved)
		f.moved = make(chan struct{})
	}
	return err
}

// Send writes the bytes from..to-1 as they come. They are not verified yet.
func (f *File) Send(ctx context.Context, w io.Writer, from, to int64) error {
	buf := make([]byte, bufferSize)
	for to = min(to, f.size); from < to; {
		f.mu.Lock()
		moved := f.moved
		f.mu.Unlock()
		if moved == nil || ctx.Err() != nil {
			return errors.Join(io.ErrUnexpectedEOF, context.Cause(ctx))
		}
		if there, _ := f.lacks(int(from / f.piece)); there > from {
			n, err := io.CopyBuffer(w, io.NewSectionReader(f.data, from, min(there, to)-from), buf)
			if err != nil || n == 0 {
				return errors.Join(io.ErrUnexpectedEOF, err)
			}
			from += n
			continue
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
	return nil
}

// ReadAt reads a file that is whole.
func (f *File) ReadAt(p []byte, at int64) (int, error) { return f.data.ReadAt(p, at) }

// Name gives a whole file its name, readable for ComfyUI's user.
func (f *File) Name(path string) error {
	_ = f.data.Chmod(0o644) // some shares know no modes
	if err := os.Rename(f.data.Name(), path); err != nil {
		return catalogue.Unwritable
	}
	_ = os.Remove(f.marks.Name()) // one that stays fits no file
	return nil
}

// Discard removes what has come.
func (f *File) Discard() { _, _ = os.Remove(f.data.Name()+".map"), os.Remove(f.data.Name()) }

// Close leaves what has come for the next Open.
func (f *File) Close() {
	f.mu.Lock()
	if f.moved != nil {
		close(f.moved)
		f.moved = nil
	}
	f.mu.Unlock() // Closing blocks on a stalled volume, and Have must not.

	_, _ = f.data.Close(), f.marks.Close() // Fill has flushed what counts
}

// Abandon removes what has come of path, if it is a download of this package that nobody has written to
// for so long.
func Abandon(path string, idle time.Duration) {
	if info, err := os.Lstat(path + Ending + ".map"); err != nil || idle > 0 && time.Since(info.ModTime()) < idle {
		return
	}
	if data, err := os.OpenFile(path+Ending, os.O_RDWR|syscall.O_NOFOLLOW, 0); err == nil {
		defer data.Close()
		if lock(data) {
			(&File{data: data}).Discard()
		}
	}
}
