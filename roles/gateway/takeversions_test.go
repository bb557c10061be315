package gateway_test

import (
	"encoding/json"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/dailies"
)

func TestCutDeliversTheRendersOfTheNight(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	for range 3 {
		f.newShot(nil)
	}
	f.saveCut(ann, f.readCut(ann)).want(t, 200)
	f.renderCutInFull(true)
	f.runAll()
	if page := f.cutPage(); page.ids()[0] != f.chosen[0].versions[1] || len(page.Updates) > 0 {
		t.Errorf("the cut has %v and offers %v, want %v", page.ids(), page.Updates, wantedIDs(f.chosen))
	}
	f.check()
}

// withVersion returns a filmmaker whose saved cut has one take with a full version.
func withVersion(t *testing.T, o options) (f *filmmaker, draft, full string) {
	f = newFilmmaker(t, filmmakerVideo(t), o)
	take := f.newShot(nil)
	f.saveCut(ann, f.readCut(ann)).want(t, 200)
	f.renderInFull(take, false)
	f.runAll()
	return f, take.versions[0], take.versions[1]
}

func TestFileListsTellADraftFromItsFullRender(t *testing.T) {
	f, draft, full := withVersion(t, options{})
	home, page := f.unzipped(ann, "/workshop/takes/home.zip"), f.get(ann, "/workshop/files").body
	versions := map[string]string{}
	for _, row := range takesCSV(t, home) {
		if home[row["File"]] != "" {
			versions[path.Base(row["File"])] = row["Version"]
		}
	}
	if want := map[string]string{"001 " + f.files[draft].name: "draft", "001 " + f.files[full].name: "full render"}; !maps.Equal(versions, want) {
		t.Errorf("the export has %v, want %v", versions, want)
	}
	for id, stage := range map[string]string{draft: "draft", full: "full render"} {
		if !regexp.MustCompile(regexp.QuoteMeta(f.files[id].name) + ` <span[^>]*>Take 1 · [^<]+ · ` + stage + `<`).MatchString(page) {
			t.Errorf("My files doesn't name the %s:\n%s", stage, page)
		}
		if sheet := home["Contact sheet.html"]; !regexp.MustCompile(`Take 1 · ` + stage + `[^<]*<br>001 ` + regexp.QuoteMeta(f.files[id].name)).MatchString(sheet) {
			t.Errorf("the contact sheet doesn't name the file of the %s:\n%s", stage, sheet)
		}
	}
}

func TestCutUsesAnotherVersionIfOneIsDeleted(t *testing.T) {
	f, draft, full := withVersion(t, options{})
	f.saveCut(ann, f.readCut(ann)).want(t, 200)
	if stored := f.get(ann, "/workshop/cut?ids=1").body; !strings.Contains(stored, draft) {
		t.Errorf("the cut stores %s, want the draft", stored)
	}
	for deleted, want := range map[string]string{draft: full, full: draft} {
		f.send("takes/remove", map[string]any{"ids": []string{deleted}})
		if clip := f.cutPage().Clips[0]; clip["id"] != want || clip["gap"] == true {
			t.Errorf("without %s, the cut has %v", deleted, clip)
		}
		f.send("takes/restore", map[string]any{"ids": []string{deleted}})
		f.check()
	}
}

func TestVersionsMoveTogetherAndUseUpNoNumber(t *testing.T) {
	f, draft, full := withVersion(t, options{})
	other := f.newShot(nil)
	var moved json.RawMessage
	f.send("takes/move", map[string]any{"ids": []string{full}, "shot_id": other.shot}).json(t, &moved)
	if a, b := f.details(draft), f.details(full); a.Shot != other.shot || b.Shot != other.shot || a.N != 2 || b.N != 2 {
		t.Errorf("the versions were moved as %+v and %+v", a, b)
	}
	var reply struct{ Undo any }
	if err := json.Unmarshal(moved, &reply); err != nil {
		t.Fatal(err)
	}
	f.send("takes/move", map[string]any{"undo": reply.Undo})
	f.changeMind(0, false)
	f.check()
}

