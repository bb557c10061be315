package gateway_test

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/mediatest"
	sketchnodes "github.com/ahelme/comfyume/roles/sketch/nodes"
)

const filmmakerFrames = 9

// filmmakerSeeds returns the seeds in COMFYUME_TEST_SEEDS, such as 1-200, or else the usual ones.
func filmmakerSeeds(t *testing.T, usual string) (seeds []uint64) {
	var first, last uint64
	if _, err := fmt.Sscanf(cmp.Or(os.Getenv("COMFYUME_TEST_SEEDS"), usual), "%d-%d", &first, &last); err != nil {
		t.Fatalf("COMFYUME_TEST_SEEDS must be a range, such as 1-200: %v", err)
	}
	for seed := first; seed <= last; seed++ {
		seeds = append(seeds, seed)
	}
	return seeds
}

func TestFilmmakerGetsTheVersionsThatTheyChose(t *testing.T) {
	video := filmmakerVideo(t)
	for _, seed := range filmmakerSeeds(t, "1-8") {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			newFilmmaker(t, video, options{}).play(rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

func filmmakerVideo(t *testing.T) []byte {
	return mediatest.Clip{Frames: filmmakerFrames, Width: 64, Height: 36}.Bytes(t)
}

// madeTake is what a filmmaker knows about one take.
type madeTake struct {
	shot     string
	versions []string // the IDs of its files, with the draft first
	wanted   string   // the one that they expect to see
	rejected bool
}

// madeFile is a video that the scripted GPU saved.
type madeFile struct {
	name, sum string
	take      *madeTake
}

// filmmaker sends the requests of Film and Cut as ann, and runs her jobs on a scripted GPU.
type filmmaker struct {
	*world
	video    []byte
	takes    []*madeTake
	files    map[string]madeFile // by ID
	chosen   []*madeTake         // in the film's order
	trims    map[string]float64  // out points by shot
	rendered []string            // the clips of the last render
	ltx      *madeTake           // if set, every shot uses its workflow instead of sketch's
}

func newFilmmaker(t *testing.T, video []byte, o options) *filmmaker {
	info, err := sketchnodes.NewLibrary().Offering(nil)
	if err != nil {
		t.Fatal(err)
	}
	o.caps, o.visited, o.templates = abilities(), true, "templates/workflows"
	o.caps.ObjectInfo, o.caps.Workspaces = withLTX(t, info.Marshal()), true
	f := &filmmaker{world: open(t, o), video: video, files: map[string]madeFile{}, trims: map[string]float64{}}
	f.do(&state.SetLevel{Level: state.Level})
	return f
}

func (f *filmmaker) play(random *rand.Rand) {
	f.newShot(nil)
	for step := range 16 {
		at := random.IntN(len(f.chosen))
		take := f.chosen[at]
		actions := map[string]func(){
			"draft":          func() { f.newShot(nil) },
			"continue":       func() { f.newShot(f.chosen[len(f.chosen)-1]) },
			"continue again": func() { f.newShot(f.chosen[len(f.chosen)-1]) },
			"change":         func() { f.changeMind(at, random.IntN(2) == 0) },
			"update":         f.updateCut,
			"trim":           func() { f.trim(random, float64(5+random.IntN(filmmakerFrames-4))) },
			"render now":     func() { f.renderCutInFull(false) },
			"render tonight": func() { f.renderCutInFull(true) },
			"render one":     func() { f.renderInFull(take, random.IntN(2) == 0) },
			"switch":         func() { f.use(take, random.IntN(len(take.versions))) },
			"delete":         func() { f.deleteAndUndo(take) },
			"rejoin":         func() { f.rejoin() },
			"work":           func() { f.runNext(false) },
			"night":          f.runAll,
		}
		name := slices.Sorted(maps.Keys(actions))[random.IntN(len(actions))]
		f.t.Logf("step %d: %s", step, name)
		actions[name]()
		f.check()
	}
	f.runAll()
	f.updateCut()
	f.renderCutInFull(true)
	for tries := 0; ; tries++ {
		f.runAll()
		f.check()
		if !f.rejoin() {
			break
		}
		if tries > 4*len(f.chosen) {
			f.t.Fatalf("Rejoin never ends: %+v", f.cutPage().Joins)
		}
	}
	f.checkJoins()
}

func (f *filmmaker) send(route string, body map[string]any) answer {
	f.t.Helper()
	reply := f.post(ann, "/workshop/"+route, string(rawjson.Encode(body)))
	if reply.status != 200 {
		f.t.Fatalf("%s %v: %s", route, body, reply.body)
	}
	return reply
}

type listedFile struct {
	ID, Job, Mark string
	N             int
	Seeds         []string
	Shot          string `json:"shot_id"`
	VersionOf     string `json:"version_of"`
	InUse         string `json:"in_use"`
	From          []struct {
		Take  string
		Frame float64
	}
}

func (f *filmmaker) list() []listedFile {
	var page struct{ Takes []listedFile }
	f.get(ann, "/workshop/takes").want(f.t, 200).json(f.t, &page)
	return page.Takes
}

func (f *filmmaker) details(id string) (file listedFile) {
	f.get(ann, "/workshop/takes/"+id).want(f.t, 200).json(f.t, &file)
	return file
}

type brokenJoin struct {
	Key, Reason, Clip, After, Swap, Draft string
	Frame                                 float64
	InFull                                []string `json:"in_full"`
}

type cutPage struct {
	savedCut
	Updates []cut.Update
	Joins   []brokenJoin `json:"broken_joins"`
}

func (f *filmmaker) cutPage() (page cutPage) {
	f.get(ann, "/workshop/cut").want(f.t, 200).json(f.t, &page)
	return page
}

// finish runs a job, and returns its take.
func (f *filmmaker) finish(job string) *madeTake {
	s := f.assign(ann, job).begin()
	name, origin := job+".mp4", s.row.Recipe.Provenance
	raw := slices.Concat(f.video, binary.BigEndian.AppendUint32(nil, uint32(8+len(job))), []byte("free"+job))
	s.saver = map[string]string{"sketch_text_to_video": "3", "sketch_image_to_video": "4", "": "save"}[origin.Template]
	outputs := []files.NewOutput{{Item: s.saver + "/images/0", Area: files.Output, Name: name, Ref: f.put(raw), Size: int64(len(raw))}}
	if origin.FullSize != "" {
		outputs = append(outputs, files.NewOutput{Item: files.LatentNode + "picture/latents/0", Area: files.Output, Name: job + ".latent", Ref: f.put([]byte(job)), Size: int64(len(job))})
	}
	if origin.FullSize != "" && f.ltx != nil {
		outputs = append(outputs, files.NewOutput{Item: files.LatentNode + "sound/latents/0", Area: files.Output, Name: job + "_sound.latent", Ref: f.put([]byte(job)), Size: int64(len(job))})
	}
	f.do(&files.PutOutputs{User: ann, Prompt: job, Worker: "gpu/0", Epoch: 1, Outputs: outputs})
	s.end(jobs.Done, fmt.Sprintf(`{%q:{"images":[{"filename":%q,"type":"output"}]}}`, s.saver, name), events.ExecutionSuccess(job, 2), nil)
	all := f.list()
	file := all[slices.IndexFunc(all, func(file listedFile) bool { return file.Job == job })]
	take := f.files[origin.FinalOf].take
	if take == nil {
		take = &madeTake{shot: file.Shot}
		f.takes = append(f.takes, take)
	}
	take.versions, take.wanted = append(take.versions, file.ID), file.ID
	f.files[file.ID] = madeFile{name, fmt.Sprintf("%x", sha256.Sum256(raw)), take}
	f.log.ahead.Add(1e6) // The next file is newer.
	return take
}

func (f *filmmaker) waiting() (open []jobs.Job, rows []dailies.Daily) {
	f.machine.Dailies(func(night *dailies.Table, t *jobs.Table) {
		open = t.Open(ann)
		rows = slices.DeleteFunc(slices.Clone(night.All()), func(d dailies.Daily) bool { return d.State.Ended() })
	})
	return open, rows
}

// runNext runs one job or, at night, one overnight render. It reports whether there was one.
func (f *filmmaker) runNext(night bool) bool {
	open, rows := f.waiting()
	if len(open) > 0 {
		f.finish(open[0].ID.Prompt)
		return true
	}
	at := slices.IndexFunc(rows, func(d dailies.Daily) bool { return d.State == dailies.Waiting })
	if !night || at < 0 {
		return false
	}
	f.do(&dailies.Begin{ID: rows[at].Job.ID, Try: 1})
	f.finish(rows[at].Try(1).Prompt)
	return true
}

func (f *filmmaker) runAll() {
	f.until("every render has finished", func() bool {
		for f.runNext(true) {
		}
		open, rows := f.waiting()
		return len(open)+len(rows) == 0
	})
}

func (f *filmmaker) frameOf(id string, frame float64) []map[string]string {
	var image struct{ Value string }
	f.send("frames", map[string]any{"take": id, "frame": frame}).json(f.t, &image)
	node := "1"
	if f.ltx != nil {
		node = "workshop_start"
	}
	return []map[string]string{{"node": node, "widget": "image", "value": image.Value}}
}

func (f *filmmaker) makeTake(request map[string]any) *madeTake {
	var q queued
	f.send("new", request).json(f.t, &q)
	return f.finish(q.Jobs[0])
}

func (f *filmmaker) choose(take *madeTake) {
	f.send("takes/mark", map[string]any{"ids": take.versions[:1], "mark": "star"})
	f.send("film/shot", map[string]any{"id": take.shot, "chosen": take.versions[0]})
	take.rejected = false
	if at := slices.IndexFunc(f.chosen, func(other *madeTake) bool { return other.shot == take.shot }); at >= 0 {
		f.chosen[at] = take
	} else {
		f.chosen = append(f.chosen, take)
	}
}

// newShot continues from a take's last frame, unless that take is nil.
func (f *filmmaker) newShot(after *madeTake) *madeTake {
	request := map[string]any{"template": "sketch_text_to_video.json", "draft": true, "shot": map[string]any{"title": fmt.Sprint("Shot ", len(f.takes))}}
	if after != nil {
		request["template"], request["values"] = "sketch_image_to_video.json", f.frameOf(after.wanted, -1)
	}
	if f.ltx != nil {
		delete(request, "template")
		request["take"], request["new_seeds"], request["continue_motion"] = f.ltx.versions[0], true, true
		if after != nil {
			request["take"] = after.versions[0]
		}
	}
	take := f.makeTake(request)
	f.choose(take)
	return take
}

func (f *filmmaker) changeMind(shot int, reject bool) {
	old := f.chosen[shot]
	if old.rejected = reject; reject {
		f.send("takes/mark", map[string]any{"ids": old.versions[:1], "mark": "reject"})
	}
	f.choose(f.makeTake(map[string]any{"take": old.versions[0], "new_seeds": true}))
}

// updated returns the clips as Update cut would leave them.
func (f *filmmaker) updated(page cutPage) []map[string]any {
	clips := page.Clips
	for _, u := range page.Updates {
		at := slices.IndexFunc(clips, func(clip map[string]any) bool { return clip["id"] == u.From })
		switch {
		case u.From == u.To:
		case u.From == "":
			var clip map[string]any
			f.get(ann, "/workshop/cut/clips/"+u.To).want(f.t, 200).json(f.t, &clip)
			clips = append(clips, clip)
		case u.To == "":
			clips = slices.Delete(clips, at, at+1)
		default:
			clips[at]["id"] = u.To
		}
	}
	return clips
}

func (f *filmmaker) updateCut() {
	if page := f.cutPage(); len(page.Updates) > 0 {
		page.Clips = f.updated(page)
		f.saveCut(ann, page.savedCut).want(f.t, 200)
	}
	if got, want := f.cutPage().ids(), wantedIDs(f.chosen); !slices.Equal(got, want) {
		f.t.Fatalf("after Update cut, the cut has %v, want %v", got, want)
	}
}

func wantedIDs(takes []*madeTake) (ids []string) {
	for _, take := range takes {
		ids = append(ids, take.wanted)
	}
	return ids
}

func (f *filmmaker) trim(random *rand.Rand, out float64) {
	page := f.cutPage()
	clip := page.Clips[random.IntN(len(page.Clips))]
	clip["out"], f.trims[fmt.Sprint(clip["shot_id"])] = out, out
	f.saveCut(ann, page.savedCut).want(f.t, 200)
}

type fullRenderForm struct {
	Follows           string
	Rendered, Pending bool
}

func (f *filmmaker) fullRenderOf(take *madeTake) fullRenderForm {
	var form struct {
		Plan fullRenderForm `json:"full_render"`
	}
	f.get(ann, "/workshop/new?in_full=1&take="+take.versions[0]).want(f.t, 200).json(f.t, &form)
	return form.Plan
}

func (f *filmmaker) takesOfUpdatedCut() (takes []*madeTake) {
	for _, clip := range f.updated(f.cutPage()) {
		takes = append(takes, f.files[fmt.Sprint(clip["id"])].take)
	}
	return takes
}

// renderInFull accepts the dialog of Render in full, or of Render in full again.
func (f *filmmaker) renderInFull(take *madeTake, tonight bool) {
	plan := f.fullRenderOf(take)
	if plan.Pending {
		return
	}
	alone := false
	if before := f.files[plan.Follows].take; before != nil {
		if earlier := f.fullRenderOf(before); !earlier.Rendered && !earlier.Pending {
			if before.rejected {
				f.t.Fatalf("%s would wait for the rejected take %s", take.versions[0], plan.Follows)
			}
			if alone = !slices.Contains(f.takesOfUpdatedCut(), before); !alone {
				f.renderInFull(before, tonight)
			}
		}
	}
	f.send("new", map[string]any{"take": take.versions[0], "in_full": true, "as_version": true, "new_seeds": plan.Rendered, "overnight": tonight, "alone": alone})
}

func (f *filmmaker) renderCutInFull(tonight bool) {
	for _, take := range f.takesOfUpdatedCut() {
		if len(take.versions) == 1 {
			f.renderInFull(take, tonight)
		}
	}
}

// use is the player's switch.
func (f *filmmaker) use(take *madeTake, version int) {
	if version > 0 {
		f.send("takes/mark", map[string]any{"ids": take.versions[version : version+1], "mark": ""})
	}
	if later := take.versions[version+1:]; len(later) > 0 {
		f.send("takes/mark", map[string]any{"ids": later, "mark": "reject"})
	}
	take.wanted = take.versions[version]
}

func (f *filmmaker) deleteAndUndo(take *madeTake) {
	isSaved := f.cutPage().Revision != ""
	f.send("takes/remove", map[string]any{"ids": take.versions})
	for _, clip := range f.cutPage().Clips {
		if f.files[fmt.Sprint(clip["id"])].take == take && (clip["gap"] != true || !isSaved) {
			f.t.Errorf("a deleted take is in the cut as %v", clip)
		}
	}
	f.send("takes/restore", map[string]any{"ids": take.versions})
}

// rejoin presses the main button of the first broken join, and reports whether there was one.
func (f *filmmaker) rejoin() bool {
	page := f.cutPage()
	if len(page.Joins) == 0 {
		return false
	}
	switch join := page.Joins[0]; {
	case join.Swap != "":
		page.Clips[slices.Index(page.ids(), join.Clip)]["id"] = join.Swap
		f.choose(f.files[join.Swap].take)
		f.saveCut(ann, page.savedCut).want(f.t, 200)
	case join.InFull != nil:
		for _, id := range join.InFull {
			f.renderInFull(f.files[id].take, false)
		}
	default:
		request := map[string]any{"take": join.Draft, "values": f.frameOf(join.After, join.Frame)}
		if f.post(ann, "/workshop/new", string(rawjson.Encode(request))).status != 200 { // It would repeat a rejected take.
			request["new_seeds"] = true
			f.send("new", request)
		}
	}
	if again := f.cutPage().Joins; len(again) > 0 && again[0].Key == page.Joins[0].Key {
		f.t.Fatalf("the join %+v is still marked after Rejoin", again[0])
	}
	return true
}

// check compares Film, the cut, a render of the cut and both exports with what the filmmaker expects.
func (f *filmmaker) check() {
	f.t.Helper()
	numbers := map[*madeTake]int{}
	for _, take := range f.takes {
		numbers[take] = len(slices.DeleteFunc(slices.Collect(maps.Keys(numbers)), func(other *madeTake) bool { return other.shot != take.shot })) + 1
	}
	for _, file := range f.list() {
		if take := f.files[file.ID].take; take != nil && (cmp.Or(file.InUse, file.ID) != take.wanted || file.N != numbers[take] || file.Shot != take.shot) {
			f.t.Fatalf("Film has %+v, want take %d: %+v", file, numbers[take], take)
		}
	}
	page := f.cutPage()
	for _, clip := range page.Clips {
		take := f.files[fmt.Sprint(clip["id"])].take
		if clip["id"] != take.wanted || clip["out"] != cmp.Or(f.trims[take.shot], filmmakerFrames) || clip["gap"] == true {
			f.t.Fatalf("the cut has %v, want %+v with the out point %v", clip, take, f.trims[take.shot])
		}
	}
	if ids := page.ids(); !slices.Equal(ids, f.rendered) {
		if f.rendered = f.clipsOfRender(); !slices.Equal(ids, f.rendered) {
			f.t.Fatalf("Render cut uses %v, want %v", f.rendered, ids)
		}
	}
	editing, home, starred := f.unzipped(ann, editingZIP), f.unzipped(ann, "/workshop/takes/home.zip"), f.unzipped(ann, "/workshop/takes/home.zip?mark=star")
	for id, file := range f.files {
		inCut := slices.Contains(page.ids(), id)
		inEditing, inHome := strings.Contains(editing["content.otio"], "_"+file.sum[:6]+".mp4"), strings.Contains(home["Films/Untitled film/Cut.otio"], file.name)
		if inEditing != inCut || inHome != inCut {
			f.t.Fatalf("%s is in the cut: %t, in Export for editing: %t, and in Download all: %t", id, inCut, inEditing, inHome)
		}
		if slices.Contains(f.chosen, file.take) && strings.Contains(starred["Starred films.otio"], file.name) != (id == file.take.wanted) {
			f.t.Fatalf("the starred takes should have %s of %+v:\n%s", file.take.wanted, file.take, starred["Starred films.otio"])
		}
	}
}

// clipsOfRender starts Render cut, and returns the files that it would encode.
func (f *filmmaker) clipsOfRender() []string {
	var status renderStatus
	f.send("cut/render", map[string]any{}).json(f.t, &status)
	snapshot := f.get(ann, "/userdata/.workshop%2Frendering%2F"+status.ID+".json")
	f.send("cut/render/cancel", map[string]any{})
	var saved savedCut
	if json.Unmarshal([]byte(snapshot.body), &saved) != nil || len(saved.Clips) == 0 { // It had already finished.
		return f.clipsOfRender()
	}
	return saved.ids()
}

// checkJoins expects each clip that continues the previous shot to start from the frame on which that clip ends.
func (f *filmmaker) checkJoins() {
	clips := f.cutPage().Clips
	for i := 1; i < len(clips); i++ {
		previous, continues, joins := clips[i-1], false, false
		for _, source := range f.details(fmt.Sprint(clips[i]["id"])).From {
			continues = continues || f.files[source.Take].take.shot == previous["shot_id"]
			joins = joins || source.Take == previous["id"] && source.Frame+1 == previous["out"]
		}
		if continues && !joins {
			f.t.Errorf("clip %d doesn't start where %v ends, and isn't marked", i+1, previous)
		}
	}
}
