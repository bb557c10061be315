package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/stages"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// ltxPrompt has the shape of LTX-2's text-to-video templates.
const ltxPrompt = `{
	"vae": {"class_type": "LTXVAudioVAELoader", "inputs": {}},
	"noise": {"class_type": "RandomNoise", "inputs": {"noise_seed": 1}},
	"sigmas": {"class_type": "LTXVScheduler", "inputs": {}},
	"empty": {"class_type": "EmptyLTXVLatentVideo", "inputs": {"width": 64, "height": 32, "length": 9}},
	"silence": {"class_type": "LTXVEmptyLatentAudio", "inputs": {"frames_number": 9, "frame_rate": 24, "audio_vae": ["vae", 0]}},
	"join1": {"class_type": "LTXVConcatAVLatent", "inputs": {"video_latent": ["empty", 0], "audio_latent": ["silence", 0]}},
	"first": {"class_type": "SamplerCustomAdvanced", "inputs": {"latent_image": ["join1", 0], "sigmas": ["sigmas", 0], "noise": ["noise", 0], "guider": ["vae", 0]}},
	"split": {"class_type": "LTXVSeparateAVLatent", "inputs": {"av_latent": ["first", 0]}},
	"model": {"class_type": "LatentUpscaleModelLoader", "inputs": {"model_name": "spatial-upscaler-x2-1"}},
	"up": {"class_type": "LTXVLatentUpsampler", "inputs": {"samples": ["split", 0], "upscale_model": ["model", 0], "vae": ["vae", 0]}},
	"join2": {"class_type": "LTXVConcatAVLatent", "inputs": {"video_latent": ["up", 0], "audio_latent": ["split", 1]}},
	"second": {"class_type": "SamplerCustomAdvanced", "inputs": {"latent_image": ["join2", 0], "sigmas": ["sigmas", 0], "noise": ["noise", 0], "guider": ["vae", 0]}},
	"last": {"class_type": "LTXVSeparateAVLatent", "inputs": {"av_latent": ["second", 0]}},
	"picture": {"class_type": "LTXVTiledVAEDecode", "inputs": {"latents": ["last", 0]}},
	"sound": {"class_type": "LTXVAudioVAEDecode", "inputs": {"samples": ["last", 1]}},
	"video": {"class_type": "CreateVideo", "inputs": {"images": ["picture", 0], "audio": ["sound", 0], "fps": 24}},
	"save": {"class_type": "SaveVideo", "inputs": {"video": ["video", 0], "filename_prefix": "shot", "format": "auto", "codec": "auto"}}
}`

// withLTX adds the nodes of ltxPrompt and of a lead-in to sketch's definitions. They accept any input.
func withLTX(t *testing.T, info []byte) []byte {
	classes, err := rawjson.ParseObject(info)
	g, graphErr := workflow.ParseGraph([]byte(ltxPrompt))
	if err != nil || graphErr != nil {
		t.Fatal(err, graphErr)
	}
	inputs := map[string]string{
		"RandomNoise":          `"noise_seed": ["INT", {"min": 0, "max": 9007199254740991}]`,
		"LTXVEmptyLatentAudio": `"frame_rate": ["FLOAT", {"min": 1, "max": 1000}]`,
	}
	for _, name := range slices.Concat(g.Classes(), stages.StartClasses) {
		if _, known := classes.Lookup(name); !known {
			output := map[bool]string{true: "LATENT", false: "*"}[name == "LTXVEmptyLatentAudio"]
			classes.Set(name, fmt.Appendf(nil, `{"name": %q, "input": {"required": {%s}}, "output": [%q, "*"]}`, name, inputs[name], output))
		}
	}
	return classes.Bytes()
}

// newLTXFilmmaker makes every shot with ltxPrompt, and continues with motion and sound.
func newLTXFilmmaker(t *testing.T) *filmmaker {
	video := mediatest.Clip{Frames: filmmakerFrames, Width: 64, Height: 36, AudioSeconds: 0.35}.Bytes(t)
	f := newFilmmaker(t, video, options{})
	var q struct {
		ID string `json:"prompt_id"`
	}
	f.post(ann, "/prompt", `{"prompt":`+ltxPrompt+`}`).want(t, 200).json(t, &q)
	f.ltx = f.finish(q.ID)
	unsorted := f.ltx.wanted
	f.takes, f.files = nil, map[string]madeFile{}
	f.ltx = f.makeTake(map[string]any{"take": unsorted, "draft": true, "new_seeds": true, "shot": map[string]any{"title": "Opening"}})
	f.send("takes/remove", map[string]any{"ids": []string{unsorted}})
	f.choose(f.ltx)
	return f
}

