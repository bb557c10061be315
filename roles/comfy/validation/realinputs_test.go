//go:build real

package validation_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"mime/multipart"
	"net/http"
	"os"
	"strings"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// uploadInputs gives ComfyUI an empty file for each input file that the prompts load. The verdicts
// are only comparable when those exist: to keep participants apart, the gateway reports a missing
// file even behind a broken link, where ComfyUI stops looking.
func (r *realOne) uploadInputs(promptFiles []string) {
	r.t.Helper()
	fileInput := map[string]string{"LoadImage": "image", "LoadImageMask": "image", "LoadVideo": "file", "LoadAudio": "audio", "Painter": "mask"}
	for _, file := range promptFiles {
		raw, err := os.ReadFile(file)
		if err != nil {
			r.t.Fatal(err)
		}
		var prompt map[string]struct {
			Class  string         `json:"class_type"`
			Inputs map[string]any `json:"inputs"`
		}
		if err := json.Unmarshal(raw, &prompt); err != nil {
			r.t.Fatalf("%s: %v", file, err)
		}
		for _, node := range prompt {
			name, _ := node.Inputs[fileInput[node.Class]].(string)
			if name = strings.TrimSuffix(name, " [input]"); name != "" && !strings.ContainsAny(name, "/[") {
				r.uploadEmpty(name)
			}
		}
	}
}

// uploadEmpty creates an empty input file, unless one of that name exists.
func (r *realOne) uploadEmpty(name string) {
	r.t.Helper()
	if r.has(name) {
		return
	}
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_, err := form.CreateFormFile("image", name)
	if err := errors.Join(err, form.Close()); err != nil {
		r.t.Fatal(err)
	}
	client := e2e.Client{Base: r.address}
	code, _, answer, err := client.Do("POST", "/upload/image", body.Bytes(), "Content-Type", form.FormDataContentType())
	if err != nil || code != http.StatusOK {
		r.t.Fatalf("upload %s: %d %s, %v", name, code, answer, err)
	}
	delete(r.files, name)
}
