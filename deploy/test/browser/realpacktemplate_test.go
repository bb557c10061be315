//go:build real

package browser_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// packTemplate makes a video from an image with rgthree's Power Lora Loader and random Seed, and Video Combine.
const packTemplate = `{"version":0.4,"last_node_id":12,"last_link_id":16,"groups":[],"extra":{},"nodes":[
{"id":1,"type":"CheckpointLoaderSimple","pos":[0,0],"outputs":[{"name":"MODEL","type":"MODEL","links":[1]},{"name":"CLIP","type":"CLIP","links":[2]},{"name":"VAE","type":"VAE","links":[7,13]}],"widgets_values":["tiny.safetensors"]},
{"id":2,"type":"Power Lora Loader (rgthree)","pos":[300,0],"inputs":[{"name":"model","type":"MODEL","link":1},{"name":"clip","type":"CLIP","link":2}],
 "outputs":[{"name":"MODEL","type":"MODEL","links":[8]},{"name":"CLIP","type":"CLIP","links":[3,4]}],"widgets_values":[{},{"type":"PowerLoraLoaderHeaderWidget"},{"on":true,"lora":"darken.safetensors","strength":1},{},""]},
{"id":3,"type":"CLIPTextEncode","pos":[600,0],"inputs":[{"name":"clip","type":"CLIP","link":3}],"outputs":[{"name":"CONDITIONING","type":"CONDITIONING","links":[9]}],"widgets_values":["a pier"]},
{"id":4,"type":"CLIPTextEncode","pos":[600,300],"inputs":[{"name":"clip","type":"CLIP","link":4}],"outputs":[{"name":"CONDITIONING","type":"CONDITIONING","links":[10]}],"widgets_values":["{noise|blur}"]},
{"id":5,"type":"LoadImage","pos":[0,300],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[5]}],"widgets_values":["example.png","image"]},
{"id":6,"type":"ImageScale","pos":[300,300],"inputs":[{"name":"image","type":"IMAGE","link":5}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[6]}],"widgets_values":["bilinear",128,64,"center"]},
{"id":7,"type":"RepeatImageBatch","pos":[300,500],"inputs":[{"name":"image","type":"IMAGE","link":6}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[15]}],"widgets_values":[4]},
{"id":8,"type":"VAEEncode","pos":[600,600],"inputs":[{"name":"pixels","type":"IMAGE","link":15},{"name":"vae","type":"VAE","link":7}],"outputs":[{"name":"LATENT","type":"LATENT","links":[11]}]},
{"id":9,"type":"Seed (rgthree)","pos":[0,700],"outputs":[{"name":"SEED","type":"INT","links":[16]}],"widgets_values":[-1,"","",""]},
{"id":10,"type":"KSampler","pos":[1050,0],"inputs":[{"name":"model","type":"MODEL","link":8},{"name":"positive","type":"CONDITIONING","link":9},{"name":"negative","type":"CONDITIONING","link":10},
 {"name":"latent_image","type":"LATENT","link":11},{"name":"seed","type":"INT","widget":{"name":"seed"},"link":16}],"outputs":[{"name":"LATENT","type":"LATENT","links":[12]}],"widgets_values":[0,"fixed",2,2,"euler","simple",0.7]},
{"id":11,"type":"VAEDecode","pos":[1050,400],"inputs":[{"name":"samples","type":"LATENT","link":12},{"name":"vae","type":"VAE","link":13}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[14]}]},
{"id":12,"type":"VHS_VideoCombine","pos":[1400,0],"inputs":[{"name":"images","type":"IMAGE","link":14}],
 "widgets_values":{"frame_rate":8,"loop_count":0,"filename_prefix":"%date:yyyy%/shot","format":"video/h264-mp4","pix_fmt":"yuv420p","crf":30,"save_metadata":true,"pingpong":false,"save_output":true}}],
"links":[[1,1,0,2,0,"MODEL"],[2,1,1,2,1,"CLIP"],[3,2,1,3,0,"CLIP"],[4,2,1,4,0,"CLIP"],[5,5,0,6,0,"IMAGE"],[6,6,0,7,0,"IMAGE"],[7,1,2,8,1,"VAE"],[8,2,0,10,0,"MODEL"],[9,3,0,10,1,"CONDITIONING"],
[10,4,0,10,2,"CONDITIONING"],[11,8,0,10,3,"LATENT"],[12,10,0,11,0,"LATENT"],[13,1,2,11,1,"VAE"],[14,11,0,12,0,"IMAGE"],[15,7,0,8,0,"IMAGE"],[16,9,0,10,4,"INT"]]}`

