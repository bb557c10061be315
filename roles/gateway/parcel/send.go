package parcel

import (
	"archive/zip"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"sync"
)

// errEnough ends the writing when all that was asked for is sent.
var errEnough = errors.New("the requested range has been sent")

// sent is a part on its way. Who closes it early ends the reading of files too, which may take minutes.
type sent struct {
	*io.PipeReader
	leave context.CancelFunc
}

func (s sent) Close() error {
	s.leave()
	return s.PipeReader.Close()
}

// Read gives the bytes from start to end, the last one. Closing it early is no mistake.
func (p *Parcel) Read(ctx context.Context, start, end int64) io.ReadCloser {
	ctx, leave := context.WithCancel(ctx)
	r, w := io.Pipe()
	go func() {
		defer leave()
		err := p.send(ctx, &window{to: w, from: start, until: end + 1})
		if errors.Is(err, errEnough) {
			err = nil
		}
		_ = w.CloseWithError(err) // never fails
	}()
	return sent{r, leave}
}

func (p *Parcel) send(ctx context.Context, w *window) error {
	before := func(i int) bool { return p.begin[i]+p.files[i].Size <= w.from }
	// What was sent before the connection broke is not read again first: its sums are needed at the end.
	summed := make(chan error, 1)
	go func() {
		for i, f := range p.files {
			if before(i) {
				if _, err := p.sums.of(ctx, f); err != nil {
					summed <- err
					return
				}
			}
		}
		summed <- nil
	}()
	return p.write(w, parts{
		sum: func(i int) (uint32, error) {
			if before(i) {
				return 0, nil
			}
			return p.sums.of(ctx, p.files[i])
		},
		body: func(i int, to io.Writer) error {
			if before(i) {
				return pass(to, p.files[i].Size)
			}
			return p.files[i].copy(ctx, to, max(0, w.from-p.begin[i]))
		},
		last: func(heads []*zip.FileHeader) error {
			if err := <-summed; err != nil {
				return err
			}
			for i, h := range heads {
				sum, err := p.sums.of(ctx, p.files[i])
				if err != nil {
					return err
				}
				h.CRC32 = sum
			}
			return nil
		},
	})
}

// copy writes the bytes of a file. Of the first ones, up to from, only how many they are counts.
func (f File) copy(ctx context.Context, to io.Writer, from int64) error {
	if err := pass(to, from); err != nil {
		return err
	}
	in, err := f.Open()
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	n, err := io.Copy(to, &reader{ctx, io.NewSectionReader(in, from, f.Size-from)})
	if err == nil && n != f.Size-from {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// reader stops when nobody waits for the bytes any more.
type reader struct {
	ctx context.Context
	io.Reader
}

func (r *reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}

// window passes on what lies between two places, and counts the rest.
type window struct {
	to              io.Writer // nil: it only counts
	at, from, until int64
}

func (w *window) Write(p []byte) (int, error) {
	begin := w.at
	w.at += int64(len(p))
	if w.to == nil {
		return len(p), nil
	}
	if low, high := max(w.from, begin)-begin, min(w.until, w.at)-begin; low < high {
		if _, err := w.to.Write(p[low:high]); err != nil {
			return 0, err
		}
	}
	if w.at >= w.until {
		return 0, errEnough
	}
	return len(p), nil
}

var nothing [1 << 20]byte

// pass writes n bytes that nobody looks at.
func pass(w io.Writer, n int64) error {
	for ; n > 0; n -= int64(len(nothing)) {
		if _, err := w.Write(nothing[:min(n, int64(len(nothing)))]); err != nil {
			return err
		}
	}
	return nil
}

// maxSums bounds what is remembered; each has about a hundred bytes.
const maxSums = 50_000

// Sums remembers the checksums that a ZIP has of its files. The zero value is ready.
type Sums struct {
	mu  sync.Mutex
	all map[string]uint32
}

func (s *Sums) of(ctx context.Context, f File) (uint32, error) {
	s.mu.Lock()
	sum, known := s.all[f.Mark]
	s.mu.Unlock()
	if known {
		return sum, nil
	}
	h := crc32.NewIEEE()
	if err := f.copy(ctx, h, 0); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil || len(s.all) >= maxSums {
		s.all = map[string]uint32{}
	}
	s.all[f.Mark] = h.Sum32()
	return h.Sum32(), nil
}
