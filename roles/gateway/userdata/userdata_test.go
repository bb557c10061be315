package userdata_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

const template = `{"id":"template"}`

func newStore(t *testing.T) (*handlertest.Workshop, *userdata.Store) {
	w, set := handlertest.New(t), &templates.Set{ByName: map[string]*templates.Template{"Rain.json": {Data: []byte(template)}}}
	return w, userdata.New(userdata.Config{
		Files: w.Tables.Files, Classroom: w.Tables.Classroom, Blobs: w.Blobs, Propose: w.Propose, Quotas: w.Quotas, Logger: w.Logger,
		Templates: func() *templates.Set { return set },
	})
}

func request(t *testing.T, line, name, body string) handlertest.Request {
	return handlertest.NewRequest(t, "ann", line, body).WithParam("file", "workflows/"+name)
}

// wantWorkflows checks the names and contents of everything that a user's workflow list shows.
func wantWorkflows(t *testing.T, s *userdata.Store, u cluster.User, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	list := handlertest.NewRequest(t, u, "GET /userdata?dir=workflows&recurse=true", "").Serve(s.ListUserdata, 200)
	for _, name := range handlertest.Decode[[]string](t, list) {
		got[name] = handlertest.NewRequest(t, u, "GET /", "").WithParam("file", "workflows/"+name).Serve(s.Read, 200)
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s has %.60q, want %.60q", u, got, want)
	}
}

func TestChangesToATemplateAffectOneUser(t *testing.T) {
	_, s := newStore(t)
	request(t, "POST /?overwrite=false", "Rain.json", "{}").Serve(s.PutUserdata, 409)
	request(t, "POST /", "Rain.json", "").WithParam("dest", "workflows/Snow.json").Serve(s.MoveUserdata, 200)
	wantWorkflows(t, s, "ann", map[string]string{"Snow.json": template})
	request(t, "POST /?overwrite=false", "Rain.json", "{}").Serve(s.PutUserdata, 200)
	request(t, "DELETE /", "Snow.json", "").Serve(s.DeleteUserdata, 204)
	wantWorkflows(t, s, "ann", map[string]string{"Rain.json": "{}"})
	wantWorkflows(t, s, "bob", map[string]string{"Rain.json": template})
}

func TestHandoutsAndCopiesOverwriteNothing(t *testing.T) {
	w, s := newStore(t)
	large := strings.Repeat("1", files.MaxInline+1)
	request(t, "POST /", "Class/01 Sun.json", large).Serve(s.PutUserdata, 200)
	w.Commit(&classroom.HandOut{Handout: classroom.Handout{Name: "Sun", Data: comfy.Pack([]byte("{}")), Size: 2}})
	for range 2 {
		_, err := s.SaveCopy(request(t, "POST /", "", "").Call, "Rain", []byte("[]"))
		handlertest.Check(t, err)
	}
	wantWorkflows(t, s, "ann", map[string]string{"Rain.json": template, "Rain (2).json": "[]", "Class/01 Sun.json": large, "Class/01 Sun (2).json": "{}"})
}

// After a 404, the frontend would save another workflow under the same name.
func TestUnavailableContentIsNotReportedAsAbsent(t *testing.T) {
	w, s := newStore(t)
	w.Commit(&files.PutDoc{User: "ann", Path: "workflows/a.json", Ref: cluster.Ref(strings.Repeat("a", 64)), Size: 1})
	request(t, "GET /", "a.json", "").Serve(s.Read, 500)
	request(t, "GET /", "b.json", "").Serve(s.Read, 404)
}

func TestValidSettingsOverridePresets(t *testing.T) {
	_, s := newStore(t)
	setting := func(u cluster.User, line, body string) handlertest.Request {
		return handlertest.NewRequest(t, u, line, body).WithParam("id", "Comfy.Notification.ShowVersionUpdates")
	}
	setting("ann", "POST /", "true").Serve(s.PutSetting, 200)
	setting("ann", "POST /", "{").Serve(s.PutSetting, 400)
	for u, want := range map[cluster.User]string{"ann": "true", "bob": "false"} {
		if got := setting(u, "GET /", "").Serve(s.Setting, 200); got != want {
			t.Errorf("%s has %s", u, got)
		}
	}
}

func TestConditionalSaveReplacesOnlyTheVersionThatWasRead(t *testing.T) {
	large := strings.Repeat("x", files.MaxInline+1)
	for _, first := range []string{"one", large} {
		_, s := newStore(t)
		save := func(name, base, body string, status int) {
			t.Helper()
			request(t, fmt.Sprint("POST /?if_checksum=", userdata.Checksum([]byte(base))), name, body).Serve(s.PutUserdata, status)
		}
		save("Pier.json", "deleted meanwhile", first, 200)
		save("Pier.json", "another version", "two", 409)
		save("Rain.json", "another version", "two", 409)
		wantWorkflows(t, s, "ann", map[string]string{"Pier.json": first, "Rain.json": template})
		save("Pier.json", first, "two", 200)
		save("Pier.json", first, "two", 200) // The first answer was lost.
		save("Pier.json", first, "three", 409)
		save("Pier.json", "two", "", 400)
		request(t, "POST /?if_checksum=", "Pier.json", "three").Serve(s.PutUserdata, 400)
		request(t, "POST /", "Rain.json", "from a program").Serve(s.PutUserdata, 200)
		wantWorkflows(t, s, "ann", map[string]string{"Pier.json": "two", "Rain.json": "from a program"})
	}
}
