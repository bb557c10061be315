//go:build real

package workspace_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy"
)

// loaderCachePack gives ComfyUI's own loaders a process-wide cache. POST /cache chooses which one, so
// that all cases can share one ComfyUI.
const loaderCachePack = `
import dataclasses
import os

import folder_paths
import nodes
from aiohttp import web
from comfy_api.latest import InputImpl
from server import PromptServer

NODE_CLASS_MAPPINGS = {}
chosen, cache = "", {}
load_image, decode = nodes.LoadImage.load_image, InputImpl.VideoFromFile.get_components

def cached(kind, path, value):
    if chosen == kind + " by path":
        return cache.setdefault(path, value)
    if chosen == "everything by path and time":
        return cache.setdefault((kind, path, os.path.getmtime(path)), value)
    return value

def cached_image(self, image):
    return cached("images", folder_paths.get_annotated_filepath(image), load_image(self, image))

def cached_video(self):
    path, video = self.get_stream_source(), decode(self)
    if not str(path).endswith(".mp4"):  # Load Image uses this decoder too.
        return video
    return dataclasses.replace(video, images=cached("frames", path, video.images), audio=cached("audio", path, video.audio))

nodes.LoadImage.load_image, InputImpl.VideoFromFile.get_components = cached_image, cached_video

@PromptServer.instance.routes.post("/cache")
async def choose(request):
    global chosen
    chosen = await request.text()
    return web.json_response({})
`

func TestRealReleaseCheckRejectsLoadersThatCacheByPath(t *testing.T) {
	e2e.RequireComfyUI(t)
	r := newAlteredRelease(t, alteration{})
	write(t, filepath.Join(r.host.HookDir(), "loader_cache.py"), loaderCachePack)
	r.sketch = startWithHook(t, r.host, "--cache-ram", "2", "100000")
	for cache, want := range map[string]string{
		"images by path": "same name: the test job's image has the wrong colour (#efdfcf instead",
		"frames by path": "same name: the video-loading job returned the wrong video (64×64 with 1-channel audio instead",
		"audio by path":  "same name: the video-loading job returned the wrong video (32×32 with 2-channel audio instead",
		// This one is safe, because a workspace gives different content different times.
		"everything by path and time": "",
	} {
		t.Run(cache, func(t *testing.T) {
			(&e2e.Client{Base: r.sketch}).JSON(t, "POST", "/cache", cache, nil)
			err := r.host.CheckRelease(t.Context())
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

// Without the hook's help, ComfyUI before 0.48 ends a job's tasks, but only stops a node that checks for it.
func TestRealReleaseCheckRejectsNodesThatOutliveTheirJob(t *testing.T) {
	e2e.RequireComfyUI(t)
	r := newAlteredRelease(t, alteration{})
	module := filepath.Join(r.host.HookDir(), "..", "lib", "comfyume_tasks.py")
	write(t, module, read(module)+"\nJobTasks.add = lambda self, work: None\n")
	r.sketch = startWithHook(t, r.host, "--cache-ram", "2", "100000")
	var stats comfy.SystemStats
	(&e2e.Client{Base: r.sketch}).JSON(t, "GET", "/system_stats", nil, &stats)
	want := "a waiting node ran to its end after Stop"
	if operations.LeavesTasksRunning(stats.System.ComfyUIVersion) {
		want = "a node kept running after its job, and wrote a file into the next user's job"
	}
	err := r.host.CheckRelease(t.Context())
	if t.Logf("ComfyUI %s without the hook's cancellation: %v", stats.System.ComfyUIVersion, err); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
