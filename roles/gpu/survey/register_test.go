package survey

import (
	"context"
	"io"
	"log/slog"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

type discardingStore struct{ blob.Store }

func (discardingStore) Put(context.Context, io.Reader, int64) (cluster.Ref, int64, error) {
	return "0123456789abcdef", 1, nil
}

func TestExpiredRegistrationIsSentUntilItSucceeds(t *testing.T) {
	sent := 0
	r := &Registry{
		Blobs: discardingStore{}, Log: slog.New(slog.DiscardHandler), Keep: func(context.Context, cluster.Ref) error { return nil },
		Enter: func(context.Context, models.Worker) error {
			if sent++; sent == 2 {
				return io.ErrClosedPipe
			}
			return nil
		},
	}
	for call, want := range []int{1, 1, 2, 3, 3} {
		if call == 2 {
			r.Expire()
		}
		if err := r.Register(t.Context(), comfy.SystemStats{}, &inventory.Capabilities{ObjectInfo: []byte("{}")}); sent != want {
			t.Fatalf("after call %d, %d registrations were sent, want %d: %v", call, sent, want, err)
		}
	}
}
