package courses

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func graphOf(mark string) string {
	return fmt.Sprintf(`{"9":{"class_type":"SaveVideo","inputs":{"text":"%s graph"}}}`, mark)
}

func outputOf(mark string) string {
	return fmt.Sprintf(`{"filename":"%s_00001_.mp4","subfolder":"","type":"output"}`, mark)
}

// historyOf is the history blob of the job that enrol runs.
func historyOf(mark string) string {
	const entry = `{"prompt":[0,%q,%s,{},["9"]],"outputs":{"9":{"images":[%s]}},"status":{"status_str":"success","completed":true,"messages":[]},"meta":{}}`
	return string(comfy.Pack(fmt.Appendf(nil, entry, mark, graphOf(mark), outputOf(mark))))
}

// failJob runs a job that fails without a worker's report, so its workflow stays in its row.
func (w *workshop) failJob(u cluster.User, prompt string) {
	w.t.Helper()
	job := submit(u, prompt)
	job.Body, job.APINodes = comfy.Pack(fmt.Appendf(nil, `{"prompt":%s}`, graphOf(prompt))), true
	lease := jobs.Lease{Job: job.ID, Worker: "gpu/0", Epoch: 1}
	w.do(job, &jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease}, &jobs.Requeue{Lease: lease, Strike: true})
}

// historyPanels returns the responses behind ComfyUI's history and Assets panels, by route.
func (w *workshop) historyPanels(u cluster.User) map[string]string {
	queue := prompts.New(prompts.Config{Tables: w.machine, Jobs: jobview.NewReader(w.blobs), Logger: quiet, Now: time.Now})
	get := func(handler func(*web.Call), id string) string {
		c := &web.Call{RequestCtx: &fasthttp.RequestCtx{}, Life: w.ctx, User: u, Params: map[string]string{"id": id}}
		handler(c)
		return string(c.Response.Body())
	}
	responses := map[string]string{"/history": get(queue.History, ""), "/api/jobs": get(queue.Jobs, "")}
	for _, id := range []string{"FIRST-ann", "FIRST-failed", "FIRST-deleted", "FIRST-bob", "THIRD-ann"} {
		responses["/history/"+id], responses["/api/jobs/"+id] = get(queue.HistoryOf, id), get(queue.Job, id)
	}
	return responses
}

// jobTotals describes the whole workshop's job counts, recent jobs and charges.
func (w *workshop) jobTotals() (totals string) {
	w.machine.Jobs(func(t *jobs.Table) { totals = fmt.Sprint(t.Count(), len(t.Recent(100, nil))) })
	return fmt.Sprint(totals, w.machine.Operations().Ledger.Charges)
}

// archiveAndRestore archives the course, calls between, and restores ann under the same username.
func (w *workshop) archiveAndRestore(between func()) {
	w.t.Helper()
	w.must(w.api.End(w.ctx, Ending{Now: true}))
	w.check(w.work())
	between()
	w.loseBlobs()
	w.restart()
	w.must(w.api.Restore(w.ctx, Restoring{Course: int64(len(w.info().Archived)), User: "ann", As: "ann"}))
	w.check(w.work())
}

func dismiss(numbers string) *files.PutSettings {
	return &files.PutSettings{User: "ann", Settings: []files.Setting{{Key: jobs.DismissedSetting, Value: []byte(numbers)}}}
}

func TestArchiveWithoutJobHistoryStillRestores(t *testing.T) {
	t.Parallel()
	w := openAtLevel(t, state.ArchivedJobsLevel-1)
	w.enrol("ann", "ann")
	w.do(dismiss("[]"))
	want := w.rowsOf("ann")
	want.Jobs = nil
	w.do(dismiss("[1]")) // this would hide the first new failure
	w.archiveAndRestore(func() { w.do(&state.SetLevel{Level: state.Level}) })
	if got := w.rowsOf("ann"); !reflect.DeepEqual(got, want) {
		t.Errorf("restored jobs %+v, takes %+v and settings %s", got.Jobs, got.Takes, got.Settings)
	}
}

func TestRestoredJobsAreArchivedAgain(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.enrol("ann", "ann")
	w.failJob("ann", "dismissed")
	w.failJob("ann", "deleted")
	w.do(dismiss("[3,2]"), &jobs.Forget{User: "ann", IDs: []string{"deleted"}})
	w.archiveAndRestore(func() {})
	w.failJob("ann", "new")
	want := w.historyPanels("ann")
	w.archiveAndRestore(func() {})

	rows := w.rowsOf("ann")
	if got := w.historyPanels("ann"); !reflect.DeepEqual(got, want) || len(rows.Jobs) != 3 {
		t.Errorf("the job history is\n%v\nwant\n%v", got, want)
	}
	if !slices.ContainsFunc(rows.Settings, func(s files.Setting) bool { return string(s.Value) == "[2]" }) {
		t.Errorf("only job 2 should be dismissed: %s", rows.Settings)
	}
}

func TestCorruptHistoryLosesOnlyItsJob(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.enrol("ann", "ann")
	w.failJob("ann", "failed")
	w.archiveAndRestore(func() { w.corrupt(historyOf("ann")) })
	if rows := w.rowsOf("ann"); len(rows.Jobs) != 1 || rows.Jobs[0].ID.Prompt != "failed" || len(rows.Takes) != 1 || w.info().Restores[0].Lost != 1 {
		t.Errorf("%+v: jobs %+v, takes %+v", w.info().Restores, rows.Jobs, rows.Takes)
	}
}

func TestRestoreRefusesAUsernameWithLeftoverJobs(t *testing.T) {
	w := ended(t)
	w.check(w.work())
	w.do(&people.Put{Name: "kim", Hash: "h"})
	w.failJob("kim", "private")
	w.do(&people.Remove{Name: "kim"})
	if _, err := w.api.Restore(w.ctx, Restoring{Course: 1, User: "ann", As: "kim"}); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("got %v", err)
	}
}
