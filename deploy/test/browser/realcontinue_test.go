//go:build real

package browser_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

// TestRealContinue makes a chain of three shots from a text-to-video draft, mends it after its first shot has changed,
// and reproduces every exported take in a plain ComfyUI.
func TestRealContinue(t *testing.T) {
	c, f := startRealFilm(t)
	s := newOneTakeStory(f)
	s.play(t, s.page, storyStep{"chain", s.continueWithMotion}, storyStep{"change", s.mendLeadIns})
	for _, draft := range s.chosen[1:] { // A take that was made in one job is exported as it opens in ComfyUI.
		s.api.JSON(t, "POST", "/workshop/new", map[string]any{"take": draft, "draft": false}, nil)
	}
	s.settle(t)
	c.exported = unpack(t, s.fetch(t, "/workshop/takes/home.zip"), c.home)
	c.exported = slices.DeleteFunc(c.exported, func(name string) bool { return strings.HasPrefix(name, "Rendered cuts") })
	s.page.Goto("about:blank")
	s.board.Goto("about:blank")
	c.rerunInPlainComfyUI(t, nil)
	fmt.Printf("continue exported=%d identical_in_plain_comfyui=%d\n", len(c.exported), c.identical)
}

func (s *oneTakeStory) continueWithMotion(t *testing.T, p *browser.Page) {
	const carried = "Continues the motion and sound of the previous second."
	for i := range 3 {
		s.addShot(t, p, i > 0)
	}
	p.Goto(p.Text("location.href"))
	p.WaitText(carried)
	s.show(t, p, "continue-motion")
	p.Click("^Use only the frame$")
	p.WaitText("Starts from the frame only.")
	queueFromBar(p)
	if prompt := s.promptOf(t, s.settle(t)[0]); prompt["workshop_continue_clip"].Class != "" || prompt["workshop_continue_image"].Class == "" {
		t.Error("Use only the frame didn't start from only the frame")
	}
	p.Click("^Use its motion and sound$")
	p.WaitText(carried)
	if n := s.renderCutInFull(t, p, "tonight"); n != 3 {
		t.Fatalf("%d full renders arrived", n)
	}
	s.checkLeadIns(t, p)
}

func (s *oneTakeStory) mendLeadIns(t *testing.T, p *browser.Page) {
	s.changeMind(t, p, 0)
	if notices := s.rejoin(t, p); notices != 4 {
		t.Errorf("there were %d notices, want Rejoin and Swap take for two shots", notices)
	}
	s.renderCutInFull(t, p, "now")
	s.checkLeadIns(t, p)
}

func (f *filmStory) promptOf(t *testing.T, take filmTake) (nodes map[string]saved.Node) {
	var history map[string]struct{ Prompt []json.RawMessage }
	f.api.JSON(t, "GET", "/history/"+take.Job, nil, &history)
	if err := json.Unmarshal(history[take.Job].Prompt[2], &nodes); err != nil {
		t.Fatal(err)
	}
	return nodes
}

// checkLeadIns expects each draft to hold the end of the draft before it, and each full render that of the full render.
func (s *oneTakeStory) checkLeadIns(t *testing.T, p *browser.Page) {
	s.check(t, p)
	if joins := s.savedCut(t).Joins; len(joins) > 0 {
		t.Errorf("the cut has the broken joins %v", joins)
	}
	decode := func(video []byte, options ...string) string {
		return runTool(t, "ffmpeg", slices.Concat([]string{"-v", "error", "-i", writeTemp(t, video)}, options, []string{"-"})...)
	}
	pictures, sound := []string{"-vf", "scale=16:8:flags=area", "-pix_fmt", "rgb24", "-f", "rawvideo"}, []string{"-ac", "1", "-ar", "2000", "-t", "0.9", "-f", "f32le"}
	for shot := 1; shot < len(s.chosen); shot++ {
		for version, loader := range []string{"workshop_continue_clip", "workshop_start_image"} {
			take, before := s.versions[s.chosen[shot]][version], download(t, s.api, s.versions[s.chosen[shot-1]][version].File)
			prompt := s.promptOf(t, take)
			file, _ := rawjson.Text(prompt[loader].Inputs["file"])
			lead := s.fetch(t, "/view?type=input&filename="+url.QueryEscape(file))
			got, want := decode(lead, pictures...), decode(before, pictures...) // The takes are as long as a lead-in.
			if made := decode(download(t, s.api, take.File), pictures...); len(got) != len(want) || len(made) != len(want) {
				t.Fatalf("the lead-in %s, its source and its take have %d, %d and %d bytes of frames", file, len(got), len(want), len(made))
			}
			similarity, change := correlation(floats(decode(lead, sound...)), floats(decode(before, sound...))), s.heldChange(t, prompt, version+1)
			fmt.Printf("continue shot=%d stage=%d picture_difference=%.2f sound_correlation=%.3f held_change=%.1g\n", shot+1, version+1, difference(got, want), similarity, change)
			if difference(got, want) > 3 || !(similarity > 0.98) || !(change < 1e-6) {
				t.Errorf("%s isn't the end of the shot before it, or isn't held", file)
			}
		}
	}
}

