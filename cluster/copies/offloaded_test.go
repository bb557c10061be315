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

func serveMirror(s *source, offloaded *copies.Offloaded) (*copies.Mirror, http.Handler) {
	quiet := slog.New(slog.DiscardHandler)
	gate := peer.NewGate(peer.GateConfig{Self: s.name, Lineage: oneLineage, WhoIs: func(context.Context, string) (peer.Who, error) { return core(), nil }})
	server := peer.NewServer(gate, func() cluster.NodeID { return "" }, quiet)
	mirror := copies.NewMirror(copies.MirrorConfig{Local: s.store, Logger: quiet, Offloaded: offloaded})
	mirror.Serve(server, nil)
	return mirror, server
}

// offloading makes a source drop a blob when it is first asked with a parameter, and serve it from a bucket.
func offloading(t *testing.T, raw []byte, ref cluster.Ref, param string) harm {
	return func(s *source, _ http.Handler) http.Handler {
		_, server := serveMirror(s, &copies.Offloaded{
			Size: func(cluster.Ref) (int64, bool) { return int64(len(raw)), true },
			OpenBucket: func(context.Context, cluster.Ref) (blob.File, error) {
				return struct {
					*io.SectionReader
					io.Closer
				}{io.NewSectionReader(bytes.NewReader(raw), 0, int64(len(raw))), io.NopCloser(nil)}, nil
			},
		})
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

func TestJobsAndStreamsCountAsUseButReplicationDoesNot(t *testing.T) {
	large, _, _ := blobtest.Large(1, blob.Large+mib)
	for size, raw := range map[string][]byte{"small": large[:mib], "large": large} {
		ref := blobtest.Digest(raw)
		for _, c := range []struct {
			name string
			used bool
			read func(context.Context, *copies.Depot) error
		}{
			{"replication", false, func(ctx context.Context, d *copies.Depot) error {
				standby := copies.NewMirror(copies.MirrorConfig{Local: d.Local, Client: d.Client, Others: d.Holders, Logger: d.Logger})
				return closeOpened(standby.Open(ctx, ref))
			}},
			{"job", true, func(ctx context.Context, d *copies.Depot) error {
				return d.Fetch(ctx, jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "a"}, Worker: "me/0", Epoch: 1}, ref)
			}},
			{"stream", true, func(ctx context.Context, d *copies.Depot) error {
				offloaded := copies.Offloaded{
					Client: d.Client, Others: d.Holders,
					Size:       func(cluster.Ref) (int64, bool) { return int64(len(raw)), true },
					OpenBucket: func(context.Context, cluster.Ref) (blob.File, error) { return nil, copies.ErrNoBucket },
				}
				return closeOpened(offloaded.Open(ctx, ref))
			}},
		} {
			t.Run(size+" "+c.name, func(t *testing.T) {
				var mirror *copies.Mirror
				serve := func(s *source, _ http.Handler) (server http.Handler) {
					mirror, server = serveMirror(s, nil)
					return server
				}
				at(t, fair{stock: raw, harms: []harm{serve}}, func(t *testing.T, m *market) {
					if err := c.read(t.Context(), m.depot); err != nil {
						t.Error(err)
					}
					if used := !mirror.LastRead(ref).IsZero(); used != c.used {
						t.Errorf("counted as use: %v, want %v", used, c.used)
					}
				})
			})
		}
	}
}

func closeOpened(f blob.File, err error) error {
	if err != nil {
		return err
	}
	return f.Close()
}