// TestRealPackTemplate adds a workflow with node packs, makes takes from it on the Film page, and reproduces each in a plain ComfyUI.
func TestRealPackTemplate(t *testing.T) {
	fixture := e2e.NewRealPacks(t)
	browser.Require(t)
	a, b := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{}).Agent, browser.NewBrowser(t)
	f := &filmStory{story: &story{agent: a, api: a.Client("user001")}, seen: map[string]bool{}, clicks: map[string]int{}}
	e2e.Until(t, classTimeout, "pages get the packs' scripts", func() bool {
		var scripts []string
		f.api.JSON(t, "GET", "/extensions", nil, &scripts)
		return strings.Contains(fmt.Sprint(scripts), "rgthree") && strings.Contains(fmt.Sprint(scripts), "VideoHelperSuite")
	})
	board := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", Browser: b})
	wait(board, "#live .pill")
	showPage(board, "templates")
	dropTemplateFiles(t, board, [2]string{"Pier.json", packTemplate}, [2]string{"Absent.json", strings.Replace(packTemplate, "darken", "absent", 1)})
	const preview = `document.querySelector("dialog[open] .template-preview")?.innerText`
	board.When(preview + `.includes("darken.safetensors")`)
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.When(preview + `.includes("absent.safetensors")`)
	keep(board, "pack-template-preview")
	confirm(t, board)
	board.WaitText("Preparing templates for the Film page")
	openPreparation(t, b, a)
	e2e.Until(t, classTimeout, "both are prepared", func() bool {
		var list struct{ Templates []struct{ Declined string } }
		f.api.JSON(t, "GET", "/workshop/new/templates", nil, &list)
		return fmt.Sprint(list.Templates) == "[{} {}]"
	})

	board = b.Window(t, browser.Options{URL: a.URL + "/admin/", FrontendLabel: "dashboard"})
	for _, name := range []string{"Absent", "Pier"} {
		pressMatching(board, "^Actions for "+name+"$")
		pressMatching(board, "^Rehearse$")
		want := map[string]string{"Absent": "failed", "Pier": "passed"}[name]
		e2e.Until(t, classTimeout, name+" has "+want, func() bool {
			var view struct {
				Templates []struct{ Name, Rehearsal string }
			}
			err := json.Unmarshal([]byte(runTool(t, e2e.Binary(t), "status", "--json", "--state-dir", a.StateDir)), &view)
			return err == nil && strings.Contains(fmt.Sprint(view.Templates), name+" "+want)
		})
	}
	board.WaitText("absent.safetensors")
	openFold(board, "Pier")
	board.WaitText("Passed its rehearsal")
	keep(board, "pack-templates")
	board.Goto("about:blank")

	p := deskPage(t, a, "film")
	chooseTemplate(p, "Pier")
	p.Text(strings.Replace(chooseFile, "<b>wall.png", "wall.png", 1))
	wait(p, ".prompt-bar .file img")
	chooseShape(p, "Start image")
	p.WaitText("96 × 96")
	p.ClickOn(".prompt-bar .text textarea", 1)
	f.queue(t, p, "A {red|blue} pier", "pack-form")
	first := f.newTakes(t, 1)[0]
	openTake(p, first)
	p.Click("^Variations$")
	p.Click("^Queue 4 takes$")
	f.newTakes(t, 4)
	p.Goto(a.URL + "/user001/workshop/film?reloaded#" + first.ID)
	p.Click("^Continue from last frame$")
	wait(p, `.prompt-bar .file[title^="Last frame"]`)
	f.queue(t, p, "Gulls", "pack-next-shot")
	if got, want := f.sources(t, f.newTakes(t, 1)[0]), "[{frame "+first.ID+" 3}]"; got != want {
		t.Errorf("the next shot came from %s, want %s", got, want)
	}
	f.show(t, p, "pack-takes")
	p.Goto("about:blank")
	reproduceWithPacks(t, fixture.LaunchPlain(t), f.fetch(t, "/workshop/takes/home.zip"), len(f.seen))
}

// reproduceWithPacks opens each exported take's workflow in a plain ComfyUI, presses Run, and compares the result.
func reproduceWithPacks(t *testing.T, plain *e2e.PlainComfyUI, export []byte, want int) {
	takes, pictures := unpack(t, export, plain.Dir), map[string]bool{}
	plain.Wait(t)
	p := browser.Open(t, browser.Options{URL: plain.Base + "/", FrontendLabel: "plain"})
	p.WaitAppReady()
	for _, name := range takes {
		if filepath.Ext(name) != ".mp4" {
			continue
		}
		flow := fileText(t, filepath.Join(plain.Dir, "user/default/workflows/Takes", strings.TrimSuffix(name, ".mp4")+".json"))
		var queued struct {
			ID string `json:"prompt_id"`
		}
		plain.JSON(t, "POST", "/prompt", map[string]any{"prompt": pagePrompt(t, p, []byte(flow), nil)}, &queued)
		var history map[string]struct {
			Outputs map[string]struct{ Gifs []e2e.Image }
		}
		e2e.Until(t, classTimeout, "the job has finished", func() bool {
			plain.JSON(t, http.MethodGet, "/history/"+queued.ID, nil, &history)
			return len(history) > 0
		})
		result := history[queued.ID].Outputs["12"].Gifs
		if len(result) != 1 {
			t.Fatalf("%s: the plain ComfyUI made %v", name, history)
		}
		got, ran := decodedStreams(t, writeTemp(t, download(t, plain.Client, result[0]))), decodedStreams(t, filepath.Join(plain.Dir, "../Takes", name))
		if pictures[ran] = true; got != ran {
			t.Errorf("%s: the plain ComfyUI made\n%sbut the take has\n%s", name, got, ran)
		}
	}
	if len(pictures) != want {
		t.Errorf("%d different videos were exported, want %d", len(pictures), want)
	}
	fmt.Printf("pack_template takes=%d\n", len(pictures))
}
