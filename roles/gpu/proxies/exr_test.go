package proxies_test

import (
	"bytes"
	"image/color"
	"image/jpeg"
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestEXRIsShownInSRGB(t *testing.T) {
	for _, depth := range []string{"half", "float"} {
		path := filepath.Join(t.TempDir(), "plate.exr")
		if err := os.WriteFile(path, mediatest.EXR(t, mediatest.Orange, depth), 0o600); err != nil {
			t.Fatal(err)
		}
		poster, proxyPath := convert(t, path)
		proxy, err := os.ReadFile(proxyPath)
		if err != nil {
			t.Fatal(err)
		}
		for name, encoded := range map[string][]byte{"poster": poster, "proxy": proxy} {
			img, err := jpeg.Decode(bytes.NewReader(encoded))
			if err != nil {
				t.Fatal(err)
			}
			if got := color.RGBAModel.Convert(img.At(8, 8)).(color.RGBA); mediatest.Distance(got, mediatest.Orange) > 3 {
				t.Errorf("%s: the %s is %v, want %v", depth, name, got, mediatest.Orange)
			}
		}
	}
}
