package wire_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/wire"
)

// animationFrame builds a frame as VideoHelperSuite sends it: a type, an index, a node, a JPEG.
func animationFrame(index, size int) events.Frame {
	header := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 1}, uint32(index))
	node := append([]byte("\x013"), make([]byte, 14)...)
	return events.NewPreview(events.FormatJPEG, slices.Concat(header, node, []byte{0xff, 0xd8, 0xff}, make([]byte, size)))
}

type recorder struct {
	*wire.Teller
	sent [][]byte
}

func newRecorder() *recorder {
	r := &recorder{}
	r.Teller = wire.NewTeller(jobs.Event{}, func(e jobs.Event) {
		if e.Binary != nil {
			r.sent = append(r.sent, e.Binary)
		}
	})
	return r
}

// run serves the pacer's timer for d of the bubble's time.
func (r *recorder) run(d time.Duration) {
	for end := time.After(d); ; {
		select {
		case <-r.Due.C:
			r.Fire()
		case <-end:
			return
		}
	}
}

func TestEveryFrameOfAnAnimatedPreviewArrivesInOrder(t *testing.T) {
	for _, tc := range []struct{ frames, size int }{{24, 5 << 10}, {121, 80 << 10}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRecorder()
			var want [][]byte
			for i := range tc.frames {
				f := animationFrame(i, tc.size)
				want = append(want, f.Raw)
				r.Frame(f, true)
			}
			r.run(10 * time.Second)
			if !slices.EqualFunc(r.sent, want, bytes.Equal) {
				t.Errorf("%d of %d frames arrived, or not in order", len(r.sent), tc.frames)
			}
		})
	}
}

func TestAnimatedPreviewsStayWithinTheBandwidthLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecorder()
		for range 100 { // 24 MB a second for ten seconds, with ordinary messages in between
			for i := range 24 {
				r.Frame(animationFrame(i, 100<<10), true)
			}
			r.run(100 * time.Millisecond)
			r.Message(events.Executing("3", "3", "prompt"))
		}
		if sent := len(slices.Concat(r.sent...)); sent < 10<<20 || sent > 12<<20 {
			t.Errorf("sent %d bytes in ten seconds, want 1 MiB a second and one burst", sent)
		}
		before := len(r.sent)
		r.run(time.Minute)
		if len(r.sent) != before {
			t.Errorf("%d frames were sent after the next node had started", len(r.sent)-before)
		}
	})
}

func TestOrdinaryPreviewsAreStillThinned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecorder()
		for i := range 24 {
			r.Frame(events.NewPreview(events.FormatJPEG, []byte{0xff, 0xd8, 0xff, byte(i)}), true)
		}
		r.run(time.Second)
		if len(r.sent) != 2 || r.sent[1][len(r.sent[1])-1] != 23 {
			t.Errorf("sent %x, want the first and the last", r.sent)
		}
	})
}

func TestEachNodeKeepsItsPreviewWhileAnEarlierJobFinishes(t *testing.T) {
	r := newRecorder()
	earlier := make(chan struct{})
	r.First = []<-chan struct{}{earlier}
	preview := func(node, image string) []byte {
		f := events.NewPreviewMetadata(events.PreviewMeta{NodeID: node}, []byte(image))
		r.Frame(f, true)
		r.Release()
		return f.Raw
	}
	only := preview("1", "only")
	preview("2", "older")
	newer := preview("2", "newer")
	close(earlier)
	if !r.MayTell() || !slices.EqualFunc(r.sent, [][]byte{only, newer}, bytes.Equal) {
		t.Errorf("sent %q", r.sent)
	}
}