func TestFilmmakerContinuesWithMotion(t *testing.T) {
	for _, seed := range filmmakerSeeds(t, "1-3") {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			newLTXFilmmaker(t).play(rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

// queueStart returns the job that a request queues, and its start.
func (f *filmmaker) queueStart(request map[string]any) (job jobs.Job, start stages.Start) {
	f.t.Helper()
	var q queued
	f.send("new", request).json(f.t, &q)
	f.machine.Jobs(func(t *jobs.Table) { job, _ = t.Job(jobs.ID{User: ann, Prompt: q.Jobs[0]}) })
	req, err := comfy.UnpackRequest(job.Body)
	if err != nil {
		f.t.Fatal(err)
	}
	_, start = stages.WithoutStart(stages.WholeRequest(comfy.PromptRequest{Prompt: req.Prompt}))
	return job, start
}

func TestLeadInFollowsTheRequest(t *testing.T) {
	f := newLTXFilmmaker(t)
	plain := f.ltx.wanted
	values := f.frameOf(plain, -1)
	still, start := f.queueStart(map[string]any{"take": plain, "values": values})
	if start != (stages.Start{Image: values[0]["value"]}) {
		t.Errorf("a client that doesn't ask for motion gets %+v", start)
	}
	job, first := f.queueStart(map[string]any{"take": plain, "values": values, "continue_motion": true})
	if lead := first.LeadIn; lead.Frames != 9 || !lead.Sound || !slices.ContainsFunc(job.Inputs, func(in jobs.Input) bool { return in.Value == lead.File }) {
		t.Errorf("the job has %+v and the inputs %v", first, job.Inputs)
	}
	if with, without := job.Recipe.Work, still.Recipe.Work; with.Family != without.Family || with.Pixels*9 != without.Pixels*17 {
		t.Errorf("the work is %+v with a lead-in, and %+v without", with, without)
	}
	take := f.finish(job.ID.Prompt).wanted

	var form, own struct {
		Fields, Others []struct{ Node, Widget, Value string }
		Delivered      workflow.Size
		Motion         struct{ Sound, Used bool }
	}
	f.get(ann, "/workshop/new?take="+plain+"&start="+url.QueryEscape(fmt.Sprintf(`{"take":%q,"frame":-1}`, plain))).want(t, 200).json(t, &own)
	f.get(ann, "/workshop/new?take="+take).want(t, 200).json(t, &form)
	if len(form.Fields) != len(own.Fields) || len(form.Others) != len(own.Others) || form.Delivered.Frames != 9 || !form.Motion.Used || !own.Motion.Sound || own.Motion.Used {
		t.Errorf("the continued take has the form %+v, and the one before it %+v", form, own)
	}
	if opened := f.get(ann, "/workshop/takes/"+take+"/workflow").want(t, 200).body; !strings.Contains(opened, first.LeadIn.File) {
		t.Errorf("the take opens as %s", opened)
	}
	f.post(ann, "/workshop/new", fmt.Sprintf(`{"take":%q}`, take)).want(t, 409)
	f.post(ann, "/workshop/new", fmt.Sprintf(`{"take":%q,"values":[{"node":"workshop_start","widget":"image","value":"gone.png"}]}`, take)).want(t, 400)

	if _, start = f.queueStart(map[string]any{"take": take, "frame_rate": 48}); start.LeadIn.Frames != 17 || start.LeadIn.File == first.LeadIn.File {
		t.Errorf("at another frame rate, a variation has %+v", start)
	}
	if _, start = f.queueStart(map[string]any{"take": take, "values": f.frameOf(take, -1)}); start.LeadIn.Frames != 9 || start.LeadIn.File == first.LeadIn.File {
		t.Errorf("from another frame, a variation has %+v", start)
	}
	if _, start = f.queueStart(map[string]any{"take": take, "new_seeds": true, "continue_motion": false}); start != (stages.Start{Image: first.Image}) {
		t.Errorf("with only the frame, a variation has %+v", start)
	}
	f.send("takes/remove", map[string]any{"ids": []string{plain}})
	if _, start = f.queueStart(map[string]any{"take": take, "new_seeds": true}); start != first {
		t.Errorf("after its source was deleted, a variation has %+v, want %+v", start, first)
	}
}

func TestCutDoesNotOfferLeadIns(t *testing.T) {
	f := newLTXFilmmaker(t)
	_, start := f.queueStart(map[string]any{"take": f.ltx.wanted, "values": f.frameOf(f.ltx.wanted, -1), "continue_motion": true})
	if page := f.get(ann, "/workshop/cut").want(t, 200).body; strings.Contains(page, start.LeadIn.File) || !strings.Contains(page, start.Image) {
		t.Errorf("Cut should offer %s, but not %s: %s", start.Image, start.LeadIn.File, page)
	}
}

func TestCopyOfAContinuedTakeNamesItsMissingStart(t *testing.T) {
	f := newLTXFilmmaker(t)
	values := f.frameOf(f.ltx.wanted, -1)
	var q struct {
		ID string `json:"prompt_id"`
	}
	f.post(ann, "/prompt", `{"extra_data":{"extra_pnginfo":{"workflow":{"nodes":[]}}},"prompt":`+ltxPrompt+`}`).want(t, 200).json(t, &q)
	job, start := f.queueStart(map[string]any{"take": f.finish(q.ID).wanted, "values": values, "continue_motion": true})
	share := f.share(ann, f.finish(job.ID.Prompt).wanted, `{"class":true,"workflow":true}`)
	var copied struct{ Missing []string }
	if f.post(bob, "/workshop/shared/"+share.ID+"/copy", "").want(t, 200).json(t, &copied); !slices.Equal(copied.Missing, []string{start.LeadIn.File}) {
		t.Errorf("the copy lacks %q, want %s", copied.Missing, start.LeadIn.File)
	}
}
