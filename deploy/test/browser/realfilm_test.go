//go:build real

package browser_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

const stillTemplate, referenceTemplate = "flux2_klein_4b_text_to_image", "flux2_klein_image_from_references"

var realFilmTemplates = filmTemplates{
	still: stillTemplate, fromReference: referenceTemplate, imageToVideo: officialTemplate, textToVideo: distilledTemplate,
	frames: 25, models: []string{"ltx-2-19b-distilled", "flux-2-klein"},
}

// addFilmTemplates adds the official image-to-video template and the one for references, and installs every model.
func (f *classFixture) addFilmTemplates(t *testing.T) {
	var shelf wheels.Shelf
	source := wheels.Source{Dir: t.TempDir(), Search: []string{os.Getenv("COMFYUME_WHEEL_DIR")}, Logger: slog.New(slog.DiscardHandler)}
	if err := shelf.Fill(t.Context(), source, []wheels.Wheel{wheels.TemplateWorkflows()}); err != nil {
		t.Fatal(err)
	}
	official, _, readErr := shelf.Read(templates.KleinEdit + ".json")
	derived, err := templates.KleinReferences(official, [3]templates.Model{
		{Folder: "diffusion_models", Name: "flux-2-klein-4b.safetensors"}, {Folder: "text_encoders", Name: "qwen_3_4b.safetensors"}, {Folder: "vae", Name: "flux2-vae.safetensors"},
	}, nil)
	if err := errors.Join(readErr, err); err != nil {
		t.Fatal(err)
	}
	dir, script := t.TempDir(), filepath.Join(tinyTemplates, "write_templates.py")
	lay(t, filepath.Join(dir, referenceTemplate+".json"), derived)
	runTool(t, f.python, script, f.templates, f.modelHub, dir)
	runTool(t, f.python, script, f.templates, f.modelHub, "--official", officialTemplate+".json")
	runTool(t, "cp", "-R", f.models, filepath.Join(f.root, "models"))
}

func startRealFilm(t *testing.T) (*realClass, *filmStory) {
	c := &realClass{classFixture: newClassFixture(t)}
	c.addFilmTemplates(t)
	c.startAgent(t)
	return c, newFilmStory(t, &c.story, realFilmTemplates)
}

// startAgent starts a workshop with the fixture's ComfyUI, and waits for its node definitions.
func (c *realClass) startAgent(t *testing.T, args ...string) {
	c.agent = e2e.Start(t, e2e.Options{
		StateDir: c.folder(t, "state"),
		Args: append([]string{
			"--comfyui-dir", c.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t),
			"--models-dir", c.folder(t, "models"), "--templates", c.templates,
		}, args...),
	})
	c.home = c.folder(t, "export/ComfyUI")
	waitForNode(t, c.agent.Client("user001"), "LTXVImgToVideoInplace")
}

// TestRealFilm plays the participant's story with a real ComfyUI, and then reproduces every take in a plain one.
func TestRealFilm(t *testing.T) {
	c, f := startRealFilm(t)
	f.play(t, f.page, append(f.shootingSteps(), storyStep{"export takes", f.exportTakes})...)
	f.play(t, f.page, f.editingSteps()...)
	f.play(t, f.page, append(f.secondDaySteps(), storyStep{"layouts", f.checkCutLayouts}, storyStep{"frame rates", f.checkFrameRates}, storyStep{"plain ComfyUI", c.rerunInPlainComfyUI})...)
	fmt.Printf("film clicks=%v exported=%d identical_in_plain_comfyui=%d\n",
		f.clicks, len(c.exported), c.identical)
}

