package problems_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/problems"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func fail(t *testing.T, book *problems.Book, u cluster.User, line string, err error) string {
	r := handlertest.NewRequest(t, u, line, "")
	r.SetUserValue(web.UserKey, u)
	r.Fail(err)
	book.Note(r.RequestCtx)
	return string(r.Response.Body())
}

func TestProblemsHoldNoPromptsOrPasses(t *testing.T) {
	var logged bytes.Buffer
	book := problems.New(slog.New(slog.NewTextHandler(&logged, nil)), time.Now)
	refusal := comfy.NewPromptError("prompt_outputs_failed_validation", "Invalid prompt", "SECRET")
	refusal.Nodes = comfy.NodeErrors{"3": {ClassType: "KSampler", Errors: []comfy.ErrorDetail{{Type: "value_not_in_list", Message: "Value not in list", Details: "SECRET"}}}}
	response := fail(t, book, "ann", "POST /prompt", refusal)
	for _, line := range []string{"GET /view?filename=SECRET", "GET /s/SECRET", "GET /look/SECRET/history"} {
		fail(t, book, "bob", line, cluster.Errorf(cluster.NotFound, "not found"))
	}
	if all := fmt.Sprint(book.All(), logged.String()); strings.Contains(all, "SECRET") || strings.Count(all, "request failed") != 4 {
		t.Fatalf("recorded problems: %v", all)
	}
	got := book.Find("ann", "")[0]
	if got.Cure != cure.OtherChoice.Say() || !strings.Contains(got.Text, "KSampler") || !strings.Contains(response, got.ID) || len(book.Find("", got.ID)) != 1 {
		t.Errorf("recorded %+v for %s", got, response)
	}
}

func TestExpectedRefusalsAreNotProblems(t *testing.T) {
	book := problems.New(slog.New(slog.DiscardHandler), time.Now)
	fail(t, book, "ann", "GET /api/userdata/user.css", cluster.Errorf(cluster.NotFound, "not found"))
	fail(t, book, "ann", "GET /queue", cluster.Errorf(cluster.Unauthorized, "signed out"))
	fail(t, book, "ann", "POST /prompt", course.ErrEnded)
	if all := book.All(); len(all) != 0 {
		t.Errorf("recorded problems: %v", all)
	}
}

func TestEachUserKeepsTheirNewestProblems(t *testing.T) {
	var now int64
	book := problems.New(slog.New(slog.DiscardHandler), func() time.Time { return time.UnixMilli(now) })
	fail(t, book, "bob", "GET /queue", errors.New("failed"))
	for now = range int64(60) {
		fail(t, book, "ann", "GET /queue", errors.New("failed"))
	}
	if all := book.All(); len(all["bob"]) != 1 || len(all["ann"]) != 50 || all["ann"][0].At != 59 {
		t.Errorf("recorded problems: %v", all)
	}
	book.ForgetBefore(58)
	if all := book.All(); len(all) != 1 || len(all["ann"]) != 2 {
		t.Errorf("recorded problems: %v", all)
	}
}
