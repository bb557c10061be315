package library

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// whileRendering is how many bytes a second are read beside a job, which may be loading from the same disk.
const whileRendering = 30 << 20

// digests reads one file after the other, until ctx ends.
func (l *Library) digests(ctx context.Context) {
	for ctx.Err() == nil {
		at, f, verify := l.unread()
		if f == nil {
			pause(ctx, Beat, nil)
			continue
		}
		sum, err := l.digest(ctx, at, f)
		if errors.Is(err, errPostponed) {
			continue
		}
		if info, gone := os.Stat(at); gone != nil || stampOf(info) != f.Stamp || ctx.Err() != nil {
			pause(ctx, lookEvery, nil) // it grows, or is another: the next scan says so
			continue
		}
		l.mu.Lock()
		was := f.Trouble
		switch {
		case err != nil:
			f.Trouble, f.broke = catalogue.Unreadable, time.Now()
		case f.SHA256 != "" && f.SHA256 != sum && !f.Inherited:
			f.Trouble = catalogue.Rotten
		default:
			f.SHA256, f.Trouble, f.Inherited = sum, "", false
		}
		f.Verified, l.dirty, l.changed = verify, true, l.changed || was != f.Trouble
		l.mu.Unlock()
	}
}

// unread is the smallest file that is to be read, nil if there is none.
func (l *Library) unread() (at string, next *file, verify int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for path, f := range l.files {
		due := f.SHA256 == "" || f.verify != 0 && f.verify != f.Verified
		if due && (f.ordered || !f.Protected) && (f.Trouble == "" || f.Trouble == catalogue.Rotten) && (next == nil || f.Size < next.Size) {
			at, next, verify = path, f, f.verify
		}
	}
	return at, next, verify
}

var errPostponed = errors.New("the leader no longer wants the file read now")

func (l *Library) digest(ctx context.Context, at string, entry *file) (cluster.Ref, error) {
	f, err := os.Open(at)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum, buf := sha256.New(), make([]byte, 1<<20)
	for err == nil && ctx.Err() == nil {
		l.mu.Lock()
		postponed, awaited := entry.Protected && !entry.ordered, entry.Protected && !entry.released
		l.mu.Unlock()
		if postponed {
			return "", errPostponed
		}
		if l.cfg.VolumeBusy != nil && l.cfg.VolumeBusy() {
			pause(ctx, Beat, nil)
			continue
		}
		var n int
		n, err = f.Read(buf)
		sum.Write(buf[:n])
		if l.cfg.Rendering() && !awaited {
			pause(ctx, time.Duration(n)*time.Second/whileRendering, nil)
		}
	}
	if !errors.Is(err, io.EOF) {
		return "", errors.Join(err, context.Cause(ctx))
	}
	return cluster.Ref(hex.EncodeToString(sum.Sum(nil))), nil
}
