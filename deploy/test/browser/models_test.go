//go:build browser

package browser_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

// loading is a workflow that names one model and its link.
func loading(name, link string) string {
	return fmt.Sprintf(`{"version":0.4,"last_node_id":1,"last_link_id":0,"links":[],"nodes":[{"id":1,"type":"CheckpointLoaderSimple","pos":[400,200],"size":[300,100],
		"flags":{},"order":0,"mode":0,"widgets_values":[%q],"properties":{"models":[{"name":%[1]q,"directory":"checkpoints","url":%q}]}}]}`, name, link)
}

func lay(t *testing.T, path string, content []byte) {
	t.Helper()
	_ = os.MkdirAll(filepath.Dir(path), 0o755)
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

// hubOf has a model under every name, with a non-commercial licence. Those called gated it gives to nobody.
func hubOf(t *testing.T, model []byte) string {
	sum := weightstest.Sum(model)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/api/"):
			fmt.Fprint(w, `{"cardData":{"license":"cc-by-nc-4.0"}}`)
		case strings.Contains(r.URL.Path, "gated"):
			w.WriteHeader(http.StatusForbidden)
		default:
			w.Header().Set("X-Linked-Etag", sum)
			w.Header().Set("X-Repo-Commit", sum[:40])
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(model))
		}
	}))
	t.Cleanup(s.Close)
	return s.URL + "/makers/film/resolve/main/"
}

// The instructor sees what is damaged, missing and unused, and fetches; a participant brings a LoRA.
func TestModelsOnThePages(t *testing.T) {
	t.Parallel()
	hub, dir := hubOf(t, weightstest.Noise(1, 60e6)), t.TempDir()
	lay(t, dir+"/templates/text_to_video.json", []byte(loading("ltx-2-19b-distilled.safetensors", hub+"ltx.safetensors")))
	lay(t, dir+"/templates/text_to_image.json", []byte(loading("flux-2-klein-base-9b-fp8.safetensors", hub+"gated.safetensors")))
	lay(t, dir+"/models/vae/flux2-vae.safetensors", []byte(weightstest.Pointer))
	lay(t, dir+"/models/loras/camera-dolly-in.safetensors", weightstest.Noise(2, 3e5))
	a := start(t, usual, "--templates", dir+"/templates", "--models-dir", dir+"/models")

	p := deskPage(t, a, "uploads")
	p.WaitText("My models")
	p.Text(`(() => {
		const dataTransfer = new DataTransfer(), raw = atob("` + base64.StdEncoding.EncodeToString(weightstest.Noise(3, 2000)) + `");
		dataTransfer.items.add(new File([Uint8Array.from(raw, (c) => c.charCodeAt(0))], "my-film-grain.safetensors"));
		return String(dispatchEvent(new DragEvent("drop", { dataTransfer })));
	})()`)
	p.Click("^Upload$")
	p.WaitText("loras · 2.0 kB · Ready")
	look(t, p, "own-model")

	board := instructor(t, a)
	board.Screen(1440, 2000, false)
	showAttention(board)
	board.WaitText("is corrupt or incomplete")
	closePanel(board)
	showPage(board, "templates")
	openFold(board, "Models")
	openFold(board, "Text to Video")
	board.WaitText("Download 60 MB")
	push := func(label string) {
		t.Helper()
		wait(board, `[aria-label="`+label+`"]`)
		board.Text(`String(document.querySelector('[aria-label="` + label + `"]').click())`)
	}
	board.Click("^Download settings$")
	wait(board, `dialog [name="country"]`)
	board.Type("de" + kb.Tab + " " + kb.Tab + "1" + kb.Enter)
	board.WaitText("this workshop is set to commercial use")
	wait(board, `.model a[href$="/makers/film"]`)
	push("Download for text_to_image")
	board.WaitText("didn't provide the expected file")
	push("Download 60 MB for text_to_video")
	board.WaitText("%, about ")
	look(t, board, "models")
	board.Screen(390, 3400, true)
	look(t, board, "models-phone")
}
