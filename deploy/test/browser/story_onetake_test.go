//go:build browser

package browser_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	clipsOnCut  = `[...document.querySelectorAll("[data-clip]")].map((clip) => clip.dataset.clip)`
	tilesOnFilm = `[...document.querySelectorAll("[data-take][data-chosen]")].map((tile) => tile.dataset.take)`
)

func TestOneTakeStory(t *testing.T) {
	t.Parallel()
	s := oneTakeWithSketch(t)
	s.play(t, s.page, s.steps()...)
}

// TestFilmmakerInChromium plays the seeds in COMFYUME_TEST_SEEDS, such as 1-3. The package gateway plays more without a browser.
func TestFilmmakerInChromium(t *testing.T) {
	t.Parallel()
	var first, last uint64
	if _, err := fmt.Sscanf(cmp.Or(os.Getenv("COMFYUME_TEST_SEEDS"), "1-1"), "%d-%d", &first, &last); err != nil {
		t.Fatalf("COMFYUME_TEST_SEEDS must be a range, such as 1-3: %v", err)
	}
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := oneTakeWithSketch(t)
			s.improvise(t, s.page, rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

// oneTakeStory makes a film from drafts, whose full renders must reach the cut without being chosen.
type oneTakeStory struct {
	*filmStory
	chosen   []string              // the ID of each shot's draft
	versions map[string][]filmTake // by their draft's ID, which is the first
	wanted   map[string]filmTake   // likewise

	frameOnly bool // shots continue in the image-to-video template, without their motion and sound
}

func oneTakeWithSketch(t *testing.T) *oneTakeStory {
	browser.Require(t)
	c := &story{agent: start(t, usual), silent: true}
	return newOneTakeStory(newFilmStory(t, c, filmTemplates{textToVideo: "sketch_text_to_video", frames: 48}))
}

func newOneTakeStory(f *filmStory) *oneTakeStory {
	f.page.Screen(1440, 1800, false) // Only the rows near the window have tiles.
	return &oneTakeStory{filmStory: f, versions: map[string][]filmTake{}, wanted: map[string]filmTake{}}
}

func (s *oneTakeStory) steps() []storyStep {
	return []storyStep{{"drafts", s.fiveDrafts}, {"night", s.trimAndRenderTonight}, {"change", s.changeFirstShot}, {"again", s.renderFirstShotAgain}}
}

// settle waits for every job and overnight render, and returns the files that have arrived.
func (s *oneTakeStory) settle(t *testing.T) (arrived []filmTake) {
	t.Helper()
	var list struct {
		Takes []struct {
			filmTake
			FinalOf string `json:"final_of"`
		}
	}
	e2e.Until(t, 3*classTimeout, "every job has finished", func() bool {
		var queue, failures struct{ Jobs, Failures []any }
		var night struct{ Dailies []struct{ State string } }
		s.api.JSON(t, "GET", "/workshop/dailies", nil, &night)
		s.api.JSON(t, "GET", "/workshop/queue", nil, &queue)
		if s.api.JSON(t, "GET", "/workshop/failures", nil, &failures); len(failures.Failures) > 0 {
			t.Fatalf("a job failed: %v", failures)
		}
		if strings.Contains(fmt.Sprint(night), "waiting") && len(queue.Jobs) == 0 { // A new night doesn't wait for an idle GPU.
			instruct(t, s.agent, "class", "overnight", "--until", time.Now().Add(8*time.Hour).Format("15:04"))
		}
		return len(queue.Jobs) == 0 && strings.Count(fmt.Sprint(night), "done") == len(night.Dailies)
	})
	s.api.JSON(t, "GET", "/workshop/takes", nil, &list)
	for _, file := range slices.Backward(list.Takes) {
		if draft := cmp.Or(file.FinalOf, file.ID); !s.seen[file.ID] && file.Job != "" {
			s.seen[file.ID], s.wanted[draft], s.versions[draft] = true, file.filmTake, append(s.versions[draft], file.filmTake)
			arrived = append(arrived, file.filmTake)
		}
	}
	return arrived
}

func (s *oneTakeStory) wantedIDs() (ids []string) {
	for _, draft := range s.chosen {
		ids = append(ids, s.wanted[draft].ID)
	}
	return ids
}

func (f *filmStory) fetch(t *testing.T, path string) []byte {
	t.Helper()
	code, _, content, err := f.api.Do("GET", path, nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("%s answered %d, %v", path, code, err)
	}
	return content
}

func showDeskPage(p *browser.Page, page string) {
	if !strings.HasSuffix(p.Text("location.pathname"), page) {
		goTo(p, page)
	}
}

func (s *oneTakeStory) open(p *browser.Page, draft string) {
	showDeskPage(p, "film")
	clickInView(p, fmt.Sprintf(`[data-take=%q] .picture`, s.wanted[draft].ID))
	wait(p, "dialog.player[open]")
}

// queueAndStar returns the ID of the new draft.
func (s *oneTakeStory) queueAndStar(t *testing.T, p *browser.Page) string {
	queueFromBar(p)
	take := s.settle(t)[0]
	s.open(p, take.ID)
	s.star(t, p, take)
	closePlayer(p)
	waitUntilSaved(p)
	return take.ID
}

func (s *oneTakeStory) addShot(t *testing.T, p *browser.Page, continues bool) {
	if showDeskPage(p, "film"); continues {
		s.open(p, s.chosen[len(s.chosen)-1])
		p.Click("^Continue from last frame$")
		wait(p, `.prompt-bar:not([aria-busy]) .file[title^="Last frame"]`)
		if s.frameOnly {
			p.Click("^Use only the frame$")
			chooseTemplate(p, s.templates.imageToVideo)
			p.WaitText("Starts from the frame only.")
		}
	} else {
		if waitForBar(p); len(s.chosen) > 0 {
			clickInView(p, ".shots-footer button")
		}
		chooseTemplate(p, s.templates.textToVideo)
		if len(s.chosen) == 0 {
			setDraft(p, true)
		}
		p.ClickOn(".prompt-bar .text textarea", 1)
	}
	typePrompt(p, fmt.Sprint("The rider passes gate ", len(s.chosen)+1))
	s.chosen = append(s.chosen, s.queueAndStar(t, p))
}

func (s *oneTakeStory) changeMind(t *testing.T, p *browser.Page, shot int) {
	s.open(p, s.chosen[shot])
	p.ClickOn(".player .reject", 1)
	p.Click("^Variations$")
	p.WaitText("Queue 4 takes")
	selectOption(p, ".prompt-bar [name=count]", "1 take")
	s.chosen[shot] = s.queueAndStar(t, p)
}

func (s *oneTakeStory) savedCut(t *testing.T) (cut struct {
	Clips []struct {
		ID                     string
		In, Out, Start, Length int
	}
	Updates []any
	Joins   []struct{ Clip, Swap string } `json:"broken_joins"`
},
) {
	s.api.JSON(t, "GET", "/workshop/cut", nil, &cut)
	return cut
}

// openCut also applies any updates.
func (s *oneTakeStory) openCut(t *testing.T, p *browser.Page) {
	if showDeskPage(p, "cut"); len(s.savedCut(t).Updates) > 0 {
		applyCutUpdates(p)
	}
	becomes(t, p, clipsOnCut, strings.Join(s.wantedIDs(), ","))
	wait(p, ".editor[data-state=saved]")
}

// trim sets a clip's in or out point, with the key i or o, near its middle.
func (s *oneTakeStory) trim(t *testing.T, p *browser.Page, shot int, key string) {
	s.openCut(t, p)
	p.ClickOn(fmt.Sprintf("[data-clip=%q]", s.wanted[s.chosen[shot]].ID), 1)
	p.Type(strings.Repeat(kb.ArrowRight, s.templates.frames/3) + key)
	wait(p, ".editor[data-state=saved]")
}

// confirmRender returns the number of full renders that arrive.
func (s *oneTakeStory) confirmRender(t *testing.T, p *browser.Page, when string) int {
	wait(p, ".render-choice")
	p.Text(`document.querySelector("#toasts").replaceChildren(), ""`)
	p.Click("^Render " + when + "$")
	p.When(`/Queued \d+ full render/.test(document.querySelector("#toasts").textContent)`)
	return len(s.settle(t))
}

func (s *oneTakeStory) renderCutInFull(t *testing.T, p *browser.Page, when string) int {
	if s.openCut(t, p); !slices.ContainsFunc(s.chosen, func(draft string) bool { return len(s.versions[draft]) == 1 }) {
		return 0
	}
	p.ClickOn("[data-cut=in-full]", 1)
	return s.confirmRender(t, p, when)
}

// rejoin presses the main buttons until no join is marked, and returns how many notices there were.
func (s *oneTakeStory) rejoin(t *testing.T, p *browser.Page) (notices int) {
	for s.openCut(t, p); len(s.savedCut(t).Joins) > 0; s.openCut(t, p) {
		join := s.savedCut(t).Joins[0]
		if notices++; notices > 4*len(s.chosen) {
			t.Fatalf("Rejoin never ends: %+v", join)
		}
		label := map[bool]string{true: "Rejoin", false: "Swap take"}[join.Swap == ""]
		becomes(t, p, `document.querySelector("[data-cut=rejoin]")?.textContent`, label)
		wait(p, fmt.Sprintf(`[data-clip=%q] .flag.mismatch`, join.Clip))
		keep(p, fmt.Sprint("one-take-join-", notices))
		p.ClickOn("[data-cut=rejoin]", 1)
		if join.Swap != "" {
			s.chosen[slices.Index(s.wantedIDs(), join.Clip)] = s.draftOf(join.Swap)
			wait(p, fmt.Sprintf(`.editor[data-state=saved] [data-clip=%q]`, join.Swap))
			continue
		}
		wait(p, "dialog[open]")
		keep(p, fmt.Sprint("one-take-rejoin-", notices))
		if p.Text(`String(Boolean(document.querySelector(".render-choice")))`) == "true" {
			s.confirmRender(t, p, "now")
			continue
		}
		p.ClickOn("dialog [data-yes]", 1)
		p.When(`!document.querySelector("dialog[open]")`)
		s.settle(t)
	}
	wait(p, ".editor:not(:has([data-cut=rejoin]))")
	return notices
}

func (s *oneTakeStory) draftOf(id string) string {
	for draft, file := range s.wanted {
		if file.ID == id {
			return draft
		}
	}
	return ""
}

func (s *oneTakeStory) useVersion(p *browser.Page, draft string, version int) {
	s.open(p, draft)
	p.ClickOn(fmt.Sprintf(".player .versions .choices button:nth-child(%d)", version+1), 1)
	if s.wanted[draft].ID != s.versions[draft][version].ID {
		p.WaitText("Your film now uses this version")
	}
	s.wanted[draft] = s.versions[draft][version]
	closePlayer(p)
	waitUntilSaved(p)
}

func (s *oneTakeStory) deleteAndUndo(p *browser.Page, draft string, isInSavedCut bool) {
	s.open(p, draft)
	if playerMenu(p, "^Delete take$"); isInSavedCut {
		p.ClickOn("dialog [data-yes]", 1)
	}
	p.WaitText("1 take deleted.")
	wait(p, fmt.Sprintf(`main:not(:has([data-take=%q], [data-take=%q]))`, draft, s.wanted[draft].ID))
	p.Click("^Undo$")
	waitUntilSaved(p)
}

// check compares Film, Cut, the rendered film and both exports with the versions that are wanted.
func (s *oneTakeStory) check(t *testing.T, p *browser.Page) {
	t.Helper()
	showDeskPage(p, "film")
	becomes(t, p, tilesOnFilm, strings.Join(s.wantedIDs(), ","))
	s.openCut(t, p)
	s.checkRender(t, p)
	editing, home := t.TempDir(), t.TempDir()
	unpack(t, s.fetch(t, "/workshop/cut/export.zip"), filepath.Join(editing, "ComfyUI"))
	unpack(t, s.fetch(t, "/workshop/takes/home.zip"), filepath.Join(home, "ComfyUI"))
	forEditing, ofAll := fileText(t, filepath.Join(editing, "content.otio")), fileText(t, filepath.Join(home, "Films/Untitled film/Cut.edl"))
	for _, all := range s.versions {
		for _, file := range all {
			sum, want := fmt.Sprintf("_%.3x.mp4", sha256.Sum256(download(t, s.api, file.File))), slices.Contains(s.wantedIDs(), file.ID)
			if strings.Contains(forEditing, sum) != want || strings.Contains(ofAll, file.File.Filename) != want {
				t.Errorf("%+v should be exported: %t\n%s\n%s", file, want, forEditing, ofAll)
			}
		}
	}
}

// checkRender selects Render cut. The end of each clip must be closer to the wanted version than to any other.
func (s *oneTakeStory) checkRender(t *testing.T, p *browser.Page) {
	t.Helper()
	if p.Text(`document.querySelector(".render-cut").dataset.render`) != "done" {
		p.ClickOn("[data-cut=render]", 1)
		p.When(`document.querySelector(".render-cut").dataset.render || document.querySelector("dialog[open]")`)
		if p.Text(`String(!!document.querySelector("dialog[open]"))`) == "true" {
			p.Click("^Use the drafts$")
		}
	}
	wait(p, ".render-cut[data-render=done]")
	var status struct{ Take string }
	var film filmTake
	s.api.JSON(t, "GET", "/workshop/cut/render", nil, &status)
	s.api.JSON(t, "GET", "/workshop/takes/"+status.Take, nil, &film)
	const frameBytes = 96 * 54 * 3
	framesOf := func(file filmTake) []string {
		raw := runTool(t, "ffmpeg", "-v", "error", "-i", writeTemp(t, download(t, s.api, file.File)), "-an", "-vf", "scale=96:54:flags=area,format=rgb24", "-f", "rawvideo", "-")
		frames := make([]string, len(raw)/frameBytes)
		for i := range frames {
			frames[i] = raw[i*frameBytes : (i+1)*frameBytes]
		}
		return frames
	}
	rendered, total := framesOf(film), 0
	for i, clip := range s.savedCut(t).Clips {
		total += clip.Out - clip.In
		back := min(2, clip.Out-clip.In) // At a join, the last frame comes from the next clip.
		last, wanted := rendered[total-back], s.wanted[s.chosen[i]]
		own := framesOf(wanted)[clip.Out-back]
		for _, other := range s.versions[s.chosen[i]] {
			if other.ID != wanted.ID && isCloserTo(last, framesOf(other)[clip.Out-back], own) {
				t.Errorf("clip %d of the rendered film shows %+v, not %+v", i+1, other, wanted)
			}
		}
	}
	if len(rendered) != total {
		t.Errorf("the rendered film has %d frames, want %d", len(rendered), total)
	}
}

// isCloserTo reports whether an image is more like a than b. It compares only the bytes in which they clearly differ,
// because two random seeds can give colours that are closer to each other than the encoder's noise.
func isCloserTo(image, a, b string) bool {
	const noise = 16
	lead := 0.0
	for i := range len(image) {
		if difference(a[i:i+1], b[i:i+1]) > noise {
			lead += difference(image[i:i+1], b[i:i+1]) - difference(image[i:i+1], a[i:i+1])
		}
	}
	return lead > noise
}

func (s *oneTakeStory) fiveDrafts(t *testing.T, p *browser.Page) {
	for i := range 5 {
		s.addShot(t, p, i == 1 || i == 2)
	}
	p.Screen(1440, 900, false)
	s.show(t, p, "one-take-drafts")
}

func (s *oneTakeStory) trimAndRenderTonight(t *testing.T, p *browser.Page) {
	s.trim(t, p, 3, "i")
	s.trim(t, p, 4, "o")
	s.show(t, p, "one-take-cut-of-drafts")
	before := s.savedCut(t).Clips
	p.Click("^Render cut$") // Its main button must not make a film of drafts.
	p.WaitText("Your cut has 5 drafts")
	s.show(t, p, "one-take-render-with-drafts")
	p.ClickOn("dialog [data-yes]", 1)
	if n := s.confirmRender(t, p, "tonight"); n != 5 || before[3].In == 0 || before[4].Out == s.templates.frames {
		t.Fatalf("%d full renders arrived for %+v", n, before)
	}
	becomes(t, p, clipsOnCut, strings.Join(s.wantedIDs(), ","))
	becomes(t, p, `document.querySelectorAll(".clip .new-tag").length`, "5")
	s.checkRender(t, p)
	s.show(t, p, "one-take-morning")
	after := s.savedCut(t)
	for i := range before {
		before[i].ID = s.wantedIDs()[i]
	}
	if !slices.Equal(after.Clips, before) || len(after.Updates)+len(after.Joins) > 0 {
		t.Errorf("the cut should be %+v, and is %+v", before, after)
	}
	p.ClickOn("[data-clip]:first-child", 1)
	p.Type(" ")
	wait(p, "[data-clip]:first-child:not(:has(.new-tag))")
	becomes(t, p, `[...document.querySelectorAll(".bin .take-tag:not(.length)")].map((tag) => tag.scrollWidth <= tag.clientWidth && tag.textContent)`, "Full,Full,Full,Full,Full")
	p.Screen(1440, 1800, false)
	s.open(p, s.chosen[2]) // Its full render loads a frame of both versions of the second shot.
	becomes(t, p, `document.querySelectorAll(".lineage .line").length`, "1")
	becomes(t, p, `document.querySelector(".player [name=note]").placeholder.split(". ")[1]`, "Included in Download all.")
	s.show(t, p, "one-take-joined")
	closePlayer(p)
	s.check(t, p)
}

func (s *oneTakeStory) changeFirstShot(t *testing.T, p *browser.Page) {
	rejected := s.chosen[0]
	s.changeMind(t, p, 0)
	s.openCut(t, p)
	p.WaitText("Shot 2 no longer joins shot 1")
	s.show(t, p, "one-take-broken-join")
	p.ClickOn("[data-cut=decline-join]", 1)
	e2e.Until(t, time.Minute, "the join is declined", func() bool { return len(s.savedCut(t).Joins) == 0 })
	p.ClickOn("[data-cut=undo]", 1)
	e2e.Until(t, time.Minute, "the join is marked again", func() bool { return len(s.savedCut(t).Joins) == 1 })
	if notices := s.rejoin(t, p); notices != 4 {
		t.Errorf("there were %d notices, want Rejoin and Swap take for two shots", notices)
	}
	if n := s.renderCutInFull(t, p, "now"); n != 3 || len(s.versions[rejected]) != 2 || len(s.savedCut(t).Joins) > 0 {
		t.Errorf("%d full renders arrived, and the cut is %+v", n, s.savedCut(t))
	}
	p.Screen(1440, 1800, false)
	s.check(t, p)
}

func (s *oneTakeStory) renderFirstShotAgain(t *testing.T, p *browser.Page) {
	draft := s.chosen[0]
	s.open(p, draft)
	p.ClickOn(`.player [aria-label="Render in full again"]`, 1)
	s.confirmRender(t, p, "now")
	p.WaitText("Full 2")
	s.show(t, p, "one-take-player")
	closePlayer(p)
	wait(p, fmt.Sprintf(`[data-take=%q] .new`, s.wanted[draft].ID))
	s.show(t, p, "one-take-film")
	p.Screen(1440, 1800, false)
	var seeds [2]struct{ Seeds []string }
	for i := range seeds {
		s.api.JSON(t, "GET", "/workshop/takes/"+s.versions[draft][i+1].ID, nil, &seeds[i])
	}
	if first, second := seeds[0].Seeds, seeds[1].Seeds; len(second) != 2 || first[0] != second[0] || slices.Equal(first, second) {
		t.Errorf("the full renders have the seeds %v and %v", first, second)
	}
	if notices := s.rejoin(t, p); notices != 1 || len(s.versions[s.chosen[2]]) != 3 {
		t.Errorf("after %d notices, the third shot has %d versions", notices, len(s.versions[s.chosen[2]]))
	}
	s.useVersion(p, s.chosen[4], 0)

	s.open(p, draft)
	playerMenu(p, "^Compare with draft$")
	becomes(t, p, `[...document.querySelectorAll(".which")].map((label) => label.textContent.slice(2)).sort().join("|")`, "Draft|Full render")
	p.Type("x") // It would reject the whole take.
	closePlayer(p)
	wait(p, fmt.Sprintf(`[data-take=%q][data-chosen]`, s.wanted[draft].ID))
	s.check(t, p)
}

func (s *oneTakeStory) improvise(t *testing.T, p *browser.Page, random *rand.Rand) {
	s.addShot(t, p, false)
	s.addShot(t, p, true)
	s.trim(t, p, 1, "o")
	for _, action := range random.Perm(8) {
		shot := random.IntN(len(s.chosen))
		t.Logf("action %d on shot %d", action, shot+1)
		switch draft := s.chosen[shot]; action {
		case 0:
			s.addShot(t, p, random.IntN(3) > 0)
		case 1:
			s.changeMind(t, p, shot)
		case 2:
			s.trim(t, p, shot, "o")
		case 3, 4:
			s.renderCutInFull(t, p, []string{"now", "tonight"}[action-3])
		case 5:
			s.deleteAndUndo(p, draft, true)
		case 6:
			s.rejoin(t, p)
		case 7:
			if n := len(s.versions[draft]); n > 1 {
				s.useVersion(p, draft, random.IntN(n-1))
			}
		}
		s.check(t, p)
	}
}
