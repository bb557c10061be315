//go:build real

package browser_test

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

const (
	officialTemplate = "video_ltx2_i2v_distilled"
	gatedRepository  = "Lightricks/LTX-2"
	plantedToken     = "hf_PlantedTokenPlantedTokenPlanted123"
)

// pageSetup is a newly installed server with nothing set up, whose rented GPU runs a real ComfyUI.
type pageSetup struct {
	*classFixture
	*courseSetup
	workflow string // the file that the instructor uploads
}

// TestRealSetupFromThePage sets up a whole course in the browser, with no command or file edit
// after the agent has started. The GPU is rented from the mock, and runs a real ComfyUI.
func TestRealSetupFromThePage(t *testing.T) {
	s := &pageSetup{classFixture: newClassFixture(t)}
	account := rented.NewAccount(t, "--comfyui-dir", s.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t), "--models-dir", s.folder(t, "downloads"))
	s.courseSetup = newCourseSetup(t, account, "COMFYUME_HUGGINGFACE_URL="+s.startHub(t), "COMFYUME_CIVITAI_URL="+hubtest.New(t).URL)
	s.board.Text(recordReplies)
	s.play(t, s.board, []storyStep{
		{"course and people", s.enterCourse},
		{"templates", s.addTemplates},
		{"token", s.addToken},
		{"notifications", s.connectNotifications},
		{"backups", s.connectBackups},
		{"Verda", s.connectVerda},
		{"rehearsal", s.rehearseTemplates},
		{"first video", s.makeFirstVideo},
		{"restore drill", s.testRestore},
		{"secrets", s.searchForSecrets},
	}...)
}

// recordReplies keeps the body of every reply that the dashboard fetches.
const recordReplies = `((original) => {
	window.replies = [];
	window.fetch = async (url, ...rest) => {
		const reply = await original(url, ...rest);
		if (!String(url).endsWith("backups/kit")) reply.clone().text().then((text) => replies.push(text), () => {});
		return reply;
	};
	return "";
})(window.fetch)`

// startHub serves the tiny models at the template's own links. One repository is gated.
func (s *pageSetup) startHub(t *testing.T) string {
	s.workflow = strings.ReplaceAll(fileText(t, filepath.Join(s.templates, distilledTemplate+".json")), s.modelHub, "https://huggingface.co")
	hub := hubtest.New(t)
	hub.Token = plantedToken
	for _, link := range regexp.MustCompile(`"https://huggingface.co/([^/"]+/[^/"]+)/resolve/main/([^"]+)"`).FindAllStringSubmatch(s.workflow, -1) {
		files, err := filepath.Glob(filepath.Join(s.models, "*", path.Base(link[2])))
		if err != nil || len(files) != 1 {
			t.Fatalf("no tiny model for %s: %v", link[0], err)
		}
		hub.AddGated(link[1], link[2], []byte(fileText(t, files[0])))
		repository := hub.Repositories[link[1]]
		repository.Gated = link[1] == gatedRepository
		hub.Repositories[link[1]] = repository
	}
	return hub.URL
}

func (s *pageSetup) addTemplates(t *testing.T, board *browser.Page) {
	showPage(board, "templates")
	dropTemplateFiles(t, board, [2]string{distilledTemplate + ".json", "\ufeff" + s.workflow})
	wait(board, "dialog[open] .template-preview")
	s.show(t, board, "upload-preview")
	confirm(t, board)

	board.WaitText("4 models") // Suggestions depend on the library, which lists them a moment later.
	chooseFrom(board, "Add a template", "Browse official templates")
	wait(board, `[aria-label=Suggested] [data-official=`+officialTemplate+`]`)
	s.show(t, board, "catalogue")
	board.ClickOn(`[data-official=`+officialTemplate+`]`, 1)
	wait(board, "dialog[open] .template-preview")
	s.show(t, board, "official-preview")
	press(board, "Add template")
	waitForNoDialog(t, board)
	wait(board, "[data-key="+officialTemplate+"]")
	board.WaitText("A Hugging Face token is needed")
	s.show(t, board, "templates")
	awaitTick(t, board, "templates")
}

