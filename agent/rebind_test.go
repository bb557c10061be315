package agent

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/ui"
)

// laptop is a tailnet on which everybody is the instructor's laptop.
type laptop struct{ tailnet.Network }

func (laptop) WhoIs(context.Context, string) (tailnet.Identity, error) {
	return tailnet.Identity{Node: "laptop", Name: "laptop", Login: "me@example.com"}, nil
}

// steered keeps what somebody had done.
type steered struct {
	ui.Source
	did string
}

func (s *steered) View() status.View { return status.View{} }
func (s *steered) Do(_ context.Context, actor string, a status.Action) error {
	s.did += actor + " " + string(a.Verb) + "\n"
	return nil
}

func (s *steered) Pass(context.Context, string, cluster.User, status.PassKind) (status.Pass, error) {
	s.did += "pass\n"
	return status.Pass{}, nil
}

// TestForeignNameOnTheTailnet: the instructor's browser shows a page of
// evil.example, whose name leads to the node's tailnet address by now. To the
// browser the page and the dashboard are one site.
func TestForeignNameOnTheTailnet(t *testing.T) {
	reach := &node.Reach{Net: laptop{}, Log: slog.New(slog.DiscardHandler)}
	names := sitename.Names{Machine: "mello", Tailnet: "comfyume-mello.tail1234.ts.net"}
	s := &steered{}
	h := tailnetDashboard(ui.Handler(s), names, reach, []string{"me@example.com"})
	ask := func(method, host, path string) int {
		r := httptest.NewRequest(method, "http://"+host+path, strings.NewReader(`{"verb":"pause","user":"user001"}`))
		r.Header.Set("Origin", "http://"+host)
		r.Header.Set("Sec-Fetch-Site", "same-origin")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Code
	}
	for _, host := range []string{"evil.example", "evil.example:80", "comfyume-mello.evil.example"} {
		for _, target := range []string{"POST /api/do", "POST /api/link", "POST /api/token", "POST /api/log", "GET /api/status", "GET /api/events", "GET /api/troubles?of=user001", "GET /"} {
			method, path, _ := strings.Cut(target, " ")
			if got := ask(method, host, path); got != 403 {
				t.Errorf("%s as %s: %d", target, host, got)
			}
		}
	}
	if s.did != "" {
		t.Errorf("a foreign page did %q", s.did)
	}
	for _, host := range []string{"100.64.0.7", "comfyume-mello", "comfyume-mello.tail1234.ts.net"} {
		if got := ask("POST", host, "/api/do"); got != 200 {
			t.Errorf("as %s: %d", host, got)
		}
	}
	if s.did != strings.Repeat("tailnet/me@example.com pause\n", 3) {
		t.Errorf("the instructor did %q", s.did)
	}
}
