package render

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

var proRes = mediatest.Clip{Rate: "24000/1001", Frames: 12, Width: 1600, Height: 960, BT709: true, AudioSeconds: 1, Ext: ".mov", Args: []string{"-c:v", "prores_ks", "-profile:v", "0", "-pix_fmt", "yuv422p10le"}}

func (f *fixture) uploadFor(user cluster.User, name string, content []byte) files.File {
	file := files.File{Place: files.PlaceOf(files.Input, name), Ref: f.Store(content), Size: int64(len(content))}
	f.Commit(&files.PutInput{User: user, Place: file.Place, Ref: file.Ref, Size: file.Size, Overwrite: true})
	return file
}

func (f *fixture) proxy(user cluster.User, file files.File, value string, code int) string {
	f.t.Helper()
	return handlertest.NewRequest(f.t, user, "GET /view?proxy="+value, "").Serve(func(c *web.Call) { f.service.ServeProxy(c, file) }, code)
}

func (f *fixture) proxyStatus(user cluster.User, file files.File) status {
	f.t.Helper()
	return handlertest.Decode[status](f.t, f.proxy(user, file, "status", 200))
}

func TestProxyHasEveryFrameOfItsUpload(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	plain := f.uploadFor("ann", "plain.mp4", mediatest.Clip{BT709: true}.Bytes(t))
	if got := f.proxyStatus("ann", plain); got.State != "" {
		t.Errorf("an H.264 MP4 has the status %+v", got)
	}
	f.proxy("ann", plain, "1", 404)

	file := f.uploadFor("ann", "camera.mov", proRes.Bytes(t))
	f.proxy("ann", file, "1", 503)
	if got, list := f.proxyStatus("ann", file), f.service.List(); got.State != waiting || got.Frames != 12 || len(list) != 1 || !list[0].Proxy {
		t.Fatalf("status %+v, queue %+v", got, list)
	}
	f.drain()
	if got := f.proxyStatus("ann", file); got.State != done || len(f.results()) > 0 {
		t.Fatalf("status %+v, results %+v", got, f.results())
	}
	content, path := []byte(f.proxy("ann", file, "1", 200)), filepath.Join(t.TempDir(), "proxy.mp4")
	handlertest.Check(t, os.WriteFile(path, content, 0o600))
	d, err := mediafile.Describe(t.Context(), bytes.NewReader(content), int64(len(content)))
	if err != nil || !d.WebCodec || d.Width != 1200 || d.Height != 720 || d.Rate != (mediafile.Fraction{Num: 24000, Den: 1001}) || d.Audio.Channels != 2 {
		t.Errorf("the proxy is %+v, %v", d, err)
	}
	if got := mediatest.Numbers(t, path); !slices.Equal(got, []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}) {
		t.Errorf("the frames are %v", got)
	}
	if got := colourAt(t, path); mediatest.Distance(got, mediatest.Orange) > 3 {
		t.Errorf("the colour is %v", got)
	}
	if got := f.proxyStatus("bob", f.uploadFor("bob", "same.mov", proRes.Bytes(t))); got.State != waiting {
		t.Errorf("bob can tell that ann has the same file: %+v", got)
	}

	f.service.sweepProxies()
	f.proxy("ann", file, "1", 200)
	f.uploadFor("ann", "camera.mov", []byte("replaced"))
	f.service.sweepProxies()
	if f.service.proxies[proxyKey{"ann", file.Ref, ""}] != nil {
		t.Error("the proxy of a replaced upload is kept")
	}
}

func TestProxiesAreLimitedAndCanBeStopped(t *testing.T) {
	t.Parallel()
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	small := proRes
	small.Width, small.Height, small.Frames = 64, 64, 2
	content := small.Bytes(t)
	var uploads []files.File
	for i := range maxQueuedProxies + 1 {
		uploads = append(uploads, f.uploadFor("ann", fmt.Sprint(i, ".mov"), append(slices.Clone(content), 0, 0, 0, 9, 'f', 'r', 'e', 'e', byte(i))))
		if got := f.proxyStatus("ann", uploads[i]); got.State != waiting {
			t.Fatalf("upload %d: %+v", i, got)
		}
	}
	list := f.service.List()
	if len(list) != maxQueuedProxies {
		t.Fatalf("the queue has %d proxies", len(list))
	}
	f.service.Stop(list[0].ID)
	f.service.sweepProxies()
	if got := f.proxyStatus("ann", uploads[0]); got.State != failed || !strings.Contains(got.Error, "instructor") {
		t.Errorf("a stopped proxy has the status %+v", got)
	}
	f.proxy("ann", uploads[0], "1", 404)
	f.uploadFor("ann", "1.mov", []byte("replaced"))
	if f.step(); len(f.service.List()) != maxQueuedProxies-2 {
		t.Error("the proxy of a replaced upload is still queued")
	}
	f.service.cfg.Now = func() time.Time { return time.Now().Add(2 * sweepInterval) }
	f.proxyStatus("ann", uploads[0])
	f.service.sweepProxies()
	if got := f.proxyStatus("ann", uploads[0]); got.State != waiting {
		t.Errorf("a stopped proxy is never tried again: %+v", got)
	}
}

func TestLeastRecentlyUsedProxiesAreDropped(t *testing.T) {
	f := newFixture(t, mediafile.Fraction{Num: 24, Den: 1})
	var newest *proxy
	for i, ref := range []cluster.Ref{"old", "recent", "new"} {
		file, err := os.Open(os.DevNull)
		handlertest.Check(t, err)
		newest = &proxy{job: &job{}, file: file, size: maxProxyBytes / 2, used: time.Unix(int64(i), 0)}
		f.service.proxies[proxyKey{"ann", ref, ""}] = newest
	}
	f.service.evictProxies(newest)
	if kept := f.service.proxies; len(kept) != 2 || kept[proxyKey{"ann", "old", ""}] != nil {
		t.Errorf("kept %v", kept)
	}
}