func TestShareStaysWithItsVersionAndTheNoteWithTheTake(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	take := f.newShot(nil)
	f.send("takes/note", map[string]any{"id": take.wanted, "note": "Keep the sun"})
	f.share(ann, take.wanted, `{"class":true}`)
	f.renderInFull(take, false)
	f.runAll()
	if mine := f.get(ann, "/workshop/shared?mine=1").body; !strings.Contains(mine, take.versions[0]) || strings.Contains(mine, take.versions[1]) {
		t.Errorf("the shares are %s", mine)
	}
	starred := f.unzipped(ann, "/workshop/takes/home.zip?mark=star&notes=1")
	for name, text := range map[string]string{"Takes.csv": starred["Takes.csv"], "starred": starred["Starred films.otio"], "cut": f.unzipped(ann, editingZIP+"?notes=1")["content.otio"]} {
		if !strings.Contains(text, "Keep the sun") || strings.Contains(text, "sun / Keep") || strings.Contains(text, f.files[take.versions[0]].name) {
			t.Errorf("%s should have the note once, and no draft:\n%s", name, text)
		}
	}
	if sheet := f.unzipped(ann, "/workshop/takes/home.zip")["Contact sheet.html"]; !strings.Contains(sheet, "★</b> Take 1 · full render") || !strings.Contains(sheet, "<figcaption>Take 1 · draft, not in use") {
		t.Errorf("the contact sheet is %s", sheet)
	}
}

