//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"image"
	"image/color"
	"image/png"
	"mime/multipart"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func picture(t *testing.T, size int, at func(x, y int) color.Color) []byte {
	t.Helper()
	img := image.NewRGBA(image.Rect(0, 0, size, size))
	for y := range size {
		for x := range size {
			img.Set(x, y, at(x, y))
		}
	}
	var buf bytes.Buffer
	if err := png.Encode(&buf, img); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

// upload posts a file the way the page does.
func upload(t *testing.T, c *e2e.Client, name string, content []byte) string {
	t.Helper()
	return uploadTo(t, c, "", name, content)
}

func uploadTo(t *testing.T, c *e2e.Client, folder, name string, content []byte) string {
	t.Helper()
	var buf bytes.Buffer
	w := multipart.NewWriter(&buf)
	if err := w.WriteField("subfolder", folder); err != nil {
		t.Fatal(err)
	}
	part, err := w.CreateFormFile("image", name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := part.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	code, _, raw, err := c.Do("POST", "/upload/image", buf.Bytes(), "Content-Type", w.FormDataContentType())
	var got struct{ Name string }
	if err != nil || code != 200 || json.Unmarshal(raw, &got) != nil {
		t.Fatalf("upload answered %d, %v: %s", code, err, raw)
	}
	return got.Name
}
