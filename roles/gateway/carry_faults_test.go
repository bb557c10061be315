package gateway_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

func TestExportForEditingRemovesMetadata(t *testing.T) {
	w := openClass(t)
	const secret = "canary-key-and-location"
	box := "\x00\x00\x00\x1fudta" + secret
	sample := func(name string) string { return fileContents(t, "../internal/mediafile/testdata/"+name) }
	originals := map[string]string{
		"timecode.mp4": sample("timecode.mp4") + box, "rotated.mp4": sample("rotated.mp4") + box, "audio.mp4": sample("long-audio.mp4") + box,
		"drop.mov": sample("drop-frame.mov") + box, "still.png": blankPNG(t, 1) + secret,
		"tagged.mkv": strings.ReplaceAll(sample("drop-frame.mkv"), "DURATION", secret[:8]),
		"broken.png": strings.TrimSuffix(blankPNG(t, 2), "IEND\xaeB`\x82"),
	}
	var trims []trim
	for name, content := range originals {
		w.putUpload(name, content)
		trims = append(trims, trim{w.cutSource(name), 0, 1})
	}
	w.saveTrims("Film", trims...)
	if got := strings.TrimSpace(w.get(ann, editingZIP+"?check=1").want(t, 200).body); got != `{"uncleaned":["broken.png"]}` {
		t.Errorf("the check gives %s", got)
	}
	zip := w.unzipped(ann, editingZIP)
	for name, original := range originals {
		stem, ext, _ := strings.Cut(name, ".")
		exported := zip[fmt.Sprintf("media/%s_%.3x.%s", stem, sha256.Sum256([]byte(original)), ext)]
		if name == "broken.png" {
			if exported != original {
				t.Error("a file that can't be cleaned was changed")
			}
			continue
		}
		if !strings.Contains(original, secret[:8]) || strings.Contains(exported, secret[:8]) {
			t.Errorf("%s had no metadata, or still has it", name)
		}
		want, _ := mediafile.Describe(t.Context(), strings.NewReader(original), int64(len(original)))
		got, err := mediafile.Describe(t.Context(), strings.NewReader(exported), int64(len(exported)))
		if err != nil || got.Timecode != want.Timecode || got.Rotation != want.Rotation || got.Audio != want.Audio || got.Frames != want.Frames ||
			!want.UntaggedBT601 && got.Colour != want.Colour {
			t.Errorf("%s is %+v, %v; want %+v", name, got, err, want)
		}
	}
}

func TestUnreadableShotStaysInTheCutAndStopsItsExport(t *testing.T) {
	w := openClass(t)
	good := w.videoTake("good", "street", "", "16.mp4")
	raw := w.sampleVideo("24-stereo.mp4")
	w.post(ann, "/prompt", `{"prompt_id":"away","prompt":`+graph("away")+`}`).want(t, 200)
	away := w.finishBatch("away", cluster.Ref(fmt.Sprintf("%x", sha256.Sum256(raw))), len(raw), 1)[0] // its blob isn't stored yet
	w.post(ann, "/workshop/takes/mark", idList(away)).want(t, 200)
	w.wantCutTiming(ann, "0-72 at 0+72")
	w.post(ann, "/workshop/cut/add", idList(good)).want(t, 200)
	c := w.readCut(ann)
	c.Title = "Renamed"
	w.saveCut(ann, c).want(t, 200)
	for _, refused := range []answer{w.get(ann, editingZIP+"?check=1"), w.get(ann, editingZIP)} {
		if got := refused.want(t, 503).body; !strings.Contains(got, fmt.Sprint(c.Clips[0]["name"])) || !strings.Contains(got, "be read") {
			t.Errorf("the refusal is %s", got)
		}
	}
	w.get(ann, "/workshop/takes/home.zip?check=1").want(t, 200)
	if len(w.carried(ann, "?but="+away)) == 0 {
		t.Error("the other takes can't be downloaded")
	}

	w.put(raw)
	if c := w.readCut(ann); !slices.Equal(c.ids(), []string{away, good}) || !strings.HasPrefix(c.timing(), "0-121 at 0+121,") {
		t.Errorf("once the file is back, the cut has %v: %s", c.ids(), c.timing())
	}
	w.get(ann, editingZIP).want(t, 200)
}

func TestCutRefusesStillsThatCannotBeRendered(t *testing.T) {
	w := openClass(t)
	for _, brand := range []string{"avif", "heic"} {
		w.putUpload(brand+".avif", "\x00\x00\x00\x10ftyp"+brand+strings.Repeat("\x00", 64))
		if got := w.post(ann, "/workshop/cut/add", idList(w.cutSource(brand+".avif"))).want(t, 400).body; !strings.Contains(got, "PNG or JPEG") {
			t.Errorf("%s is refused with %s", brand, got)
		}
	}
}

func TestSourcesTraceAFrameThatIsAShot(t *testing.T) {
	w := openClass(t)
	w.putUpload("actor.png", blankPNG(t, 1))
	w.makeStill("Quay", loadNode("1", "actor.png"), blankPNG(t, 2))
	w.putFrame("last.png", blankPNG(t, 3), lineage.Record{Take: w.cutSource("Quay.png"), Frame: 47})
	w.saveTrims("Film", trim{w.cutSource("last.png"), 0, 24})
	page := w.unzipped(ann, editingZIP)["Sources.html"]
	if !strings.Contains(page, ">frame 48 of Quay, take 1</a>") || !strings.Contains(page, "the upload actor.png") || strings.Contains(page, "An upload.") {
		t.Errorf("the page is\n%s", page)
	}
}