func TestVersionLastsAsLongAsItsDraft(t *testing.T) {
	var ahead atomic.Int64
	f := newFilmmaker(t, filmmakerVideo(t), options{keepOutputs: time.Hour, now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	starred := f.newShot(nil)
	unstarred := f.makeTake(map[string]any{"take": starred.wanted, "new_seeds": true})
	f.renderInFull(starred, false)
	f.renderInFull(unstarred, false)
	f.runAll()
	ahead.Add(int64(2 * time.Hour))
	for range 2 { // A version goes in the round after its draft.
		f.gw.ExpireOutputs(t.Context())
	}
	var kept []string
	for _, file := range slices.Backward(f.list()) {
		kept = append(kept, file.ID)
	}
	if !slices.Equal(kept, starred.versions) {
		t.Errorf("%v are kept, want %v", kept, starred.versions)
	}
}

func TestAnotherVersionHasItsOwnSecondSeed(t *testing.T) {
	f, draft, full := withVersion(t, options{})
	again := `{"take":"` + draft + `","in_full":true,"as_version":true,"new_seeds":true}`
	f.post(ann, "/workshop/new", strings.Replace(again, `"new_seeds":true`, `"new_seeds":false`, 1)).want(t, 409)
	f.post(ann, "/workshop/new", again).want(t, 200)
	f.post(ann, "/workshop/new", again).want(t, 409)
	f.runAll()
	second := f.details(f.chosen[0].wanted)
	if first := f.details(full).Seeds; len(second.Seeds) != 2 || second.Seeds[0] != first[0] {
		t.Fatalf("the seeds are %v and %v", first, second.Seeds)
	}
	if opened := f.get(ann, "/workshop/takes/"+second.ID+"/workflow").body; !strings.Contains(opened, second.Seeds[1]) || strings.Contains(opened, "LoadLatent") {
		t.Errorf("the version with the seeds %v opens as %s", second.Seeds, opened)
	}
}

func TestPlainInFullStaysASeparateTake(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	draft := f.newShot(nil).wanted
	render := f.makeTake(map[string]any{"take": draft, "in_full": true}).wanted
	page := f.cutPage()
	if file := f.details(render); file.N != 2 || file.VersionOf != "" || page.ids()[0] != draft || len(page.Updates) != 1 || page.Updates[0].To != render {
		t.Errorf("the render is %+v, and the cut has %v and offers %v", file, page.ids(), page.Updates)
	}
}

func TestBrokenJoinsAreMarked(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	first := f.newShot(nil)
	second := f.newShot(first)
	f.newShot(nil)
	want := func(reasons ...string) []brokenJoin {
		t.Helper()
		joins := f.cutPage().Joins
		if !slices.EqualFunc(joins, reasons, func(j brokenJoin, reason string) bool { return j.Reason == reason }) {
			t.Fatalf("the broken joins are %+v, want %v", joins, reasons)
		}
		return joins
	}
	edit := func(change func(body map[string]any, clips []map[string]any)) { f.editCut(change).want(t, 200) }
	want()
	edit(func(_ map[string]any, clips []map[string]any) { clips[0]["out"] = 5 })
	key := want("frame")[0].Key
	edit(func(body map[string]any, _ []map[string]any) { body["declined"] = []string{key} })
	edit(func(body map[string]any, clips []map[string]any) { body["declined"], clips[2]["out"] = nil, 5 })
	want()
	edit(func(body map[string]any, _ []map[string]any) { body["declined"], body["offered"] = nil, []string{key} }) // Undo
	want("frame")
	edit(func(_ map[string]any, clips []map[string]any) { clips[1]["in"] = 3 })
	want()
	edit(func(body map[string]any, clips []map[string]any) {
		clips[1]["in"], body["clips"] = 1, []any{clips[0], clips[2], clips[1]} // a cutaway
	})
	want()
	edit(func(body map[string]any, clips []map[string]any) {
		clips[0]["out"], body["clips"] = filmmakerFrames, []any{clips[0], clips[2], clips[1]}
	})
	f.renderInFull(first, false)
	f.runAll()
	want("version")
	f.rejoin()
	f.runAll()
	want()
	f.use(first, 0)
	want("version")
	f.rejoin()
	f.runAll()
	if want(); len(second.versions) != 3 {
		t.Errorf("the second shot has the versions %v", second.versions)
	}
	f.changeMind(0, true)
	f.updateCut()
	f.send("takes/remove", map[string]any{"ids": first.versions})
	want("take")
}

func TestFormSaysWhyThereIsNoDraft(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	flow, err := os.ReadFile("templates/workflows/sketch_text_to_video.json")
	if err != nil {
		t.Fatal(err)
	}
	f.post(ann, "/userdata/workflows%2FInverted.json", strings.Replace(string(flow), `"type": "SketchDecode"`, `"type": "ImageInvert"`, 1)).want(t, 200)
	for file, want := range map[string]string{"workflows/Inverted.json": "its result is processed further", "sketch_text_to_video.json": "", "sketch_text_to_image.json": ""} {
		var form struct {
			Reason string `json:"no_draft"`
		}
		if f.get(ann, "/workshop/new?template="+file).want(t, 200).json(t, &form); !strings.Contains(form.Reason, want) || want == "" && form.Reason != "" {
			t.Errorf("%s: got %q, want %q", file, form.Reason, want)
		}
	}
}

func TestDraftLastsAsLongAsItsVersion(t *testing.T) {
	var now atomic.Int64
	f := newFilmmaker(t, filmmakerVideo(t), options{keepOutputs: time.Minute, now: func() time.Time { return time.Now().Add(time.Duration(now.Load())) }})
	take := f.makeTake(map[string]any{"template": "sketch_text_to_video.json", "draft": true})
	f.log.ahead.Add(int64(10 * time.Minute))
	f.renderInFull(take, false)
	f.runAll()
	var page struct{ Takes []struct{ At int64 } }
	f.get(ann, "/workshop/takes").json(t, &page)
	expireAfter := func(age time.Duration, want int) {
		t.Helper()
		now.Store(int64(time.Until(time.UnixMilli(page.Takes[0].At).Add(age))))
		f.gw.ExpireOutputs(t.Context())
		f.gw.ExpireOutputs(t.Context())
		if kept := f.list(); len(kept) != want {
			t.Fatalf("when the full render is %v old, %+v are kept, want %d files", age, kept, want)
		}
	}
	expireAfter(time.Second, 2)
	f.send("takes/mark", map[string]any{"ids": take.versions[1:], "mark": "star"})
	expireAfter(time.Hour, 2)
	f.send("takes/mark", map[string]any{"ids": take.versions[1:], "mark": ""})
	expireAfter(time.Hour, 0)
}

// Earlier releases, and servers below data format 18, make every full render a separate take.
func TestJoinIsNotMendedWithTheDraftOfASeparateRender(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	first := f.newShot(nil)
	second := f.newShot(first)
	for _, take := range []*madeTake{first, second} {
		render := f.makeTake(map[string]any{"take": take.versions[0], "in_full": true, "alone": true}).wanted
		f.send("takes/mark", map[string]any{"ids": []string{render}, "mark": "star"})
		f.send("film/shot", map[string]any{"id": take.shot, "chosen": render})
	}
	joins := f.cutPage().Joins
	if len(joins) != 1 || joins[0].Clip != second.wanted || joins[0].Swap != "" {
		t.Fatalf("the broken joins are %+v, want one that doesn't offer the draft %s", joins, second.versions[0])
	}
	f.rejoin()
	f.runAll()
	if joins, made := f.cutPage().Joins, f.list()[0].ID; len(joins) != 1 || joins[0].Swap != made {
		t.Errorf("after Rejoin, the broken joins are %+v, want one that offers %s", joins, made)
	}
}

func TestClearingTheQueueRemovesWaitingFollowers(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	first := f.newShot(nil)
	second := f.newShot(first)
	third := f.newShot(second)
	f.renderInFull(first, false)
	f.renderInFull(second, false)
	f.renderInFull(third, true)
	f.post(bob, "/queue", `{"clear":true}`).want(t, 200)
	if open, rows := f.waiting(); len(open) != 1 || len(rows) != 2 {
		t.Fatalf("after a classmate cleared their queue, there are %d jobs and %d followers", len(open), len(rows))
	}
	f.post(ann, "/queue", `{"clear":true}`).want(t, 200)
	if open, rows := f.waiting(); len(open) > 0 || len(rows) != 1 || rows[0].Join.Now {
		t.Errorf("%d jobs and %d followers are left, want only tonight's follower", len(open), len(rows))
	}
}

func TestFollowerRendersOvernightIfItOrThePreviousShotDoes(t *testing.T) {
	video := filmmakerVideo(t)
	for name, c := range map[string]struct{ firstTonight, secondTonight, wantTonight bool }{
		"both now":              {false, false, false},
		"previous shot tonight": {true, false, true},
		"follower tonight":      {false, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFilmmaker(t, video, options{})
			first := f.newShot(nil)
			second := f.newShot(first)
			f.renderInFull(first, c.firstTonight)
			f.renderInFull(second, c.secondTonight)
			f.runNext(true)
			var queued, tonight bool
			f.until("the follower is released", func() bool {
				open, rows := f.waiting()
				queued, tonight = len(open) > 0, len(rows) > 0 && rows[0].State == dailies.Waiting
				return queued || tonight
			})
			if tonight != c.wantTonight || queued == c.wantTonight {
				t.Errorf("the follower is in the ordinary queue: %t, and waits for the night: %t", queued, tonight)
			}
		})
	}
}

func TestExportForEditingMentionsDrafts(t *testing.T) {
	f, _, _ := withVersion(t, options{})
	if check := f.get(ann, editingZIP+"?check=1").want(t, 200).body; strings.Contains(check, "draft") {
		t.Errorf("a cut of one full render has %s", check)
	}
	f.use(f.chosen[0], 0)
	if check := f.get(ann, editingZIP+"?check=1").want(t, 200).body; !strings.Contains(check, `"has_drafts":true`) {
		t.Errorf("a cut of one draft has %s", check)
	}
}
