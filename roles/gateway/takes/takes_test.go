package takes_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// newDesk gives ann one take, and returns a request body that names it.
func newDesk(t *testing.T) (*handlertest.Workshop, *takes.Desk, string) {
	w := handlertest.New(t)
	w.Commit(&files.Adopt{User: "ann", Files: []files.File{{Place: files.PlaceOf(files.Output, "rain.mp4"), Ref: w.Store([]byte("video")), Size: 5, Created: 1}}})
	d := takes.New(takes.Config{
		Tables: w.Tables, Jobs: jobview.NewReader(w.Blobs), Propose: w.Propose, Quotas: w.Quotas, Blobs: w.Blobs,
		Documents: userdata.New(userdata.Config{Files: w.Tables.Files, Classroom: w.Tables.Classroom, Templates: func() *templates.Set { return &templates.Set{} }}),
	})
	return w, d, fmt.Sprintf(`{"id":%q,"ids":[%[1]q],"mark":"star","note":"private"}`, d.All(request(t, "ann", "").Call)[0].ID)
}

func request(t *testing.T, u cluster.User, body string) handlertest.Request {
	return handlertest.NewRequest(t, u, "POST /workshop/takes", body)
}

func wantList(t *testing.T, d *takes.Desk, r handlertest.Request, want string) {
	t.Helper()
	list := handlertest.Decode[struct {
		Takes []struct{ Kind, Mark, Note string }
	}](t, r.Serve(d.List, 200))
	if got := fmt.Sprint(list.Takes); got != want {
		t.Errorf("listed %s, want %s", got, want)
	}
}

func TestTakeIsInvisibleToOtherParticipants(t *testing.T) {
	_, d, body := newDesk(t)
	id := handlertest.Decode[struct{ ID string }](t, body).ID
	for _, handler := range []func(*web.Call){d.Mark, d.Note, d.Remove, d.Take, d.Workflow, d.Again} {
		request(t, "bob", body).WithParam("take", id).Serve(handler, 404)
	}
	wantList(t, d, request(t, "bob", ""), "[]")
}

func TestRestoredTakeKeepsItsStarAndNote(t *testing.T) {
	_, d, body := newDesk(t)
	for _, handler := range []func(*web.Call){d.Mark, d.Note, d.Remove} {
		request(t, "ann", body).Serve(handler, 200)
	}
	wantList(t, d, request(t, "ann", ""), "[]")
	request(t, "ann", body).Serve(d.Restore, 200)
	wantList(t, d, request(t, "ann", ""), "[{film star private}]")
}

func TestInstructorSeesStarsButNotNotes(t *testing.T) {
	w, d, body := newDesk(t)
	request(t, "ann", body).Serve(d.Mark, 200)
	request(t, "ann", body).Serve(d.Note, 200)
	instructor, err := w.SignIn.Look(w.ViewPass("ann"))
	handlertest.Check(t, err)
	view := request(t, "ann", "")
	view.ID = instructor
	wantList(t, d, view, "[{film star }]")
}

func TestAnUnfinishedJobsTakeIsListedOnceItCanBeDownloaded(t *testing.T) {
	w, d, _ := newDesk(t)
	elsewhere := handlertest.New(t).Store([]byte("image"))
	w.Commit(
		&jobs.Submit{ID: jobs.ID{User: "bob", Prompt: "job"}, BodyHash: "h", Body: []byte("b")},
		&files.Adopt{User: "bob", Files: []files.File{{Place: files.PlaceOf(files.Output, "fog.png"), Ref: elsewhere, Size: 5, Prompt: "job"}}},
	)
	wantList(t, d, request(t, "bob", ""), "[]")
	w.Store([]byte("image"))
	wantList(t, d, request(t, "bob", ""), "[{picture  }]")
}
