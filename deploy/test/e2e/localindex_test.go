//go:build e2e || real

package e2e_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
)

// localIndex returns the environment in which an agent installs the stand-in for ComfyUI and its
// packs without the internet: a cached uv, and an index whose newest versions never change.
func localIndex(t *testing.T) []string {
	t.Helper()
	version, err := downloads.UVVersion()
	if err != nil {
		t.Fatal(err)
	}
	uv, uvErr := downloads.PythonPackages("uv==" + version)
	wheels, wheelsErr := downloads.PythonIndex("tqdm==4.59.0", "tqdm==4.66.1", "tqdm==4.67.1", "six==1.17.0")
	if err := errors.Join(uvErr, wheelsErr); err != nil {
		t.Fatal(err)
	}
	index := httptest.NewServer(http.FileServer(http.Dir(wheels)))
	t.Cleanup(index.Close)
	return []string{"UV=" + filepath.Join(uv, "bin", "uv"), "UV_DEFAULT_INDEX=" + index.URL}
}
