package agent_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestHelpIsShownByRoleWithoutALeader(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	withVirtualPair(t, "on the standby", func(p *serverPair) {
		p.kill(p.server)
		r := p.mac.running
		p.backupsPage = backupsPage{r}
		until(p.t, "the standby to be read-only", func() bool { return p.view().Head.ReadOnly != "" })
		const participant, guide, recovery, jpeg = "user001:secret", `id="section-participant-guide"`, `id="section-replace-a-lost-server"`, "\xff\xd8\xff"
		for _, c := range []struct {
			who, address string
			status       int
			has, lacks   string
		}{
			{participant, r.door + "/user001/workshop/help", 200, guide, "Operators"},
			{participant, r.door + "/user001/workshop/help?image=film.jpg", 200, jpeg, "<html"},
			{participant, r.door + "/user001/workshop/help?topic=recovery", 200, `name="q" value="recovery"`, recovery},
			{participant, r.door + "/user001/workshop/help?image=dashboard.jpg", 404, "", jpeg},
			{participant, r.door + "/admin/api/help?topic=recovery", 403, "", recovery},
			{instructor, r.door + "/admin/api/help?topic=recovery", 200, recovery, "Developers"},
			{instructor, r.door + "/admin/api/help?image=dashboard.jpg", 200, jpeg, "<html"},
			{"token", r.site + "/api/help?topic=recovery", 200, recovery, "Developers"},
			{"", r.door + "/workshop/help?topic=participant", 200, "Sign in to read", guide},
			{"", r.door + "/workshop/help?q=take", 200, "Sign in to read", "Search results"},
			{"", r.door + "/workshop/help?image=film.jpg", 200, "Sign in to read", jpeg},
			{"", r.door + "/user001/workshop/help", 401, "", guide},
			{"", r.door + "/admin/api/help?topic=recovery", 401, "", recovery},
			{"", r.site + "/api/help?topic=recovery", 401, "", recovery},
		} {
			status, body, _ := r.ask(http.MethodGet, c.address, c.who, "")
			if status != c.status || !strings.Contains(string(body), c.has) || strings.Contains(string(body), c.lacks) {
				p.t.Errorf("%q gets %d from %s, want %d with %q and without %q: %.200q", c.who, status, c.address, c.status, c.has, c.lacks, body)
			}
		}
	})
}
