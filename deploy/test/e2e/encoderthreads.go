package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

const encoderThreadsNode = `from comfy_api.latest._input_impl import video_types

if options := getattr(video_types, "video_encoder_options", None):
    video_types.video_encoder_options = lambda *args, **kwargs: options(*args, **kwargs) | {"thread_type": "frame+slice"}
NODE_CLASS_MAPPINGS = {}
`

// MatchEncoderThreads makes a plain ComfyUI's x264 use its threads as a workshop's does, and changes
// nothing else. Threads affect the compression, so only then do equal frames give equal videos.
func MatchEncoderThreads(t testing.TB, customNodesDir string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(customNodesDir, "encoder_threads.py"), []byte(encoderThreadsNode), 0o600))
}
