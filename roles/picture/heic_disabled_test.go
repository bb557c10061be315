//go:build !nodynamic

package picture_test

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/mediatest"
	"github.com/ahelme/comfyume/roles/picture"
)

func TestMissingBuildTagIsNamed(t *testing.T) {
	avif, err := os.ReadFile("testdata/web.avif")
	if err != nil {
		t.Fatal(err)
	}
	var r picture.Readers
	for name, file := range map[string][]byte{"AVIF": avif, "HEIC": mediatest.Photos(t)["adobe-mirrored.heic"]} {
		err := r.Display(t.Context(), "ann", 120, io.Discard, source(file))
		if !errors.Is(err, picture.ErrUnreadable) || !strings.Contains(err.Error(), "-tags nodynamic") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if err := r.Display(t.Context(), "ann", 120, io.Discard, source([]byte("no image"))); errors.Is(err, picture.ErrNoHEIF) {
		t.Errorf("a corrupt file is blamed on the build: %v", err)
	}
}
