package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

func withPrompt(text string) string {
	return fmt.Sprintf(`"template":"two_passes.json","values":[%s,{"node":"2","widget":"prompt","value":%q}]`, stillValue, text)
}

func TestVariedSettingSharesOneNewSeed(t *testing.T) {
	w := openDesk(t, nil)
	draft := w.finish(w.create(200, withFixedSeed).Jobs[0])
	q := w.create(200, `"take":"`+draft.ID+`","new_seeds":true,"vary":{"node":"2","widget":"steps","values":["8","9"]}`)
	if a, b := w.inputs(q.Jobs[0])["2.seed"], w.inputs(q.Jobs[1])["2.seed"]; a != b || a == "77" {
		t.Errorf("the seeds are %s and %s, want one new seed", a, b)
	}
}

func TestBracesSurviveTypingAndVariations(t *testing.T) {
	w := openDesk(t, nil)
	for typed, want := range map[string]string{
		`{"scene":{"at":"sea"}}`:  `{"scene":{"at":"sea"}}`,
		`\{"scene":"x"\}`:         `{"scene":"x"}`,
		`{"kite":"{red|red}"}`:    `{"kite":"red"}`,
		`{"either":"this\|that"}`: `{"either":"this|that"}`,
		`} and {`:                 `} and {`,
	} {
		id := w.create(200, withPrompt(typed)).Jobs[0]
		first := w.inputs(id)["2.prompt"]
		variation := w.create(200, `"take":"`+w.finish(id).ID+`","new_seeds":true`).Jobs[0]
		if again := w.inputs(variation)["2.prompt"]; first != want || again != want {
			t.Errorf("%s runs as %s, and its variation as %s", typed, first, again)
		}
		w.finish(variation)
	}
}

func TestShotNamedAfterItsPrompt(t *testing.T) {
	w := openDesk(t, nil)
	isPrompt := func(take deskTake) bool {
		return strings.Contains(w.get(bob, "/workshop/takes/"+take.ID).want(t, 200).body, `"shot_title_is_prompt":true`)
	}
	first := w.finish(w.create(200, withPrompt("a red kite")).Jobs[0])
	named := w.finish(w.create(200, fromTemplate+`,"shot":{"title":"Bay"}`).Jobs[0])
	if !isPrompt(first) || isPrompt(named) {
		t.Errorf("the titles that quote a prompt: automatic %t, typed %t", isPrompt(first), isPrompt(named))
	}
	w.post(bob, "/workshop/shots/rename", `{"shot_id":`+quoted(first.ShotID)+`,"title":"Opening"}`).want(t, 200)
	if second := w.finish(w.create(200, withPrompt("a red kite")).Jobs[0]); second.ShotTitle != "A red kite 2" || isPrompt(first) {
		t.Errorf("after a rename, the next shot is %q, and the first quotes its prompt: %t", second.ShotTitle, isPrompt(first))
	}
}

func TestFormStatesTheStepThatAnIntegerIsRoundedTo(t *testing.T) {
	w := openDesk(t, nil)
	const prompt = `{"1":{"class_type":"Film","inputs":{"length":9}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"shot"}}}`
	w.post(bob, "/prompt", promptBody("p", prompt, `"extra_pnginfo":{"workflow":`+oneNode("Film", "9")+`}`)).want(t, 200)
	take := w.finish("p").ID
	for _, query := range []string{"", "&overnight=1"} {
		if form := w.get(bob, "/workshop/new?take="+take+query).want(t, 200).body; !strings.Contains(form, `"widget_step":8`) || !strings.Contains(form, `"min":"1"`) {
			t.Errorf("the form%s is %s", query, form)
		}
	}
	if got := w.inputs(w.create(200, `"take":"`+take+`","values":[{"node":"1","widget":"length","value":"120"}]`).Jobs[0])["1.length"]; got != "121" {
		t.Errorf("a length of 120 runs as %s", got)
	}
}

func TestVariationReseedsEveryBranchOfItsJob(t *testing.T) {
	w := openDesk(t, nil)
	const prompt = `{"1":{"class_type":"Local","inputs":{"prompt":"a bus","seed":1}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}},
"2":{"class_type":"Local","inputs":{"prompt":"a tram","seed":2}},"8":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"y"}}}`
	w.post(bob, "/prompt", `{"prompt_id":"p","prompt":`+prompt+`}`).want(t, 200)
	s := w.assign(bob, "p").begin()
	w.do(&files.PutOutputs{User: bob, Prompt: "p", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "9/images/0", Area: files.Output, Name: "p.png", Ref: w.put([]byte("p")), Size: 1},
	}})
	entry := comfy.HistoryEntry{Prompt: comfy.QueueItem{PromptID: "p", Prompt: []byte(prompt), Outputs: []string{"8", "9"}}}
	w.do(&jobs.Finish{Lease: s.lease, State: jobs.Done, History: w.put(comfy.Pack(entry.Encode())), Outputs: 1})
	var list struct{ Takes []deskTake }
	w.get(bob, "/workshop/takes").want(t, 200).json(t, &list)
	if in := w.inputs(w.create(200, `"take":"`+list.Takes[0].ID+`","new_seeds":true`).Jobs[0]); in["1.seed"] == "1" || in["2.seed"] == "2" {
		t.Errorf("the variation has %v", in)
	}
}

func TestRepeatNamesTheListedTakeNumber(t *testing.T) {
	w := openDesk(t, nil)
	q := w.create(200, fromTemplate+`,"shot":{"title":"Bay"}`)
	s, frames := w.assign(bob, q.Jobs[0]).begin(), &files.PutOutputs{User: bob, Prompt: q.Jobs[0], Worker: "gpu/0", Epoch: 1}
	var names []string
	for i := range 30 {
		name := fmt.Sprintf("plate_%05d_.exr", i+1)
		names = append(names, name)
		frames.Outputs = append(frames.Outputs, files.NewOutput{Item: fmt.Sprint("9/images/", i), Area: files.Output, Name: name, Ref: w.put([]byte(name)), Size: int64(len(name))})
	}
	w.do(frames)
	s.done(names[0])
	if take := w.finish(w.create(200, withFixedSeed+`,"shot":{"id":`+quoted(q.ShotID)+`}`).Jobs[0]); take.N != 2 {
		t.Fatalf("the take after a sequence has number %d", take.N)
	}
	w.refused(409, withFixedSeed, "Take 2 of Bay")
}

func TestRetryKeepsAVariationInItsBatch(t *testing.T) {
	w := openDesk(t, nil)
	draft := w.finish(w.create(200, fromTemplate).Jobs[0])
	q := w.create(200, `"take":"`+draft.ID+`","new_seeds":true`)
	end := events.ExecutionError(events.ExecutionErrorData{PromptID: q.Jobs[0], ExceptionType: "ValueError"})
	w.assign(bob, q.Jobs[0]).begin().end(jobs.Failed, "{}", end, &jobs.Failure{Type: "ValueError", Message: "bad seed"})
	var retried struct {
		ID string `json:"prompt_id"`
	}
	w.post(bob, "/workshop/failures/"+q.Jobs[0]+"/retry", "").want(t, 200).json(t, &retried)
	if take := w.finish(retried.ID); take.Batch != q.Batch || take.VariedFrom != draft.ID {
		t.Errorf("the retried variation is %+v", take)
	}
}
