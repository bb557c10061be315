//go:build e2e

package gateway_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// unevenClip keeps some of 90 frames at 30 fps, at their times.
func unevenClip(keep string) mediatest.Clip {
	return mediatest.Clip{Rate: "30", Frames: 90, BT709: true, Ext: ".mov", Filter: "select='" + keep + "'", Args: strings.Fields("-fps_mode passthrough -bf 0 -video_track_timescale 600")}
}

func TestUnevenFootageKeepsEveryPicture(t *testing.T) {
	w := openClass(t)
	w.post(ann, "/workshop/film", `{"title":"Uneven","fps":30}`).want(t, 200)
	trimmed := filepath.Join(t.TempDir(), "trimmed.mov")
	mediatest.FFmpeg(t, nil, "-ss", "0.4", "-i", unevenClip("gte(n,12)+not(mod(n,2))").File(t), "-c", "copy", trimmed)
	livePhoto, drifting := unevenClip("gte(n,60)+not(mod(n,2))"), unevenClip("1")
	livePhoto.Args = append(livePhoto.Args, "-c:v", "prores")
	// Its last picture is doubled, because ffmpeg 7 writes the final frame without a duration.
	drifting.Filter, drifting.Args = "tpad=stop=1:stop_mode=clone,settb=1/600,setpts='N*20+max(0,N-45)'", append(drifting.Args, "-enc_time_base", "1/600")
	var want []int
	for n, path := range []string{unevenClip("eq(n,0)+between(n,30,59)+eq(n,89)").File(t), trimmed, livePhoto.File(t), drifting.File(t)} {
		name := fmt.Sprint(n, ".mov")
		w.putUpload(name, fileContents(t, path))
		w.post(ann, "/workshop/cut/add", idList(w.cutSource(name))).want(t, 200)
		want = append(want, mediatest.Numbers(t, path)...)
	}
	rendered := mediatest.Numbers(t, w.renderCut("Uneven"))
	if got := slices.Compact(slices.Clone(rendered)); !slices.Equal(got, slices.Compact(want)) {
		t.Errorf("the render has the pictures\n%v, want\n%v", got, want)
	}
	const onGrid = 90 + 78 + 90
	exported := e2e.ReadTimeline(t, unpackFiles(t, w.unzipped(ann, editingZIP))+"/content.otio").Frames
	if len(exported) != len(rendered) {
		t.Errorf("the export has %d frames, and the render %d", len(exported), len(rendered))
	}
	if info := w.get(ann, "/view?type=input&filename=1.mov&info=1").want(t, 200).body; !strings.Contains(info, `"frames":78`) || strings.Contains(info, "variable") {
		t.Errorf("the trimmed clip is %s", info)
	}
	const proxy = "/view?type=input&filename=2.mov&proxy=1"
	w.until("the proxy is ready", func() bool { return strings.Contains(w.get(ann, proxy).body, "ftyp") })
	if err := os.WriteFile(trimmed, []byte(w.get(ann, proxy).body), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := mediatest.Numbers(t, trimmed); !slices.Equal(got, rendered[90+78:onGrid]) {
		t.Errorf("the proxy has the frames %v", got)
	}

	// Earlier releases saved trims at the average rate. These are 0.75 to 1.5 s, and 1 to 2 s.
	w.editCut(func(body map[string]any, clips []map[string]any) {
		body["clips"] = json.RawMessage(fmt.Sprintf(`[{"id":%q,"variable":true,"frames":32,"rate":{"num":32,"den":3},"in":8,"out":16},
			{"id":%q,"variable":true,"frames":73,"rate":{"num":28,"den":1},"in":28,"out":56}]`, clips[0]["id"], clips[1]["id"]))
	}).want(t, 200)
	w.wantCutTiming(ann, "23-46 at 0+23, 30-60 at 23+30")
	if edl := w.unzipped(ann, editingZIP)["Cut.edl"]; !strings.Contains(edl, "00:00:00:23 00:00:01:16") || !strings.Contains(edl, "00:00:01:00 00:00:02:00") {
		t.Errorf("the EDL has other trims:\n%s", edl)
	}
	if got := mediatest.Numbers(t, w.renderCut("Uneven")); !slices.Equal(got, slices.Concat(rendered[23:46], rendered[120:150])) {
		t.Errorf("the trims have the frames %v", got)
	}
	w.post(ann, "/workshop/film", `{"fps":24}`).want(t, 200)
	w.wantCutTiming(ann, "18-36 at 0+18, 30-60 at 18+24")
}

func TestTrimWithinAHeldLastPictureRenders(t *testing.T) {
	w, clip := openClass(t), unevenClip("lt(n,30)+eq(n,89)")
	clip.Ext = ".mkv" // Its last picture counts as long as the one before.
	w.putUpload("screen.mkv", string(clip.Bytes(t)))
	w.saveTrims("Held", trim{w.cutSource("screen.mkv"), 60, 62}, trim{w.cutSource("screen.mkv"), 110, 112})
	if got := mediatest.Numbers(t, w.renderCut("Held")); !slices.Equal(got, []int{29, 29, 89, 89}) {
		t.Errorf("the frames are %v", got)
	}
}

func TestPicturesThatNearlyFitFillTheFrame(t *testing.T) {
	w := openClass(t)
	var trims []trim
	for n, clip := range []mediatest.Clip{{Width: 416, Height: 224}, {Width: 640, Height: 352, BT709: true}, {Width: 312, Height: 180}, {Width: 320, Height: 240}} {
		clip.Frames = 2
		w.putUpload(fmt.Sprint(n, ".mp4"), string(clip.Bytes(t)))
		trims = append(trims, trim{w.cutSource(fmt.Sprint(n, ".mp4")), 0, 1})
	}
	w.saveTrims("Fill", append(trims, trims[0])...)
	w.editCut(func(_ map[string]any, clips []map[string]any) { clips[4]["fill"] = false }).want(t, 200)
	w.saveCut(ann, w.readCut(ann)).want(t, 200)
	var filled []bool
	for _, corner := range mediatest.FFmpeg(t, nil, "-i", w.renderCut("Fill"), "-vf", "format=gray,crop=1:1:0:0", "-f", "rawvideo", "-") {
		filled = append(filled, corner > 30)
	}
	if !slices.Equal(filled, []bool{true, true, true, false, false}) {
		t.Errorf("the clips that fill the frame are %v", filled)
	}
	if zip := w.unzipped(ann, editingZIP); strings.Count(zip["Cut.edl"], "fill the frame") != 3 || strings.Count(zip["content.otio"], `"fill"`) != 3 {
		t.Errorf("the timelines should mark three clips:\n%s", zip["Cut.edl"])
	}
}

func TestContinuedShotSkipsItsFirstFrameAndSavedCutsGetAnOffer(t *testing.T) {
	w := openClass(t)
	first := w.starredVideo("p1", "street")
	var whole struct{ Frames int64 }
	w.get(ann, "/workshop/cut/clips/"+first).want(t, 200).json(t, &whole)
	w.putFrame("last.png", blankPNG(t, 1), lineage.Record{Take: first, Frame: whole.Frames - 1})
	w.post(ann, "/prompt", `{"prompt_id":"p2","prompt":{"1":{"class_type":"LoadImage","inputs":{"image":"last.png"}},
		"2":{"class_type":"Newer","inputs":{"image":["1",0],"frame_idx":0}},"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"a"}}}}`).want(t, 200)
	w.post(ann, "/workshop/takes/mark", idList(w.finishWithVideo("p2", "", "16.mp4"))).want(t, 200)
	w.putUpload("draft.mp4", string(mediatest.Clip{Width: 416, Height: 224, Frames: 2}.Bytes(t)))
	w.post(ann, "/workshop/cut/add", idList(w.cutSource("draft.mp4"))).want(t, 200)
	saved := w.readCut(ann)
	if saved.Clips[0]["in"] != 0.0 || saved.Clips[1]["in"] != 1.0 {
		t.Fatalf("the cut is %s", saved.timing())
	}
	w.wantUpdates("")

	saved.Clips[1]["in"] = 0
	delete(saved.Clips[2], "fill")
	w.forgetFilms()
	w.putCutDocument(".workshop/cut.json", map[string]any{"clips": saved.Clips, "format": map[string]any{"follows_film": true}})
	w.saveCut(ann, w.readCut(ann)).want(t, 200)
	keys := w.wantUpdates("repeat p2>p2, fill >")
	w.editCut(func(body map[string]any, _ []map[string]any) { body["declined"] = keys }).want(t, 200)
	w.wantUpdates("")
	if clips := w.readCut(ann).Clips; clips[1]["in"] != 0.0 || clips[2]["fill"] != nil {
		t.Errorf("the saved cut changed to %v", clips)
	}
}