// finishBatch has one of ann's waiting jobs save a video count times, and returns the takes' IDs.
func (w *world) finishBatch(job string, ref cluster.Ref, size, count int) (ids []string) {
	w.t.Helper()
	s, outputs := w.assign(ann, job).begin(), make([]files.NewOutput, count)
	for i := range outputs {
		outputs[i] = files.NewOutput{Item: fmt.Sprint("9/images/", i), Area: files.Output, Name: fmt.Sprintf("%s%c.mp4", job, 'a'+i), Ref: ref, Size: int64(size)}
	}
	w.do(&files.PutOutputs{User: ann, Prompt: job, Worker: "gpu/0", Epoch: 1, Outputs: outputs})
	s.done(outputs[0].Name)
	for _, output := range outputs {
		ids = append(ids, w.cutSource(output.Name))
	}
	at := time.Now().UnixMilli()
	w.until("the next take would be newer", func() bool { return time.Now().UnixMilli() > at })
	return ids
}

// beginFinal starts an overnight render of a draft, and returns its job.
func (w *world) beginFinal(draft string) string {
	w.t.Helper()
	w.post(ann, "/workshop/takes/"+draft+"/daily", `{"changes":[{"node":"1","input":"width","value":128}]}`).want(w.t, 200)
	var list struct{ Dailies []struct{ ID string } }
	w.get(ann, "/workshop/dailies").json(w.t, &list)
	w.do(&dailies.Begin{ID: jobs.ID{User: ann, Prompt: list.Dailies[0].ID}, Try: 1})
	return list.Dailies[0].ID + "-1"
}

// draftsByFinal returns the pairs that the Cut page is offered.
func (w *world) draftsByFinal() map[string]string {
	pairs := map[string]string{}
	for _, s := range w.readCut(ann).Sources {
		if s.FinalOf != "" {
			pairs[s.ID] = s.FinalOf
		}
	}
	return pairs
}

func TestFinalKeepsItsDraftsMarkers(t *testing.T) {
	w := openClass(t)
	draft := w.videoTake("draft", "alley", "", "16.mp4")
	w.post(ann, "/workshop/takes/mark", idList(draft)).want(t, 200)
	w.post(ann, "/workshop/takes/note", `{"id":"`+draft+`","note":"my note"}`).want(t, 200)
	w.comment(bob, w.share(ann, draft, `{"class":true}`).ID, `{"text":"open comment","at_ms":1000}`)
	w.finishWithVideo(w.beginFinal(draft), "", "24-stereo.mp4")
	for _, query := range []string{"", "?notes=1"} {
		for _, edl := range []string{w.unzipped(ann, editingZIP+query)["Cut.edl"], w.carried(ann, query)["Starred films.edl"]} {
			if !strings.Contains(edl, "AA/V") || !strings.Contains(edl, "01:00:01:00") || !strings.Contains(edl, "open comment") || strings.Contains(edl, "my note") != (query != "") {
				t.Errorf("with %q the EDL is\n%s", query, edl)
			}
		}
	}
}

func TestFinalFromAnEarlierReleaseIsPaired(t *testing.T) {
	w := openClass(t)
	draft := w.videoTake("draft", "alley", "", "16.mp4")
	id := jobs.ID{User: ann, Prompt: "night"}
	w.post(ann, "/prompt", `{"prompt_id":"other","prompt":`+graph("other")+`}`).want(t, 200)
	body := w.job(ann, "other").Body
	w.finishWithVideo("other", "", "16.mp4")
	w.do(&dailies.Ask{Wish: dailies.Wish{Draft: "draft.mp4", Job: jobs.Submit{ID: id, Body: body}}})
	w.do(&dailies.Begin{ID: id, Try: 1})
	final := w.finishWithVideo("night-1", "", "24-stereo.mp4")
	if got := w.draftsByFinal(); len(got) != 1 || got[final] != draft {
		t.Errorf("the pairs are %v", got)
	}
}

func TestDeletedDraftIsPairedOnlyWithASingleFinal(t *testing.T) {
	for count, wantPairs := range map[int]int{1: 1, 2: 0} {
		w := openClass(t)
		raw := w.sampleVideo("16.mp4")
		w.post(ann, "/prompt", `{"prompt_id":"batch","prompt":`+graph("batch")+`}`).want(t, 200)
		drafts := w.finishBatch("batch", w.put(raw), len(raw), count)
		finals := w.finishBatch(w.beginFinal(drafts[0]), w.put(raw), len(raw), count)
		if got := w.draftsByFinal(); len(got) != count || got[finals[count-1]] != drafts[count-1] {
			t.Errorf("the pairs are %v", got)
		}
		w.post(ann, "/workshop/takes/remove", idList(drafts[0])).want(t, 200)
		if got := w.draftsByFinal(); len(got) != wantPairs {
			t.Errorf("with %d outputs and a deleted draft, the pairs are %v", count, got)
		}
	}
}
