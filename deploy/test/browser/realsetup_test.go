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
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

const (
	officialTemplate = "video_ltx2_i2v_distilled"
	gatedRepository  = "Lightricks/LTX-2"
	plantedToken     = "hf_PlantedTokenPlantedTokenPlanted123"
	plantedTopic     = "planted-notification-topic"
)

// pageSetup is a newly installed server with nothing set up, and mocks of the services that it will use.
type pageSetup struct {
	*realClass
	account  *rented.Account
	bucket   *s3test.Account
	ntfy     string
	notified atomic.Int64
	workflow string // the file that the instructor uploads
	password string // the participant's
	kit      string
}

// TestRealSetupFromThePage sets up a whole course in the browser, with no command or file edit
// after the agent has started. The GPU is rented from the mock, and runs a real ComfyUI.
func TestRealSetupFromThePage(t *testing.T) {
	s := &pageSetup{realClass: &realClass{classFixture: newClassFixture(t)}}
	s.account = rented.NewAccount(t, "--comfyui-dir", s.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t), "--models-dir", s.folder(t, "downloads"))
	s.account.AddSharedVolume("models", "FIN-02", 200)
	s.bucket = (&s3test.Account{EU: true}).Start(t)
	ntfy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { s.notified.Add(1) }))
	t.Cleanup(ntfy.Close)
	s.ntfy = ntfy.URL + "/" + plantedTopic
	s.agent = e2e.Start(t, e2e.Options{
		Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello",
		Env: []string{"COMFYUME_VERDA_URL=" + s.account.URL, "COMFYUME_HUGGINGFACE_URL=" + s.startHub(t), "COMFYUME_CIVITAI_URL=" + hubtest.New(t).URL},
	})
	s.browser = browser.NewBrowser(t)
	s.board = browser.Open(t, browser.Options{URL: s.agent.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", TimeZone: classZone})
	s.board.Screen(1440, 900, false)
	s.board.Text(recordReplies)
	for _, step := range []struct {
		name string
		run  func(*testing.T, *browser.Page)
	}{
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
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t, s.board.In(t)) }) {
			s.screenshot(s.board, "setup-failed")
			return // Each step needs the ones before it.
		}
	}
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

// show keeps a screenshot at desktop and phone width, and checks that the page fits the phone.
func (s *pageSetup) show(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	p.Screen(390, 1100, false)
	s.screenshot(p, "setup-"+name+"-phone")
	if wider := p.Overflow(); wider != "" {
		t.Errorf("%s is %s pixels wider than a phone", name, wider)
	}
	p.Screen(1440, 900, false)
	s.screenshot(p, "setup-"+name)
}

// beginStep presses a button in a step of the checklist, which must not be ticked yet.
func beginStep(t *testing.T, board *browser.Page, key, label string) {
	t.Helper()
	board.Text(`location.hash = "checklist"`)
	waitFor(t, board, "the step "+key+" is open", fmt.Sprintf(`document.querySelector('[data-step=%q]:not([data-done])')`, key))
	press(board, label)
}

func awaitTick(t *testing.T, board *browser.Page, key string) {
	t.Helper()
	board.Text(`location.hash = "checklist"`)
	waitFor(t, board, "the step "+key+" is ticked", fmt.Sprintf(`document.querySelector('[data-step=%q][data-done]')`, key))
}

// testConnection presses the open form's Test button, and waits for a message.
func testConnection(t *testing.T, board *browser.Page, want string) {
	t.Helper()
	board.ClickOn("dialog[open] [data-test]", 1)
	waitFor(t, board, "the test says "+want, fmt.Sprintf(`document.querySelector("dialog[open] [data-outcome]")?.innerText.includes(%q)`, want))
}

func (s *pageSetup) enterCourse(t *testing.T, board *browser.Page) {
	board.WaitText("Set up your course")
	waitFor(t, board, "nothing is ticked", `document.querySelector("[data-step]") && !document.querySelector("[data-step][data-done]")`)
	s.show(t, board, "first-visit")
	beginStep(t, board, "course", "Name the course")
	setField(board, "Title", "AI Filmmaking")
	confirm(t, board)
	awaitTick(t, board, "course")
	beginStep(t, board, "zone", "Set the time zone")
	awaitTick(t, board, "zone")

	beginStep(t, board, "people", "Add people")
	setField(board, "Paste names", "Name,Email\nWei Example,one@example.org\nWei Example,two@example.org")
	board.WaitText("2 people are called Wei Example")
	s.show(t, board, "people")
	board.ClickOn("dialog[open] [data-yes]", 1)
	wait(board, "dialog[open] .cards")
	card := readJSON[[]string](t, board, `[...document.querySelectorAll("dialog[open] .card:first-child code")].map((c) => c.textContent)`)
	s.api, s.password = &e2e.Client{Base: s.agent.URL + "/" + card[0], User: card[0], Pass: card[1]}, card[1]
	closeDialog(t, board)
	awaitTick(t, board, "people")
}

func (s *pageSetup) addTemplates(t *testing.T, board *browser.Page) {
	beginStep(t, board, "templates", "Add templates")
	dropTemplateFiles(t, board, [2]string{distilledTemplate + ".json", "\ufeff" + s.workflow})
	wait(board, "dialog[open] .template-preview")
	s.show(t, board, "upload-preview")
	confirm(t, board)

	press(board, "Browse official templates")
	wait(board, `[aria-label=Suggested] [data-official=`+officialTemplate+`]`)
	s.show(t, board, "catalogue")
	board.ClickOn(`[data-official=`+officialTemplate+`]`, 1)
	wait(board, "dialog[open] .template-preview")
	s.show(t, board, "official-preview")
	press(board, "Add template")
	waitForNoDialog(t, board)
	wait(board, "[data-key="+officialTemplate+"]")
	board.WaitText("Needs a token")
	s.show(t, board, "templates")
	awaitTick(t, board, "templates")
}

