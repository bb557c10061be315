package uploads_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/uploads"
)

type progress struct {
	ID   string
	Have int
}

func newDesk(w *handlertest.Workshop, dir string) *uploads.Desk {
	return &uploads.Desk{
		Dir: dir, Most: 2 * uploads.Part, People: w.Tables.People, Quotas: w.Quotas,
		Media: media.New(media.Config{Files: w.Tables.Files, Blobs: w.Blobs, Take: w.Blobs.Put, Propose: w.Propose, Quotas: w.Quotas}),
	}
}

func begin(t *testing.T, d *uploads.Desk, size, wantStatus int) progress {
	t.Helper()
	r := handlertest.NewRequest(t, "ann", "POST /workshop/uploads", fmt.Sprintf(`{"name":"clip.mov","size":%d}`, size))
	return handlertest.Decode[progress](t, r.Serve(d.Begin, wantStatus))
}

func (p progress) request(t *testing.T, line, body string) handlertest.Request {
	return handlertest.NewRequest(t, "ann", line, body).WithParam("id", p.ID)
}

func TestUploadResumesAfterACrashDuringAWrite(t *testing.T) {
	w, dir, first := handlertest.New(t), t.TempDir(), strings.Repeat("a", uploads.Part)
	d := newDesk(w, dir)
	upload := begin(t, d, uploads.Part+4, 200)
	upload.request(t, "PUT /?at=0", "short").Serve(d.Put, 400)
	upload.request(t, "PUT /?at=0", first).Serve(d.Put, 200)
	handlertest.Check(t, os.Truncate(filepath.Join(dir, "ann", upload.ID, "bytes"), uploads.Part+2))

	d = newDesk(w, dir)
	if resumed := begin(t, d, uploads.Part+4, 200); resumed != (progress{upload.ID, uploads.Part}) {
		t.Fatalf("resumed as %+v", resumed)
	}
	upload.request(t, "POST /", "").Serve(d.Finish, 409)
	for range 2 { // The first response may have been lost.
		upload.request(t, fmt.Sprint("PUT /?at=", uploads.Part), "tail").Serve(d.Put, 200)
	}
	for range 2 {
		upload.request(t, "POST /", "").Serve(d.Finish, 200)
	}
	if stored := d.Media.Uploads("ann"); len(stored) != 1 || stored[0].Ref != w.Store([]byte(first+"tail")) {
		t.Errorf("stored %+v", stored)
	}
}

func TestUnfinishedUploadsReserveSpace(t *testing.T) {
	w := handlertest.New(t)
	w.FreeSpace = 100
	d := newDesk(w, t.TempDir())
	begin(t, d, 0, 400)
	begin(t, d, math.MaxInt, 413)
	upload := begin(t, d, 60, 200)
	handlertest.NewRequest(t, "bob", "POST /", "").WithParam("id", upload.ID).Serve(d.Cancel, 404)
	begin(t, d, 41, 507)
	upload.request(t, "POST /", "").Serve(d.Cancel, 200)
	begin(t, d, 41, 200)
}

func TestOnlyAbandonedUploadsExpire(t *testing.T) {
	d := newDesk(handlertest.New(t), t.TempDir())
	abandoned, recent := begin(t, d, 1, 200), begin(t, d, 2, 200)
	handlertest.Check(t, os.Chtimes(filepath.Join(d.Dir, "ann", abandoned.ID, "bytes"), time.Time{}, time.Now().Add(-uploads.KeptFor-time.Minute)))
	onePass, cancel := context.WithCancel(t.Context())
	cancel()
	d.Expire(onePass)
	abandoned.request(t, "PUT /?at=0", "a").Serve(d.Put, 404)
	recent.request(t, "PUT /?at=0", "ab").Serve(d.Put, 200)
}
