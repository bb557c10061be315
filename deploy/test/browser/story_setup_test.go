//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

const plantedTopic = "planted-notification-topic"

// courseSetup is a newly installed server with nothing set up, and mocks of the services that it will use.
type courseSetup struct {
	story
	account  *rented.Account
	bucket   *s3test.Account
	ntfy     string
	notified atomic.Int64
	kit      string
}

// newCourseSetup starts the server and signs the instructor in.
func newCourseSetup(t *testing.T, account *rented.Account, env ...string) *courseSetup {
	s := &courseSetup{account: account, bucket: (&s3test.Account{EU: true}).Start(t)}
	account.AddSharedVolume("models", "FIN-02", 200)
	ntfy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { s.notified.Add(1) }))
	t.Cleanup(ntfy.Close)
	s.ntfy = ntfy.URL + "/" + plantedTopic
	s.agent = e2e.Start(t, e2e.Options{
		Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello", Env: append(env, "TZ=UTC", "COMFYUME_VERDA_URL="+account.URL),
	})
	s.browser = browser.NewBrowser(t)
	s.signInInstructor(t)
	return s
}

// show keeps a screenshot at desktop and phone width, and checks that the page fits the phone.
func (s *courseSetup) show(t *testing.T, p *browser.Page, name string) {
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
	board.When(openStep(key) + fmt.Sprintf(`?.querySelectorAll("button").values().some((b) => b.innerText.trim() === %q && !b.click())`, label))
}

// openStep returns an expression that opens an unticked step's stage, and gives the step.
func openStep(key string) string {
	return fmt.Sprintf(`[...document.querySelectorAll('[data-step=%q]:not([data-done])')].find((step) => (step.closest("details").open = true))`, key)
}

func awaitTick(t *testing.T, board *browser.Page, key string) {
	t.Helper()
	board.Text(`location.hash = "checklist"`)
	waitFor(t, board, "the step "+key+" is ticked", fmt.Sprintf(`document.querySelector('[data-step=%q][data-done]')`, key))
}

// awaitReason waits until a step is open, and shows a reason that has a code or contains some text.
func awaitReason(t *testing.T, board *browser.Page, key, text string) {
	t.Helper()
	board.Text(`location.hash = "checklist"`)
	board.When(openStep(key) + fmt.Sprintf(`?.querySelectorAll("[data-reason]").values().some((p) => (p.dataset.reason + p.innerText).includes(%q))`, text))
}

// testConnection presses the open form's Test button, and waits for a message.
func testConnection(t *testing.T, board *browser.Page, want string) {
	t.Helper()
	board.ClickOn("dialog[open] [data-test]", 1)
	waitFor(t, board, "the test says "+want, fmt.Sprintf(`document.querySelector("dialog[open] [data-outcome]")?.innerText.includes(%q)`, want))
}

func (s *courseSetup) enterCourse(t *testing.T, board *browser.Page) {
	board.WaitText("Set up your course")
	waitFor(t, board, "nothing is ticked", `document.querySelector("[data-step]") && !document.querySelector("[data-step][data-done]")`)
	s.show(t, board, "first-visit")
	s.nameCourse(t, board)
	s.setZone(t, board)
	s.addPeople(t, board)
}

func (s *courseSetup) nameCourse(t *testing.T, board *browser.Page) {
	beginStep(t, board, "course", "Name the course")
	setField(board, "Title", "AI Filmmaking")
	confirm(t, board)
	awaitTick(t, board, "course")
}

func (s *courseSetup) setZone(t *testing.T, board *browser.Page) {
	beginStep(t, board, "zone", "Set the time zone")
	awaitTick(t, board, "zone")
}

func (s *courseSetup) addPeople(t *testing.T, board *browser.Page) {
	beginStep(t, board, "people", "Add people")
	setField(board, "Paste names", "Name,Email\nWei Example,one@example.org\nWei Example,two@example.org")
	board.WaitText("2 people are called Wei Example")
	s.show(t, board, "people")
	board.ClickOn("dialog[open] [data-yes]", 1)
	wait(board, "dialog[open] .cards")
	card := readJSON[[]string](t, board, `[...document.querySelectorAll("dialog[open] .card:first-child code")].map((c) => c.textContent)`)
	s.api = &e2e.Client{Base: s.agent.URL + "/" + card[0], User: card[0], Pass: card[1]}
	closeDialog(t, board)
	awaitTick(t, board, "people")
}

