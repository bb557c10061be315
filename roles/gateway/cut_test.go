package gateway_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
)

// savedCut is a cut as the page reads and saves it.
type savedCut struct {
	Revision string           `json:"revision"`
	Title    string           `json:"title"`
	Clips    []map[string]any `json:"clips"`
	Sources  []struct {
		ID      string `json:"id"`
		FinalOf string `json:"final_of"`
	} `json:"sources"`
}

// timing lists each clip's trim and its place on the timeline.
func (c savedCut) timing() string {
	var parts []string
	for _, clip := range c.Clips {
		part := fmt.Sprintf("%v-%v at %v+%v", clip["in"], clip["out"], clip["start"], clip["length"])
		if clip["gap"] == true {
			part += " gap"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

func (c savedCut) ids() (ids []string) {
	for _, clip := range c.Clips {
		ids = append(ids, fmt.Sprint(clip["id"]))
	}
	return ids
}

func (w *world) readCut(u cluster.User) (c savedCut) {
	w.t.Helper()
	w.get(u, "/workshop/cut").want(w.t, 200).json(w.t, &c)
	return c
}

func (w *world) saveCut(u cluster.User, c savedCut) answer {
	w.t.Helper()
	raw, err := json.Marshal(c)
	if err != nil {
		w.t.Fatal(err)
	}
	return w.post(u, "/workshop/cut", string(raw))
}

func (w *world) wantCutTiming(u cluster.User, want string) {
	w.t.Helper()
	if got := w.readCut(u).timing(); got != want {
		w.t.Errorf("the cut is %q, want %q", got, want)
	}
}

func (w *world) sampleVideo(name string) []byte {
	w.t.Helper()
	raw, err := os.ReadFile("internal/media/clipinfo/testdata/" + name)
	if err != nil {
		w.t.Fatal(err)
	}
	return raw
}

// finishWithVideo has one of ann's waiting jobs save a sample video, and returns the take's ID.
func (w *world) finishWithVideo(job, folder, sample string) string {
	w.t.Helper()
	return w.finishWithContent(job, folder, w.sampleVideo(sample))
}

func (w *world) finishWithContent(job, folder string, raw []byte) string {
	w.t.Helper()
	s := w.assign(ann, job).begin()
	w.do(&files.PutOutputs{User: ann, Prompt: job, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Sub: folder, Name: job + ".mp4", Ref: w.put(raw), Size: int64(len(raw))}}})
	s.done(job + ".mp4")
	all := w.takes(ann)
	made := all[slices.IndexFunc(all, func(k take) bool { return k.Job == job })]
	w.until("the next take would be newer", func() bool { return time.Now().UnixMilli() > made.At })
	return made.ID
}

func (w *world) videoTake(job, shot, folder, sample string) string {
	w.t.Helper()
	w.queueFromCanvas(job, `{"extra_pnginfo":{"workflow":{"id":"`+shot+`","nodes":[]}}}`)
	return w.finishWithVideo(job, folder, sample)
}

// uploadedClip is where an owner in the isolation test finds their uploaded video as a clip.
func uploadedClip(b belongings) []string {
	raw, _ := os.ReadFile("internal/media/clipinfo/testdata/16.mp4") // newCourt has read it
	sum := sha256.Sum256(fmt.Appendf(nil, "%s.mp4\x00%x", b.named, sha256.Sum256(append(raw, b.inside...))))
	return []string{fmt.Sprintf("/workshop/cut/clips/u%x", sum[:8])}
}

func idList(ids ...string) string {
	return `{"mark":"star","ids":["` + strings.Join(ids, `","`) + `"]}`
}

// withCut gives ann a saved cut of a 24 fps take and a 16 fps upload, both trimmed.
func withCut(t *testing.T, o options) (*world, savedCut) {
	t.Helper()
	o.visited = true
	w := open(t, o)
	w.do(&state.SetLevel{Level: state.Level})
	first := w.videoTake("p1", "street", "", "24-stereo.mp4")
	w.upload(ann, "/upload/image", part{"image", "plate.mp4", string(w.sampleVideo("16.mp4"))}).want(t, 200)
	sources := w.readCut(ann).Sources
	w.post(ann, "/workshop/cut/add", idList(first, sources[0].ID, sources[1].ID)).want(t, 200)
	c := w.readCut(ann)
	c.Clips[0]["in"], c.Clips[0]["out"], c.Clips[1]["out"] = 10, 40, 16
	w.saveCut(ann, c).want(t, 200)
	w.wantCutTiming(ann, trimmedCut)
	return w, w.readCut(ann)
}

const trimmedCut = "10-40 at 0+30, 0-16 at 30+24"

func TestCutStartsFromStarredTakes(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	older := w.videoTake("p1", "zoo", "", "16.mp4")
	draft := w.videoTake("p2", "alley", "", "16.mp4")
	newer := w.videoTake("p3", "zoo", "", "23.976.mp4")
	w.videoTake("p4", "zoo", "", "16.mp4")
	w.videoTake("p5", "unstarred", "", "16.mp4")
	rendered := w.videoTake("p6", "rendered", cut.RenderFolder, "16.mp4")
	w.film(ann, "p7", "unreadable", 1)
	w.post(ann, "/workshop/takes/mark", idList(older, draft, newer, rendered, w.takes(ann)[0].ID)).want(t, 200)
	if got, want := w.readCut(ann).ids(), []string{newer, draft}; !slices.Equal(got, want) {
		t.Fatalf("the cut has %v, want %v", got, want)
	}

	w.post(ann, "/workshop/takes/"+draft+"/daily", `{"changes":[{"node":"1","input":"width","value":128}]}`).want(t, 200)
	var list struct{ Dailies []struct{ ID string } }
	w.get(ann, "/workshop/dailies").json(t, &list)
	w.do(&dailies.Begin{ID: jobs.ID{User: ann, Prompt: list.Dailies[0].ID}, Try: 1})
	before := w.readCut(ann)
	final := w.finishWithVideo(list.Dailies[0].ID+"-1", "", "24-stereo.mp4")
	if got, want := w.readCut(ann).ids(), []string{newer, final}; !slices.Equal(got, want) {
		t.Errorf("with a final, the cut has %v, want %v", got, want)
	}
	w.saveCut(ann, before).want(t, 200)
	if c := w.readCut(ann); !slices.Equal(c.ids(), before.ids()) || c.Sources[0].ID != final || c.Sources[0].FinalOf != draft {
		t.Errorf("a saved cut must keep its draft and offer the final: %+v", c)
	}
}

func TestCutIsNotOverwrittenByAStaleTab(t *testing.T) {
	w, c := withCut(t, options{})
	first, second := c, c
	first.Title, second.Title = "Rain", "Snow"
	w.saveCut(ann, first).want(t, 200)
	w.saveCut(ann, first).want(t, 200) // the response was lost
	w.saveCut(ann, second).want(t, 409)
	if got := w.readCut(ann).Title; got != "Rain" {
		t.Errorf("the title is %q", got)
	}
	if listed := w.get(ann, "/userdata?dir=workflows&recurse=true").body; strings.Contains(listed, "cut.json") {
		t.Errorf("ComfyUI lists the cut: %s", listed)
	}
}

func TestDeletedAndReplacedFilesAreGaps(t *testing.T) {
	w, c := withCut(t, options{})
	w.post(ann, "/workshop/takes/remove", idList(c.ids()[0])).want(t, 200)
	w.wantCutTiming(ann, "10-40 at 0+30 gap, 0-16 at 30+24")
	c = w.readCut(ann)
	c.Title = "Saved with its gap"
	w.saveCut(ann, c).want(t, 200)
	w.post(ann, "/workshop/takes/restore", idList(c.ids()[0])).want(t, 200)
	w.wantCutTiming(ann, trimmedCut)
	w.upload(ann, "/upload/image", part{"image", "plate.mp4", string(w.sampleVideo("23.976.mp4"))}, part{"overwrite", "", "true"}).want(t, 200)
	w.wantCutTiming(ann, trimmedCut+" gap")
}

func TestCutNamesOnlyItsOwnersFiles(t *testing.T) {
	w, c := withCut(t, options{})
	for _, id := range c.ids() {
		w.get(bob, "/workshop/cut/clips/"+id).want(t, 404)
		w.post(bob, "/workshop/cut/add", idList(id)).want(t, 404)
	}
	c.Revision = ""
	w.saveCut(bob, c).want(t, 200)
	w.wantCutTiming(bob, "10-40 at 0+30 gap, 0-16 at 30+24 gap")
	if sources := w.readCut(bob).Sources; len(sources) > 0 {
		t.Errorf("bob is offered %v", sources)
	}
}

func TestCutRefusesBadInput(t *testing.T) {
	w, c := withCut(t, options{})
	clip := func(in, out int) string {
		return fmt.Sprintf(`{"id":%q,"in":%d,"out":%d,"rate":{"num":24,"den":1}}`, c.ids()[0], in, out)
	}
	for clips, words := range map[string]string{
		"null":                         "no list of clips",
		"[" + clip(5, 5) + "]":         "in point before its out point",
		`[{"id":"a","out":1}]`:         "frame rate",
		"[" + clip(0, 24*1800+1) + "]": "up to 30 minutes",
		"[" + strings.Repeat(clip(0, 1)+",", 200) + clip(0, 1) + "]": "up to 200 clips",
	} {
		if got := w.post(ann, "/workshop/cut", `{"revision":"`+c.Revision+`","clips":`+clips+`}`).want(t, 400).body; !strings.Contains(got, words) {
			t.Errorf("got %s, want %q", got, words)
		}
	}
	w.film(ann, "p2", "unreadable", 1)
	w.post(ann, "/workshop/cut/add", idList(w.takes(ann)[0].ID)).want(t, 400)
	w.wantCutTiming(ann, trimmedCut)

	w.post(ann, "/workshop/cut", `{"revision":"`+c.Revision+`","clips":[`+clip(100, 500)+`]}`).want(t, 200)
	w.wantCutTiming(ann, "100-121 at 0+21")
	w.post(ann, filmsDocument, `{"films":[{"id":"first","cut":{"clips":[{"rate":{}}]}}]}`).want(t, 200)
	w.saveCut(ann, w.readCut(ann)).want(t, 200)
}

func TestTakesInTheCutDoNotExpire(t *testing.T) {
	w, c := withCut(t, options{keepOutputs: time.Hour, now: func() time.Time { return time.Now().Add(2 * time.Hour) }})
	w.videoTake("p2", "street", "", "16.mp4")
	w.gw.ExpireOutputs(t.Context())
	if left := w.takes(ann); len(left) != 1 || left[0].ID != c.ids()[0] {
		t.Errorf("the takes left are %+v", left)
	}
}

// archiveAndRestore restores a participant under a new name, and gives the old one to someone else.
func (w *world) archiveAndRestore(user, as cluster.User) {
	w.t.Helper()
	w.asInstructor(&course.End{})
	records, _ := w.machine.CourseRecords()
	w.asInstructor(&course.Resume{})
	w.archiveCourse()
	w.asInstructor(&course.Restore{Course: 1, User: user, As: as})
	current := w.machine.Course()
	restoration, _ := current.Restoration(as)
	work := records[slices.IndexFunc(records, func(r course.Record) bool { return r.User == user })].Work
	w.do(&course.RestorePart{As: as, At: restoration.At, Work: work, Last: true})
	for _, u := range []cluster.User{as, user} {
		w.do(&people.Put{Name: u, Hash: hashOf(right + " of " + string(u))})
	}
}

func TestCutSurvivesArchivingAndRestoringUnderAnotherName(t *testing.T) {
	w, c := withCut(t, options{})
	w.asInstructor(&course.End{})
	w.saveCut(ann, c).want(t, 403)
	w.asInstructor(&course.Resume{})
	const alumna cluster.User = "alumna"
	w.archiveAndRestore(ann, alumna)
	w.wantCutTiming(alumna, trimmedCut)
	w.wantCutTiming(ann, "")
}

func TestSavedCutOffersNewlyStarredShots(t *testing.T) {
	w, _ := withCut(t, options{})
	sameShot, newShot := w.videoTake("p2", "street", "", "16.mp4"), w.videoTake("p3", "zoo", "", "23.976.mp4")
	offered := func() []string {
		var page struct {
			NewShots []string `json:"new_shots"`
		}
		w.get(ann, "/workshop/cut").want(t, 200).json(t, &page)
		return page.NewShots
	}
	w.post(ann, "/workshop/takes/mark", idList(sameShot, newShot)).want(t, 200)
	if got := offered(); !slices.Equal(got, []string{newShot}) {
		t.Errorf("the cut offers %v, want %s", got, newShot)
	}
	w.post(ann, "/workshop/cut/add", idList(newShot)).want(t, 200)
	if got := offered(); len(got) > 0 {
		t.Errorf("the cut still offers %v", got)
	}
}
