package software_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/gpus/software"
)

func TestOnlyComfyUIsOwnImportErrorsFailARelease(t *testing.T) {
	failed := func(file, reason string) string {
		return "[WARNING] Cannot import /live/home/ComfyUI/comfy_extras/" + file + " module for custom nodes: " + reason + "\n[WARNING] IMPORT FAILED: " + file + "\n"
	}
	const prefix = "ComfyUI could not import its own nodes in "
	video := failed("nodes_video.py", "No module named 'av'")
	for name, c := range map[string]struct{ output, want string }{
		"a clean start":       {"[INFO] Starting server\n", ""},
		"video":               {video, prefix + "nodes_video.py: No module named 'av'"},
		"a node pack":         {"[INFO]    0.1 seconds (IMPORT FAILED): /packs/Interpolate\n", ""},
		"an earlier run":      {video + "[comfyume] starting python main.py\n", ""},
		"OpenGL":              {failed("nodes_glsl.py", "'NoneType' object has no attribute 'eglQueryString'"), ""},
		"no display":          {failed("nodes_mesh.py", "libGL.so.1: cannot open shared object file: No such file or directory"), ""},
		"OpenGL and video":    {failed("nodes_glsl.py", "no EGL") + video, prefix + "nodes_video.py: No module named 'av'"},
		"another library":     {failed("nodes_audio.py", "libcudart.so.13: cannot open shared object file"), prefix + "nodes_audio.py: libcudart.so.13: cannot open shared object file"},
		"a broken definition": {"Error while calling comfy_entrypoint in /a b/nodes_wan.py: bad schema\nIMPORT FAILED: nodes_wan.py\n", prefix + "nodes_wan.py: bad schema"},
		"many":                {"IMPORT FAILED: a.py\nIMPORT FAILED: b.py\nIMPORT FAILED: c.py\nIMPORT FAILED: d.py\n", prefix + "a.py, b.py, c.py and 1 more: it gave no reason"},
	} {
		got := ""
		if err := software.CheckCoreImports(c.output); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