func (s *courseSetup) connectNotifications(t *testing.T, board *browser.Page) {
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

func (s *courseSetup) connectBackups(t *testing.T, board *browser.Page) {
	s.enterBucket(t, board)
	press(board, "Download recovery kit")
	s.saveKit(t, board)
}

func (s *courseSetup) enterBucket(t *testing.T, board *browser.Page) {
	beginStep(t, board, "backups", "Set up backups")
	board.WaitText("choose a location near your server")
	setField(board, "Address", s.bucket.Address(false)+"/"+s.bucket.Bucket) // without .eu
	setField(board, "Access key ID", `"`+s.bucket.KeyID+`"`)
	setField(board, "Secret access key", strings.Repeat("0", 64))
	testConnection(t, board, "secret access key")
	s.show(t, board, "wrong-secret")
	setField(board, "Secret access key", "R2_SECRET_ACCESS_KEY="+s.bucket.Secret)
	confirm(t, board)
}

// saveKit confirms the open dialog, keeps the kit that it downloads, and waits for a backup.
func (s *courseSetup) saveKit(t *testing.T, board *browser.Page) {
	downloads := board.SaveDownloads()
	s.kit = ""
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

func (s *courseSetup) connectVerda(t *testing.T, board *browser.Page) {
	beginStep(t, board, "gpu", "Add a GPU")
	board.Click("^Rent from Verda")
	setField(board, "Client ID", verdamock.ClientSecret)
	setField(board, "Client secret", verdamock.ClientID)
	testConnection(t, board, "swapped")
	setField(board, "Client ID", "'"+verdamock.ClientID+"'")
	setField(board, "Client secret", verdamock.ClientSecret+"\t")
	testConnection(t, board, "100.00 EUR")
	s.show(t, board, "verda")
	board.ClickOn("dialog[open] [data-yes]", 1)
	s.readRecommendation(t, board)
	board.Text(`location.hash = "machines"`)
	turnOnRenting(t, board)
	awaitTick(t, board, "gpu")
}

// readRecommendation fills in the renting form, whose advice follows what is typed, and saves nothing.
func (s *courseSetup) readRecommendation(t *testing.T, board *browser.Page) {
	board.WaitText("Check your GPU quota")
	awaitNote(board, "stock", "A class would get 1 × ")
	board.WaitText("Enter your days to see the cost and the wait.")
	setField(board, "First day", time.Now().AddDate(0, 0, 3).Format(time.DateOnly))
	board.WaitText("2 people will usually wait under a minute")
	board.WaitText("This is a guess until you rehearse.")
	awaitFields(board, "", "6")
	setField(board, "Budget", "300 AUD")
	setField(board, "Exchange rate", "0.6")
	awaitNote(board, "rate", "you may mean 1.67")
	setField(board, "Exchange rate", "1.65")
	board.WaitText("1 EUR = 1.65 AUD")
	board.WaitText("stop at 300 AUD")
	s.show(t, board, "recommendation")
	closeDialog(t, board)
}

// readMeasuredSuggestion checks that the rehearsal's times replace the assumed ones on every type.
func (s *courseSetup) readMeasuredSuggestion(t *testing.T, board *browser.Page) {
	showPage(board, "plan")
	press(board, "Plan the course")
	setField(board, "First day", time.Now().AddDate(0, 0, 3).Format(time.DateOnly))
	board.WaitText("on 1 × H100")
	awaitFields(board, rentedType, "1")
	board.When(`!document.querySelector("dialog .course-estimate").textContent.includes("until you rehearse")`)
	setField(board, "GPU type", "1L40S.20V")
	board.WaitText("on 1 × L40S")
	board.When(`!/until you rehearse|measured/.test(document.querySelector("dialog .course-estimate").textContent)`)
	closeDialog(t, board)
}

func (s *courseSetup) tryOnGPU(t *testing.T, board *browser.Page) {
	beginStep(t, board, "rehearsal", "Rehearse")
	board.WaitText("Expected cost")
	confirm(t, board)
	board.WaitRehearsalVideo(3 * classTimeout)
	s.account.RequireClean(t)
	closeDialog(t, board)
	awaitTick(t, board, "rehearsal")
	wait(board, "[data-stage=video][data-done]")
	s.readMeasuredSuggestion(t, board)
}

func (s *courseSetup) rentGPU(t *testing.T, board *browser.Page) {
	showPage(board, "machines")
	rentOnDashboard(t, board, s.account)
	waitFor(t, board, "the GPU accepts jobs", `document.querySelector("#bar h1").textContent === "Running"`)
}

func (s *courseSetup) testRestore(t *testing.T, board *browser.Page) {
	beginStep(t, board, "drill", "Test a restore")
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

func (s *courseSetup) createNewKit(t *testing.T, board *browser.Page) {
	pressOnCard(board, "backups", "Create a new kit")
	setField(board, "To confirm", s.bucket.Secret)
	s.saveKit(t, board)
}

// replaceKit checks that a restore test only counts for its own kit.
func (s *courseSetup) replaceKit(t *testing.T, board *browser.Page) {
	s.createNewKit(t, board)
	awaitReason(t, board, "drill", "recovery kit has changed")
	s.testRestore(t, board)
}

type rehearsalRun struct {
	Template, Result, Words string
	Millis                  int64
	Phases                  jobs.Phases
}

// finishedRehearsal waits for the rehearsal to end, and returns its runs.
func (c *story) finishedRehearsal(t *testing.T) []rehearsalRun {
	t.Helper()
	var plan struct {
		Rehearsal struct {
			Ended int64
			Runs  []rehearsalRun
		}
	}
	e2e.Until(t, classTimeout, "the rehearsal has ended", func() bool {
		c.admin(t, "/api/plan", &plan)
		return plan.Rehearsal.Ended > 0
	})
	return plan.Rehearsal.Runs
}

func (c *story) rehearse(t *testing.T, board *browser.Page) {
	board.ClickOn(`a[href="#plan"]`, 1)
	checkReadiness(board)
	press(board, "Rehearse")
	board.WaitText("Rehearsal started.")
	verdicts := map[string]string{}
	for _, run := range c.finishedRehearsal(t) {
		verdicts[run.Template] = run.Result + " " + run.Words
	}
	for _, template := range c.list {
		if !strings.HasPrefix(verdicts[template.name], "passed") {
			t.Errorf("rehearsal of %s: %q", template.name, verdicts[template.name])
		}
	}
	board.WaitText("Finished on")
	waitFor(t, board, "the check is repeated", `/Ready for class/.test(document.body.innerText) && !/No rehearsal has been run yet/.test(document.body.innerText)`)
	c.screenshot(board, "rehearsal")
	closePanel(board)
	openFold(board, "Rehearsal report")

	showPage(board, "templates")
	waitFor(t, board, "every template has a thumbnail", fmt.Sprintf(
		`[...document.querySelectorAll(".template .thumbnail img")].filter((img) => img.naturalWidth).length === %d`, len(c.list)))
	c.screenshot(board, "template-thumbnails")
	board.ClickOn(`a[href="#plan"]`, 1)
}
