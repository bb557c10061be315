//go:build browser

package browser_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestFilmRunsWhatWasSaved plays the seeds in COMFYUME_TEST_SEEDS, such as 1-10. The package ui plays 200 without a browser.
func TestFilmRunsWhatWasSaved(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed: the prompt bar's sequences were not played")
	}
	var first, last int
	if _, err := fmt.Sscanf(cmp.Or(os.Getenv("COMFYUME_TEST_SEEDS"), "1-2"), "%d-%d", &first, &last); err != nil {
		t.Fatalf("COMFYUME_TEST_SEEDS must be a range, such as 1-10: %v", err)
	}
	var script string
	for _, path := range []string{"../../../ui/testdata/bar-sequences.mjs", "testdata/bar-driver.js"} {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		script += strings.ReplaceAll(string(source), "\nexport ", "\n")
	}
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			playBarSequence(t, script, seed)
		})
	}
}

func playBarSequence(t *testing.T, script string, seed int) {
	const steps, pictures = 30, 24
	a, ann, p := emptyFilm(t)
	upload(t, ann, nil, "corrupt.png", []byte("\x89PNG\r\n\x1a\n and no more"))
	for i := range pictures {
		picture := image.NewGray(image.Rect(0, 0, 64, 36))
		picture.Pix[0] = uint8(i)
		var content bytes.Buffer
		if err := png.Encode(&content, picture); err != nil {
			t.Fatal(err)
		}
		upload(t, ann, nil, fmt.Sprintf("picture-%d.png", i), content.Bytes())
	}
	call := fmt.Sprintf("setUp(%d, barDriver)", seed)
	for range steps + 1 {
		result := p.Text(fmt.Sprintf(`(async () => { %s; return %s; })().then(JSON.stringify, (error) => error.stack)`, script, call))
		var model struct {
			Film      string
			NeedsLoad bool
		}
		if json.Unmarshal([]byte(result), &model) != nil {
			keep(p, fmt.Sprint("bar-sequence-", seed))
			t.Fatal(result)
		}
		if model.NeedsLoad {
			p.Goto(a.URL + "/user001/workshop/film?film=" + model.Film)
			waitForBar(p)
		}
		call = fmt.Sprintf("step(%s, barDriver)", result)
	}
}