func (s *pageSetup) addToken(t *testing.T, board *browser.Page) {
	beginStep(t, board, "huggingface", "Add token")
	setField(board, "Access token", "hf_revokedrevokedrevokedrevokedrevoked")
	testConnection(t, board, "revoked")
	s.show(t, board, "wrong-token")
	setField(board, "Access token", " “"+plantedToken+"” ")
	confirm(t, board)
}

func (s *pageSetup) rehearseTemplates(t *testing.T, board *browser.Page) {
	s.tryOnGPU(t, board)
	s.rentGPU(t, board)
	board.Text(`location.hash = "templates"`)
	for _, name := range []string{distilledTemplate, officialTemplate} {
		row := `document.querySelector("[data-key=` + name + `]")?.textContent`
		e2e.Until(t, 3*classTimeout, name+" has been rehearsed", func() bool { return board.Read(`String(/rehearsal/.test(`+row+`))`) == "true" })
		if text := board.Text(row); !strings.Contains(text, "Passed its rehearsal") {
			t.Fatal(text)
		}
	}
	s.show(t, board, "rehearsed")
	awaitTick(t, board, "rehearsal")
}

func (s *pageSetup) makeFirstVideo(t *testing.T, _ *browser.Page) {
	p := browser.Open(t, browser.Options{URL: s.api.Base + "/", User: s.api.User, Password: s.api.Pass, FrontendLabel: "participant", Browser: s.browser, TimeZone: classZone})
	p.Screen(1440, 900, false)
	p.WaitAppReady()
	p.CloseDialogs()
	p.WaitQuiet()
	s.screenshot(p, "setup-first-screen")
	s.runDraft(t, p, classTemplate{name: distilledTemplate, video: true}) // It opened as the default.
	s.screenshot(p, "setup-first-video")
	p.Goto(s.api.Base + "/workshop/film")
	clickTile(p, "Take 1")
	waitFor(t, p, "the video has loaded", `document.querySelector(".player video")?.readyState >= 2`)
	s.show(t, p, "take")
	p.Goto("about:blank")
}

func (s *pageSetup) searchForSecrets(t *testing.T, board *browser.Page) {
	identity := regexp.MustCompile(`AGE-SECRET-KEY-\w+`).FindString(s.kit)
	if identity == "" || !strings.Contains(s.kit, s.bucket.Secret) {
		t.Fatal("the kit lacks its key or the bucket's secret")
	}
	searched := 0
	search := func(where string, content []byte) {
		searched++
		for _, secret := range []string{plantedToken, plantedTopic, verdamock.ClientSecret, s.bucket.Secret, s.bucket.KeyID, identity} {
			for _, form := range []string{secret, hex.EncodeToString([]byte(secret)), base64.StdEncoding.EncodeToString([]byte(secret[:len(secret)/3*3]))} {
				if bytes.Contains(content, []byte(form)) {
					t.Errorf("%s contains %s", where, form)
				}
			}
		}
	}
	search("the dashboard's replies", []byte(board.Text(`replies.join("\n") + document.body.innerHTML`)))
	admin := &e2e.Client{Base: s.agent.URL + "/admin", User: "admin", Pass: "secret-admin"}
	for _, route := range []string{"status", "connections", "backups", "models", "plan", "doctor", "diagnostics"} {
		code, _, body, err := admin.Do("GET", "/api/"+route, nil)
		if err != nil || code != http.StatusOK {
			t.Errorf("GET %s: %d, %v", route, code, err)
		}
		search("the reply to "+route, body)
	}
	search("the server's log", []byte(s.agent.Output()))
	search("the startup script", []byte(s.account.Live()[0].Script))
	for _, key := range s.bucket.Keys("") {
		object := httptest.NewRecorder()
		s.bucket.R2.ServeHTTP(object, httptest.NewRequest("GET", "/"+s.bucket.Bucket+"/"+key, http.NoBody))
		if object.Code != http.StatusOK {
			t.Errorf("GET %s: %d", key, object.Code)
		}
		search("the backup's "+key, object.Body.Bytes())
	}
	for _, dir := range []string{s.agent.StateDir, s.account.Dir} {
		err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				var content []byte
				content, err = os.ReadFile(name)
				search(name, content)
			}
			if os.IsNotExist(err) { // The agents are still running.
				return nil
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
	fmt.Printf("secrets planted=6 places_searched=%d\n", searched)
}
