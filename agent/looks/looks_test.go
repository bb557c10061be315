package looks

import (
	"crypto/ed25519"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func newAPI(t *testing.T, n *node.Node) *admin.API {
	t.Helper()
	a := admin.New(&config.Config{AdminUsername: "admin"}, n, nil)
	a.Door = func() (string, error) { return "https://workshop.test", nil }
	var err error
	a.Sign, err = signin.New(signin.Config{
		Person: a.Person, People: n.Core.Machine.People, Instructor: "admin", InstructorHash: func() string { return "h" },
		Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), Logger: slog.New(slog.DiscardHandler),
		MayLook: func(cluster.User, int64) bool { return true },
	})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func post(t *testing.T, handler http.HandlerFunc, body string, wantStatus int) (answer Look) {
	t.Helper()
	w := httptest.NewRecorder()
	handler(w, httptest.NewRequestWithContext(cluster.ActedBy(t.Context(), "admin"), "POST", "/", strings.NewReader(body)))
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != wantStatus {
		t.Fatalf("%s: status %d, want %d: %s", body, w.Code, wantStatus, w.Body)
	}
	return answer
}

func TestWorkspaceOpensOnlyWithConsentAndIsRecorded(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := c.StartServer("a")
		c.Commit(n, &people.Put{Name: "ann", Hash: "h"})
		a := newAPI(t, n)
		open := Room(a, n)["POST /api/look"]
		post(t, open, `{"user":"bob"}`, 404)
		if got := post(t, open, `{"user":"ANN"}`, 200); got != (Look{User: "ann", Asked: true}) {
			t.Errorf("before consent: %+v", got)
		}
		c.Commit(n, &classroom.AllowLook{User: "ann", Until: time.Now().Add(time.Hour).UnixMilli()})
		link := post(t, open, `{"user":"ann"}`, 200).URL
		if id, err := a.Sign.Look(strings.TrimSuffix(strings.TrimPrefix(link, "https://workshop.test/look/"), "/")); err != nil || id.LooksAt() != "ann" {
			t.Errorf("%s opens the workspace of %q: %v", link, id.LooksAt(), err)
		}
		n.Core.Machine.Classroom(func(table *classroom.Table) {
			if history := table.Looks("ann").Last; len(history) != 1 || history[0].Actor != "admin" {
				t.Errorf("the access history is %+v", history)
			}
		})
	})
}

func TestProjectorPassStaysOutOfThePathAndOpensNoWorkspace(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		n := c.StartServer("a")
		a := newAPI(t, n)
		page, pass, _ := strings.Cut(post(t, Room(a, n)["POST /api/projector"], "{}", 200).URL, "#")
		if err := a.Sign.CheckProjector(pass); err != nil || page != "https://workshop.test/workshop/projector/" {
			t.Errorf("the link opens %s, and checking its pass gave %v", page, err)
		}
		if _, err := a.Sign.Look(pass); err == nil {
			t.Error("the pass opens a workspace")
		}
	})
}

func TestGPUOnlyMachineIssuesNoLinks(t *testing.T) {
	n := &node.Node{}
	for _, handler := range Room(admin.New(&config.Config{}, n, nil), n) {
		post(t, handler, "{}", 403)
	}
}
