package transfer

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// rented has one result, and removes it when another machine keeps it.
type rented struct {
	blob.Store
	Depot
	path string
}

type film struct{ *os.File }

func (film) Size() int64 { return 4 }

func (r rented) Keep(context.Context, jobs.Lease, blob.Ref) error { return os.Remove(r.path) }

func (r rented) Open(context.Context, blob.Ref) (blob.File, error) {
	f, err := os.Open(r.path)
	return film{f}, err
}

func TestProxiesAreMadeOfWhatHasLeftTheMachine(t *testing.T) {
	r := rented{path: filepath.Join(t.TempDir(), "film")}
	if err := os.WriteFile(r.path, []byte("film"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := Carrier{Blobs: r, Depot: r, Log: slog.Default(), Stopping: func() bool { return false }, entered: make([]files.NewOutput, 1)}
	defer c.LetGo()
	c.entered[0].Area = files.Output
	if err := c.secure(t.Context(), c.entered[0]); err != nil {
		t.Fatal(err)
	}
	var read []byte
	c.AddProxies(t.Context(), func(ctx context.Context, blobs blob.Store, of files.NewOutput) (files.Proxies, error) {
		f, err := blobs.Open(ctx, of.Ref)
		if err == nil {
			read, err = io.ReadAll(f)
		}
		return files.Proxies{}, err
	})
	if string(read) != "film" {
		t.Errorf("read %q", read)
	}
}