// checkCutLayouts shows the landscape and the portrait film on Cut, and then each with a long title and 200 clips.
func (f *filmStory) checkCutLayouts(t *testing.T, p *browser.Page) {
	var list struct{ Films []struct{ ID string } }
	if f.api.JSON(t, "GET", "/workshop/films", nil, &list); len(list.Films) != 2 {
		t.Fatalf("the films are %v", list.Films)
	}
	for i, film := range list.Films {
		query := "?film=" + film.ID
		show := func(name string) {
			for _, width := range []int64{1440, 1024} {
				p.Screen(width, 790, false)
				p.When(`document.querySelector(".stage").dataset.frame`)
				checkCutFits(t, p, fmt.Sprintf("real-cut-%d-%s-%d", i, name, width))
			}
		}
		p.Goto(f.api.Base + "/workshop/cut" + query)
		wait(p, ".clip")
		p.Type(kb.End + kb.ArrowUp)
		show("edited")
		f.api.JSON(t, "POST", "/workshop/film"+query, map[string]any{"title": strings.Repeat("The last ferry ", 4) + fmt.Sprint(i)}, nil)
		var cut map[string]any
		f.api.JSON(t, "GET", "/workshop/cut"+query, nil, &cut)
		cut["clips"] = slices.Repeat(cut["clips"].([]any), 200)[:200]
		f.api.JSON(t, "POST", "/workshop/cut"+query, cut, nil)
		p.WaitText("200 clips")
		show("long")
	}
}

func (f *filmStory) exportTakes(t *testing.T, _ *browser.Page) {
	if f.exported = unpack(t, f.fetch(t, "/workshop/takes/home.zip"), f.home); len(f.exported) != len(f.seen) {
		t.Errorf("exported %q, want %d takes", f.exported, len(f.seen))
	}
}

// checkFrameRates expects each LTX-2 template's picture and sound to be equally long, at both usual rates.
func (f *filmStory) checkFrameRates(t *testing.T, _ *browser.Page) {
	var list struct {
		Templates []struct{ File, Makes string }
	}
	f.api.JSON(t, "GET", "/workshop/new/templates", nil, &list)
	upload(t, f.api, nil, "start.png", f.fetch(t, "/view?type=output&poster=1&"+url.Values{"filename": {f.shots[0].File.Filename}, "subfolder": {f.shots[0].File.Subfolder}}.Encode()))
	f.newTakes(t, f.unseen(t))
	for _, template := range list.Templates {
		var form struct{ Fields []templates.Field }
		f.api.JSON(t, "GET", "/workshop/new?template="+template.File, nil, &form)
		var values []saved.Value
		for _, field := range form.Fields {
			if value := map[templates.FieldRole]string{templates.RoleStartImage: "start.png", templates.RoleFrames: "97"}[field.Role]; value != "" {
				values = append(values, saved.Value{Node: field.Node, Widget: field.Widget, Value: value})
			}
		}
		for _, rate := range []int{24, 25} {
			if template.Makes != templates.MakesVideo {
				continue
			}
			f.api.JSON(t, "POST", "/workshop/new", map[string]any{"template": template.File, "values": values, "frame_rate": rate}, nil)
			file := writeTemp(t, download(t, f.api, f.newTakes(t, 1)[0].File))
			var picture, sound float64
			_, err := fmt.Sscan(runTool(t, "ffprobe", "-v", "error", "-show_entries", "stream=duration", "-of", "default=nw=1:nk=1", file), &picture, &sound)
			fmt.Printf("frame_rate template=%s fps=%d picture=%.3f sound=%.3f\n", template.File, rate, picture, sound)
			if err != nil || math.Abs(picture*float64(rate)-97) > 0.1 || math.Abs(picture-sound)*float64(rate) > 2 {
				t.Errorf("%s at %d fps has %v s of picture and %v s of sound (%v)", template.File, rate, picture, sound, err)
			}
		}
	}
}

// unseen counts the takes that the story hasn't looked at, such as its rendered cut.
func (f *filmStory) unseen(t *testing.T) int {
	var list struct{ Takes []filmTake }
	f.api.JSON(t, "GET", "/workshop/takes", nil, &list)
	return len(slices.DeleteFunc(list.Takes, func(take filmTake) bool { return f.seen[take.ID] || take.N == 0 }))
}
