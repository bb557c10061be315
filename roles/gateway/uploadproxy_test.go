package gateway_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/mediatest"
)

const cameraProxy = "/view?type=input&filename=camera.mov&proxy="

// uploadProRes gives ann camera.mov, with the frames 0 to 2.
func (w *world) uploadProRes() {
	w.putUpload("camera.mov", string(mediatest.Clip{Frames: 3, Ext: ".mov", Args: []string{"-c:v", "prores"}}.Bytes(w.t)))
}

// wantCameraProxy waits for the proxy of camera.mov as a page does, and checks its frames.
func (w *world) wantCameraProxy(get func(target string) answer) {
	w.t.Helper()
	var status struct{ State, Error string }
	for poll := time.Tick(50 * time.Millisecond); status.State != "done"; <-poll {
		if get(cameraProxy+"status").want(w.t, 200).json(w.t, &status); status.State == "" || status.State == "failed" {
			w.t.Fatalf("the proxy's status is %+v", status)
		}
	}
	path := filepath.Join(w.t.TempDir(), "proxy.mp4")
	if err := os.WriteFile(path, []byte(get(cameraProxy+"1").want(w.t, 200).body), 0o600); err != nil {
		w.t.Fatal(err)
	}
	if got := mediatest.Numbers(w.t, path); !slices.Equal(got, []int{0, 1, 2}) {
		w.t.Errorf("the proxy has the frames %v", got)
	}
}

func TestViewerOfAWorkspaceGetsItsUploadsProxy(t *testing.T) {
	w := openClass(t)
	w.uploadProRes()
	at := w.look(ann, signin.Identity{})
	before := w.log.commits()
	w.wantCameraProxy(func(target string) answer {
		return w.ask(ask{method: "GET", target: at + target, header: []string{"Origin: null", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: cors"}})
	})
	if changes := w.log.commits() - before; changes != 0 {
		t.Errorf("viewing made %d changes", changes)
	}
	w.get(ann, cameraProxy+"1").want(t, 200) // It isn't made twice.
	w.get(bob, cameraProxy+"1").want(t, 404)
}

// bucketStore streams every blob from a bucket that can be down.
type bucketStore struct {
	blob.Store
	down *atomic.Bool
}

func (bucketStore) Streams(context.Context, blob.Ref) bool { return true }

func (s bucketStore) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	if s.down.Load() {
		return nil, cluster.Errorf(cluster.Unavailable, "The backup bucket can't be reached.")
	}
	return s.Store.Open(ctx, ref)
}

func TestProxyOfAnOffloadedUploadWaitsForTheBucket(t *testing.T) {
	var down atomic.Bool
	w := open(t, options{visited: true, store: func(s blob.Store) blob.Store { return bucketStore{s, &down} }})
	w.uploadProRes()
	for range 2 { // before and after the file is described
		down.Store(true)
		w.get(ann, cameraProxy+"status").want(t, 503)
		w.get(ann, cameraProxy+"1").want(t, 503)
		down.Store(false)
		w.get(ann, "/view?type=input&filename=camera.mov&info=1").want(t, 200)
	}
	w.wantCameraProxy(func(target string) answer { return w.get(ann, target) })
	down.Store(true)
	w.get(ann, cameraProxy+"1").want(t, 200)
}

func TestUploadsProxyFollowsItsRestoredOwner(t *testing.T) {
	w := openClass(t)
	w.uploadProRes()
	w.wantCameraProxy(func(target string) answer { return w.get(ann, target) })
	const alumna cluster.User = "alumna"
	w.archiveAndRestore(ann, alumna)
	w.get(ann, cameraProxy+"1").want(t, 404)
	w.wantCameraProxy(func(target string) answer { return w.get(alumna, target) })
}
