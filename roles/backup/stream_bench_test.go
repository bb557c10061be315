package backup_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/backup"
)

// repeating is an endless file of one repeated segment.
type repeating []byte

func (r repeating) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		n += copy(p[n:], r[(offset+int64(n))%int64(len(r)):])
	}
	return n, nil
}

// memoryInUse is all the memory that the Go runtime holds, including garbage.
func memoryInUse() float64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return float64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}

// BenchmarkStreamMemory reads a 2 GiB file over HTTPS, from a server in the same process that
// generates it. It samples the process's memory after each segment.
func BenchmarkStreamMemory(b *testing.B) {
	const size, limitMB = int64(2 << 30), 64
	data, whole := repeating(footage(segment)), sha256.New()
	for range size / segment {
		_, _ = whole.Write(data) // A hash never fails.
	}
	ref, one := cluster.Ref(hex.EncodeToString(whole.Sum(nil))), sha256.Sum256(data)
	sums := bytes.Repeat(one[:], int(size/segment))
	trailer := sha256.Sum256(append(fmt.Appendf(nil, "%s %d\n", ref, size), sums...))
	var requests atomic.Int64
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		var object io.ReadSeeker = io.NewSectionReader(data, 0, size)
		if strings.Contains(r.URL.Path, "/offloaded/") {
			object = bytes.NewReader(append(sums, trailer[:]...))
		}
		http.ServeContent(w, r, "", time.Unix(1, 0), object)
	}))
	defer server.Close()
	to, err := backup.ParseTarget("s3:"+server.URL+"/films", nil)
	if err != nil {
		b.Fatal(err)
	}
	v, err := backup.New(backup.Config{Target: to.With(backup.Keys{ID: "id", Secret: "secret"}).Through(server.Client().Transport), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}

	debug.FreeOSMemory()
	before, addedMB := memoryInUse(), 0.0
	b.SetBytes(size)
	for b.Loop() {
		f, err := v.Stream(b.Context(), ref)
		if err != nil {
			b.Fatal(err)
		}
		for range size / segment {
			if _, err := io.CopyN(io.Discard, f, segment); err != nil {
				b.Fatal(err)
			}
			addedMB = max(addedMB, (memoryInUse()-before)/1e6)
		}
		if err := f.Close(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(addedMB, "added-MB")
	b.ReportMetric(float64(requests.Load())/float64(b.N), "requests")
	if addedMB > limitMB {
		b.Errorf("streaming added %.0f MB of memory; the limit is %d MB", addedMB, limitMB)
	}
}
