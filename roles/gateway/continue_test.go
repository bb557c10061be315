package gateway_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/signin"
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
func newLTXFilmmaker(t *testing.T) *filmmaker { return newLTXFilmmakerWith(t, options{}) }

func newLTXFilmmakerWith(t *testing.T, o options) *filmmaker {
	video := mediatest.Clip{Frames: filmmakerFrames, Width: 64, Height: 36, AudioSeconds: 0.35}.Bytes(t)
	f := newFilmmaker(t, video, o)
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

// draftWithoutLeadIn continues the first take as a draft, and deletes that draft's lead-in under My files.
func (f *filmmaker) draftWithoutLeadIn() (draft string, start stages.Start) {
	f.t.Helper()
	job, start := f.queueStart(map[string]any{"take": f.ltx.wanted, "values": f.frameOf(f.ltx.wanted, -1), "continue_motion": true})
	draft = f.finish(job.ID.Prompt).wanted
	if page := f.get(ann, "/workshop/files").want(f.t, 200).body; strings.Count(page, "Working file of a continued shot") != 1 || strings.Count(page, ">Upload<") != 1 {
		f.t.Errorf("My files should list the frame as an upload, and the lead-in as a working file: %s", page)
	}
	in := job.Inputs[slices.IndexFunc(job.Inputs, func(in jobs.Input) bool { return in.Value == start.LeadIn.File })]
	f.do(&files.Remove{User: ann, Files: []files.Picked{{Ref: in.Ref, Place: files.PlaceOfValue(in.Value)}}})
	return draft, start
}

func TestFullRenderExtractsADeletedLeadInAgain(t *testing.T) {
	f := newLTXFilmmaker(t)
	draft, want := f.draftWithoutLeadIn()
	if form := f.get(ann, "/workshop/new?in_full=1&take="+draft).want(t, 200).body; strings.Contains(form, "deleted") {
		t.Errorf("the form warns of a file that can be extracted again: %s", form)
	}
	if _, got := f.queueStart(map[string]any{"take": draft, "in_full": true, "alone": true}); got != want {
		t.Errorf("the full render has %+v, want %+v", got, want)
	}
}

func TestRepeatingAJobWithoutItsLeadInNamesAWayOn(t *testing.T) {
	f := newLTXFilmmaker(t)
	failed, want := f.queueStart(map[string]any{"take": f.ltx.wanted, "values": f.frameOf(f.ltx.wanted, -1), "continue_motion": true, "new_seeds": true})
	f.do(&jobs.Cancel{IDs: []jobs.ID{failed.ID}, Reason: jobs.Because(jobs.WhyCancelled, "admin")})
	draft, _ := f.draftWithoutLeadIn()
	for _, route := range []string{"failures/" + failed.ID.Prompt + "/retry", "takes/" + draft + "/again"} {
		if reply := f.post(ann, "/workshop/"+route, `{"anyway":true}`).body; !strings.Contains(reply, "select Edit and retry") {
			t.Errorf("%s answers %s", route, reply)
		}
	}
	if _, got := f.queueStart(map[string]any{"job": failed.ID.Prompt}); got != want {
		t.Errorf("Edit and retry has %+v, want %+v", got, want)
	}
}

func TestContinuingADeletedTakeSaysWhatIsGone(t *testing.T) {
	f := newLTXFilmmaker(t)
	draft, start := f.draftWithoutLeadIn()
	f.send("takes/remove", map[string]any{"ids": []string{f.ltx.wanted}})
	if reply := f.post(ann, "/workshop/frames", fmt.Sprintf(`{"take":%q,"frame":-1}`, f.ltx.wanted)).want(t, 404).body; !strings.Contains(reply, "was deleted. Choose another frame") {
		t.Errorf("extracting its frame answers %s", reply)
	}
	if reply := f.post(ann, "/workshop/new", fmt.Sprintf(`{"take":%q,"in_full":true}`, draft)).want(t, 409).body; !strings.Contains(reply, "continued from were deleted") {
		t.Errorf("the full render answers %s", reply)
	}
	if _, got := f.queueStart(map[string]any{"take": draft, "new_seeds": true}); got != (stages.Start{Image: start.Image}) {
		t.Errorf("a variation has %+v, want only the frame", got)
	}
}

func TestViewerExtractsNoLeadIn(t *testing.T) {
	f := newLTXFilmmaker(t)
	draft, _ := f.draftWithoutLeadIn()
	at, before := f.look(ann, signin.Identity{}), f.log.commits()
	start := url.QueryEscape(fmt.Sprintf(`{"take":%q,"frame":-1}`, draft))
	for query, want := range map[string]string{"": `"used":true`, "&continue_motion=true&start=" + start: `"used":true`, "&in_full=1": `"finishes":true`} {
		if form := f.ask(ask{method: "GET", target: at + "/workshop/new?take=" + draft + query}).want(t, 200).body; !strings.Contains(form, want) {
			t.Errorf("with %q, a viewer's form lacks %s: %s", query, want, form)
		}
	}
	f.ask(ask{method: "POST", target: at + "/workshop/new", body: fmt.Sprintf(`{"take":%q,"in_full":true}`, draft)}).want(t, 403)
	if changes := f.log.commits() - before; changes != 0 {
		t.Errorf("viewing made %d changes", changes)
	}
}

// offloadingStore can't open one blob, as if it were in a bucket that is down.
type offloadingStore struct {
	blob.Store
	unreachable *atomic.Value
}

func (s offloadingStore) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	if s.unreachable.Load() == string(ref) {
		return nil, cluster.Errorf(cluster.Unavailable, "The backup bucket can't be reached.")
	}
	return s.Store.Open(ctx, ref)
}

// A job must never fall back to the single frame because of a passing problem.
func TestLeadInThatCannotBeSavedRefusesTheJob(t *testing.T) {
	var isFull atomic.Bool
	var unreachable atomic.Value
	f := newLTXFilmmakerWith(t, options{
		store: func(s blob.Store) blob.Store { return offloadingStore{s, &unreachable} },
		room: func(_ *world, u cluster.User, n int64) error {
			if isFull.Load() && n > 0 {
				return files.Used{Inputs: 1e6}.Over(u, n, 1e6)
			}
			return nil
		},
	})
	draft, want := f.draftWithoutLeadIn()
	refused := func(status int, reason string) {
		t.Helper()
		for _, kind := range []string{"new_seeds", "in_full"} {
			if reply := f.post(ann, "/workshop/new", fmt.Sprintf(`{"take":%q,%q:true}`, draft, kind)); reply.status != status || !strings.Contains(reply.body, reason) {
				t.Errorf("%s: got %d %s, want %d and %q", kind, reply.status, reply.body, status, reason)
			}
		}
		f.get(ann, "/workshop/new?take="+draft).want(t, 200)
	}
	isFull.Store(true)
	refused(429, "this shot continues. Not enough storage.")
	isFull.Store(false)
	unreachable.Store(f.files[f.ltx.wanted].sum)
	refused(503, "backup bucket")
	if open, rows := f.waiting(); len(open)+len(rows) > 0 {
		t.Errorf("%d jobs were queued", len(open)+len(rows))
	}
	unreachable.Store("")
	if _, got := f.queueStart(map[string]any{"take": draft, "new_seeds": true}); got != want {
		t.Errorf("once the bucket is back, a variation has %+v, want %+v", got, want)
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