// heldChange runs the stage of a draft or a full render, and returns the largest change of its first latents.
func (f *filmStory) heldChange(t *testing.T, prompt map[string]saved.Node, stage int) (largest float64) {
	sourceOf := func(n saved.Node, input string) string {
		var link []any
		if json.Unmarshal(n.Inputs[input], &link) != nil {
			return ""
		}
		return link[0].(string)
	}
	graph, result := map[string]any{}, ""
	for id, n := range prompt {
		if !strings.HasPrefix(n.Class, "Save") {
			graph[id] = n
		}
		if join := prompt[sourceOf(prompt[sourceOf(n, "av_latent")], "latent_image")]; sourceOf(join, "video_latent") == fmt.Sprint("workshop_continue_picture", stage) {
			result = id
		}
	}
	for slot, held := range []struct {
		name, axis string
		count      int
	}{{"picture", "t", 4}, {"sound", "y", 26}} {
		for side, link := range []any{e2e.Link(fmt.Sprint("workshop_continue_", held.name, stage), 0), e2e.Link(result, slot)} {
			id := fmt.Sprint(held.name, side)
			graph["cut "+id] = e2e.Node{Class: "LatentCut", Inputs: map[string]any{"samples": link, "dim": held.axis, "index": 0, "amount": held.count}}
			graph[id] = e2e.Node{Class: "SaveLatent", Inputs: map[string]any{"samples": e2e.Link("cut "+id, 0), "filename_prefix": id}}
		}
	}
	probe := f.agent.Client("user002") // The story's participant must get no further takes.
	for _, n := range prompt {
		for _, input := range []string{"file", "image", "latent"} {
			if name, ok := rawjson.Text(n.Inputs[input]); ok {
				place := files.PlaceOfValue(name)
				upload(t, probe, nil, place.Name, download(t, f.api, e2e.Image{Filename: place.Name, Subfolder: place.Subfolder, Type: string(place.Area)}))
				n.Inputs[input] = rawjson.Quote(place.Name)
			}
		}
	}
	var queued struct {
		ID string `json:"prompt_id"`
	}
	probe.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph}, &queued)
	var history map[string]struct {
		Outputs map[string]struct{ Latents []e2e.Image }
	}
	e2e.Until(t, classTimeout, "the latents are saved", func() bool {
		probe.JSON(t, "GET", "/history/"+queued.ID, nil, &history)
		return len(history) > 0
	})
	values := func(id string) []float32 {
		file := download(t, probe, history[queued.ID].Outputs[id].Latents[0])
		return floats(string(file[8+binary.LittleEndian.Uint64(file):])) // after the safetensors header
	}
	for _, name := range []string{"picture", "sound"} {
		given, kept := values(name+"0"), values(name+"1")
		for i := range given {
			largest = max(largest, math.Abs(float64(given[i]-kept[i])))
		}
	}
	return largest
}

func floats(raw string) (values []float32) {
	for word := range slices.Chunk([]byte(raw), 4) {
		values = append(values, math.Float32frombits(binary.LittleEndian.Uint32(word)))
	}
	return values
}

func correlation(a, b []float32) float64 {
	var ab, aa, bb float64
	for i := range min(len(a), len(b)) {
		x, y := float64(a[i]), float64(b[i])
		ab, aa, bb = ab+x*y, aa+x*x, bb+y*y
	}
	return ab / math.Sqrt(aa*bb)
}
