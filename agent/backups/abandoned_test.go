package backups

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// lostServer was backed up a year ago, with entries that this server never got.
type lostServer struct{ backup.Source }

func (s lostServer) Write(ctx context.Context, w io.Writer) (backup.Image, error) {
	im, err := s.Source.Write(ctx, w)
	im.Made, im.Index = im.Made.AddDate(-1, 0, 0), im.Index+100
	return im, err
}

func TestAbandonedBackupIsKeptWhileItCannotBePinned(t *testing.T) {
	s := newServer(t)
	ctx, p := t.Context(), s.places[0]
	abandoned, err := p.vault.Run(ctx, lostServer{repairSource{s.Backups, p}})
	s.check(err)
	s.check(s.core.Log.Recover())
	for !s.core.Log.Leads() {
		<-s.core.Log.Leading()
	}
	s.upload("after the takeover")
	s.bucket.Inject(func(r *http.Request) s3test.Fault {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/archives/backups/") {
			return s3test.Unauthorized
		}
		return s3test.NoFault
	})
	s.check(s.backUp())
	if _, err := p.vault.Find(ctx, abandoned.Name); err != nil {
		t.Errorf("the only copy of the lost server's work is gone: %v", err)
	}
}
