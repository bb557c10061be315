//go:build browser

package browser_test

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestHEICPhotoStartsATakeAndJoinsTheCut(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	photos := mediatest.Photos(t)
	heic := photos["p3-rotated-tiles.heic"]
	p.WaitText("Video from an image")
	chooseTemplate(p, "sketch_image_to_video")
	typePrompt(p, "Rain")
	p.Text(recordFrames)
	p.Text(fmt.Sprintf(`{
		const input = document.querySelector(".picker [type=file]"), transfer = new DataTransfer();
		transfer.items.add(new File([Uint8Array.from(atob(%q), (c) => c.charCodeAt(0))], "IMG_0412.HIF"));
		input.files = transfer.files;
		String(input.dispatchEvent(new Event("change")));
	}`, base64.StdEncoding.EncodeToString(heic)))
	p.When(`document.querySelector(".prompt-bar .preview img")?.naturalWidth === 320`)
	queueFromBar(p)
	waitForTakes(t, ann, 1)
	mediatest.CheckPhoto(t, "the start image", mediatest.PNG(t, download(t, ann, e2e.Image{Filename: p.Text("extracted"), Type: "input"})))
	if string(download(t, ann, e2e.Image{Filename: "IMG_0412.HIF", Type: "input"})) != string(heic) {
		t.Error("the original was changed")
	}

	p = deskPage(t, a, "cut")
	p.ClickOn(".bin [value=Uploads]", 1)
	p.ClickOn(`[title="Add IMG_0412.HIF"]`, 1)
	p.When(`document.querySelector('.clip[title="IMG_0412.HIF"] img')?.naturalWidth > 0`)
	p.ClickOn(`.clip[title="IMG_0412.HIF"]`, 1)
	mediatest.CheckPhoto(t, "the Cut page", awaitCutFrame(t, p, 0, mediatest.PhotoNumber))
	screen := func(what string) {
		path := filepath.Join(t.TempDir(), "screen.png")
		p.Screenshot(path)
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		mediatest.CheckPhoto(t, what, mediatest.PNG(t, raw))
	}
	keep(p, "cut-heic")
	renderCut(t, p, ann)

	// The server's conversion of the other photos is tested against the same number and colour.
	for name, content := range photos {
		if !strings.Contains(name, ".hei") {
			upload(t, ann, nil, name, content)
			p.Text(fmt.Sprintf(`{
				const img = Object.assign(new Image(), { src: "../view?type=input&filename=%s" });
				document.body.style.display = "block";
				document.body.replaceChildren(img);
				img.decode().then(() => "");
			}`, url.QueryEscape(name)))
			screen(name)
		}
	}
}
