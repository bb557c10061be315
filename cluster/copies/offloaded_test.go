package copies_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/blob/blobtest"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// offloading makes a source drop a blob when it is first asked with a parameter, and serve it from a bucket.
func offloading(t *testing.T, raw []byte, ref cluster.Ref, param string) harm {
	return func(s *source, _ http.Handler) http.Handler {
		quiet := slog.New(slog.DiscardHandler)
		gate := peer.NewGate(peer.GateConfig{Self: s.name, Lineage: oneLineage, WhoIs: func(context.Context, string) (peer.Who, error) { return core(), nil }})
		server := peer.NewServer(gate, func() cluster.NodeID { return "" }, quiet)
		copies.NewMirror(copies.MirrorConfig{Local: s.store, Logger: quiet, Offloaded: &copies.Offloaded{
			Size: func(cluster.Ref) (int64, bool) { return int64(len(raw)), true },
			OpenBucket: func(context.Context, cluster.Ref) (blob.File, error) {
				return struct {
					*io.SectionReader
					io.Closer
				}{io.NewSectionReader(bytes.NewReader(raw), 0, int64(len(raw))), io.NopCloser(nil)}, nil
			},
		}}).Serve(server, nil)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has(param) {
				if err := s.store.Remove(ref); err != nil {
					t.Error(err)
				}
			}
			server.ServeHTTP(w, r)
		})
	}
}

func TestLargeInputIsStreamedFromTheBucket(t *testing.T) {
	raw, ref, _ := blobtest.Large(1, blob.Large+mib)
	for name, param := range map[string]string{"offloaded before the download": "list", "offloaded after the chunk list": "from"} {
		t.Run(name, func(t *testing.T) {
			at(t, fair{stock: raw, harms: []harm{offloading(t, raw, ref, param)}}, func(t *testing.T, m *market) {
				if err := m.depot.Fetch(t.Context(), jobs.Lease{}, ref); err != nil {
					t.Fatal(err)
				}
				if fetched, stored := named(t, m.root, ref), named(t, m.sources[0].root, ref); fetched != 1 || stored != 0 {
					t.Errorf("%d files were fetched, and the server stores %d", fetched, stored)
				}
			})
		})
	}
}
