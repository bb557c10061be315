package gpu_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/sketch"
)

// withBypassedCachePatch forwards to a ComfyUI, and makes its hook report that a cache patch was not called.
func withBypassedCachePatch(addr string) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path != "/api/comfyume/end" {
			return nil
		}
		body, err := io.ReadAll(r.Body)
		body = bytes.Replace(body, []byte(`"prompts":`), []byte(`"bypassed":["caching.get_data_key"],"prompts":`), 1)
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Del("Content-Length")
		return err
	}
	return proxy
}

func TestStrictWorkerRestartsBetweenUsersAndLosesNoJob(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	front := httptest.NewServer(withBypassedCachePatch(addr))
	defer front.Close()
	p, err := comfyui.NewInProcess(comfyui.InProcessConfig{
		Work: filepath.Join(t.TempDir(), "0"), URL: front.URL, Logger: slog.New(slog.DiscardHandler),
		Open: func(jobDir string) (func(context.Context) error, error) {
			s, err := sketch.New(sketch.Config{Dir: jobDir, Workspaces: true, Listener: ln, Addr: addr})
			if ln = nil; err != nil {
				return nil, err
			}
			return s.Run, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = p.Run(ctx) }) // It only returns nil.
	b := newBench(t, p.URL(), func(c *gpu.Config) { c.Process, c.Workspaces = p, p.Workspaces() })
	defer b.end()

	var queued []jobs.ID
	for i, user := range []cluster.User{"user001", "user001", "user002", "user002", "user001"} {
		queued = append(queued, b.submit(fmt.Sprint("p-", i), redPicture, func(c *jobs.Submit) { c.ID.User = user }))
	}
	for _, id := range queued {
		if row := b.ends(id); row.State != jobs.Done || row.Strikes != 0 {
			t.Errorf("%v is %s after %d strikes", id, row.State, row.Strikes)
		}
	}
	if got := p.Generation(); got != 3 {
		t.Errorf("two changes of user took %d processes", got)
	}
}