func (s *pageSetup) addToken(t *testing.T, board *browser.Page) {
	beginStep(t, board, "huggingface", "Add a token")
	setField(board, "Access token", "hf_revokedrevokedrevokedrevokedrevoked")
	testConnection(t, board, "revoked")
	s.show(t, board, "wrong-token")
	setField(board, "Access token", " “"+plantedToken+"” ")
	confirm(t, board)
}

func (s *pageSetup) connectNotifications(t *testing.T, board *browser.Page) {
	beginStep(t, board, "notifications", "Get notifications")
	setField(board, "Topic", s.ntfy+" ")
	testConnection(t, board, "was sent")
	s.show(t, board, "notifications")
	confirm(t, board)
	if s.notified.Load() == 0 {
		t.Error("no test message arrived")
	}
	awaitTick(t, board, "notifications")
}

func (s *pageSetup) connectBackups(t *testing.T, board *browser.Page) {
	downloads := board.SaveDownloads()
	beginStep(t, board, "backups", "Set up backups")
	setField(board, "Address", s.bucket.Address(false)+"/"+s.bucket.Bucket) // without .eu
	setField(board, "Access key ID", `"`+s.bucket.KeyID+`"`)
	setField(board, "Secret access key", strings.Repeat("0", 64))
	testConnection(t, board, "secret access key")
	s.show(t, board, "wrong-secret")
	setField(board, "Secret access key", "R2_SECRET_ACCESS_KEY="+s.bucket.Secret)
	confirm(t, board)
	press(board, "Download recovery kit")
	s.show(t, board, "kit")
	confirm(t, board)
	e2e.Until(t, classTimeout, "the kit has been downloaded", func() bool {
		files, _ := filepath.Glob(filepath.Join(downloads, "*.env")) // The pattern is valid.
		if len(files) == 1 {
			s.kit = fileText(t, files[0])
		}
		return s.kit != ""
	})
	awaitTick(t, board, "backups")
}

func (s *pageSetup) connectVerda(t *testing.T, board *browser.Page) {
	beginStep(t, board, "gpu", "Connect Verda")
	setField(board, "Client ID", verdamock.ClientSecret)
	setField(board, "Client secret", verdamock.ClientID)
	testConnection(t, board, "swapped")
	setField(board, "Client ID", "'"+verdamock.ClientID+"'")
	setField(board, "Client secret", verdamock.ClientSecret+"\t")
	testConnection(t, board, "100.00 EUR")
	s.show(t, board, "verda")
	confirm(t, board)
	board.Text(`location.hash = "machines"`)
	turnOnRenting(t, board)
	rentOnDashboard(t, board, s.account)
	awaitTick(t, board, "gpu")
	awaitTick(t, board, "models")
}

func (s *pageSetup) rehearseTemplates(t *testing.T, board *browser.Page) {
	beginStep(t, board, "rehearsal", "Rehearse")
	board.WaitText("Stop")
	board.Text(`location.hash = "templates"`)
	for _, name := range []string{distilledTemplate, officialTemplate} {
		row := `document.querySelector("[data-key=` + name + `]")?.innerText`
		e2e.Until(t, 3*classTimeout, name+" has been rehearsed", func() bool { return board.Text(`String(/rehearsal/.test(`+row+`))`) == "true" })
		if text := board.Text(row); !strings.Contains(text, "Passed its rehearsal") {
			t.Fatal(text)
		}
	}
	s.show(t, board, "rehearsed")
	awaitTick(t, board, "rehearsal")
}

func (s *pageSetup) makeFirstVideo(t *testing.T, _ *browser.Page) {
	p := browser.Open(t, browser.Options{URL: s.api.Base + "/", User: s.api.User, Password: s.password, FrontendLabel: "participant", Browser: s.browser, TimeZone: classZone})
	p.Screen(1440, 900, false)
	p.WaitAppReady()
	p.CloseDialogs()
	p.WaitQuiet()
	s.screenshot(p, "setup-first-screen")
	s.runDraft(t, p, classTemplate{name: distilledTemplate, video: true}) // It opened as the default.
	s.screenshot(p, "setup-first-video")
	p.Goto(s.api.Base + "/workshop/takes")
	p.ClickOn(`.cell[title^="Take 1"]`, 1)
	waitFor(t, p, "the video has loaded", `document.querySelector(".player video")?.readyState >= 2`)
	s.show(t, p, "take")
	p.Goto("about:blank")
}

func (s *pageSetup) testRestore(t *testing.T, board *browser.Page) {
	beginStep(t, board, "drill", "Test a restore")
	press(board, "Test restore")
	wait(board, "dialog[open] [name=kit]")
	board.Text(fmt.Sprintf(`((files) => {
		files.items.add(new File([%q], "kit.env"));
		document.querySelector("dialog[open] [name=kit]").files = files.files;
		return "";
	})(new DataTransfer())`, s.kit))
	confirm(t, board)
	board.WaitText("Last passed")
	s.show(t, board, "connections")
	awaitTick(t, board, "drill")
	s.show(t, board, "checklist")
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
