package admin_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/handouts"
	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/operator"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// site is a server's admin API and dashboard, with the participants ann and bob.
type site struct {
	t        *testing.T
	node     *node.Node
	handler  http.Handler
	retried  []jobs.ID
	passes   []cluster.User
	handouts []string
}

func newSite(t *testing.T, c *nodetest.Cluster) *site {
	s := &site{t: t, node: serverWithJobs(c)}
	c.Commit(s.node, &state.SetLevel{Level: state.Level})
	source := &dashboard.Core{Node: s.node, Now: time.Now}
	source.Retry = func(_ context.Context, id jobs.ID) (jobs.ID, error) {
		s.retried = append(s.retried, id)
		return id, nil
	}
	source.Give = func(_ context.Context, u cluster.User, _ status.PassKind) (status.Pass, error) {
		s.passes = append(s.passes, u)
		return status.Pass{}, nil
	}
	handOut := func(_ context.Context, _ peer.Verb, in, _ any) error {
		s.handouts = append(s.handouts, fmt.Sprint(reflect.ValueOf(in).FieldByName("Users")))
		return nil
	}
	cfg := &config.Config{Roles: s.node.Self.Roles, AdminUsername: "admin", Logger: slog.New(slog.DiscardHandler)}
	api := admin.New(cfg, s.node, source)
	api.Backups = func() *backups.Backups { return nil }
	board := ui.Handler(source, dashboard.Operations(source).Room(), handouts.Room(handOut), new(operator.Operator).Room(), new(models.Models).Room())
	s.handler = admin.Routes(api, board, prometheus.NewRegistry())
	return s
}

func (s *site) post(path, body string, wantStatus int) string {
	s.t.Helper()
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, httptest.NewRequestWithContext(cluster.ActedBy(s.t.Context(), "admin"), http.MethodPost, path, strings.NewReader(body)))
	if w.Code != wantStatus {
		s.t.Errorf("%s %s: status %d, want %d: %s", path, body, w.Code, wantStatus, w.Body)
	}
	return w.Body.String()
}

// usersWhere lists the participants for whom a condition holds.
func usersWhere(holds func(cluster.User) bool) []cluster.User {
	return slices.DeleteFunc([]cluster.User{"ann", "bob"}, func(u cluster.User) bool { return !holds(u) })
}

func (s *site) paused(u cluster.User) bool {
	return slices.ContainsFunc(s.node.Core.Machine.Settings().Pauses, func(p state.Pause) bool { return p.Scope == state.PauseAll || p.Scope == state.PauseUser(u) })
}

func (s *site) blocked(u cluster.User) (blocked bool) {
	s.node.Core.Machine.People(func(t *people.Table) {
		p, _ := t.Person(u)
		blocked = p.Disabled
	})
	return blocked
}

// audited reports whether the newest line of the activity log names the user.
func (s *site) audited(u cluster.User) bool {
	lines := (&dashboard.Core{Node: s.node, Now: time.Now}).View().Audit
	return len(lines) > 0 && strings.Contains(lines[0].What, string(u))
}

const annsJob = `,"jobs":[{"user":"Ann","prompt_id":"aaaaaaaa12"}]`

// personalVerbs are the verbs that can apply to one person. Every other verb must refuse a name.
var personalVerbs = map[status.Verb]struct {
	fields   string
	before   func(cluster.User) cluster.Command // committed for each participant
	affected func(*site, cluster.User) bool
}{
	status.PauseQueue: {affected: (*site).paused},
	status.ResumeQueue: {
		before:   func(u cluster.User) cluster.Command { return &state.SetPause{Scope: state.PauseUser(u)} },
		affected: func(s *site, u cluster.User) bool { return !s.paused(u) },
	},
	status.DisablePerson: {affected: (*site).blocked},
	status.EnablePerson: {
		before:   func(u cluster.User) cluster.Command { return &people.Disable{Name: u} },
		affected: func(s *site, u cluster.User) bool { return !s.blocked(u) },
	},
	status.SignOutPerson: {affected: (*site).audited},
	status.BoostPerson:   {fields: `,"until":99999999999999`, affected: (*site).audited},
	status.SetQuota:      {fields: `,"queued":3`, affected: func(s *site, u cluster.User) bool { return s.node.Core.Machine.Settings().Quota(u).Queued == 3 }},
	status.SetDisk:       {fields: `,"bytes":3`, affected: func(s *site, u cluster.User) bool { return s.node.Core.Machine.Settings().Quota(u).Bytes == 3 }},
	status.LowerHand: {
		before: func(u cluster.User) cluster.Command { return &classroom.RaiseHand{User: u} },
		affected: func(s *site, u cluster.User) (up bool) {
			s.node.Core.Machine.Classroom(func(t *classroom.Table) { _, up = t.Hand(u) })
			return !up
		},
	},
	status.SayText: {fields: `,"text":"Hello"`, affected: func(s *site, u cluster.User) (told bool) {
		s.node.Core.Machine.Classroom(func(t *classroom.Table) {
			told = slices.ContainsFunc(t.Said(), func(m classroom.Said) bool { return len(m.To) == 0 || slices.Contains(m.To, u) })
		})
		return told
	}},
	status.CancelJob: {fields: annsJob, affected: (*site).audited},
	status.FrontJobs: {fields: annsJob, affected: (*site).audited},
	status.NowJobs:   {fields: annsJob, affected: (*site).audited},
	status.MoveJobs:  {fields: annsJob, affected: (*site).audited},
	status.UnmoveJobs: {fields: annsJob, before: func(u cluster.User) cluster.Command {
		return &jobs.Front{IDs: []jobs.ID{{User: u, Prompt: "aaaaaaaa12"}}}
	}, affected: (*site).audited},
	status.RetryJob: {fields: `,"prompt_id":"aaaaaaaa12"`, affected: func(s *site, u cluster.User) bool {
		return slices.ContainsFunc(s.retried, func(id jobs.ID) bool { return id.User == u })
	}},
}

var (
	actionRoutes = []string{"/api/do", "/api/act"}
	namesForAnn  = []string{`"user":"ANN"`, `"users":["ANN"]`, `"scope":"user/ANN"`}
)

func TestActionThatNamesAPersonAppliesOnlyToThem(t *testing.T) {
	for verb, test := range personalVerbs {
		t.Run(string(verb), func(t *testing.T) {
			for _, route := range actionRoutes {
				for _, name := range namesForAnn {
					nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
						s := newSite(t, c)
						if test.before != nil {
							if _, err := s.node.Core.Propose.As("admin").Propose(t.Context(), test.before("ann"), test.before("bob")); err != nil {
								t.Fatal(err)
							}
						}
						body := fmt.Sprintf(`{"verb":%q,%s%s}`, verb, name, test.fields)
						s.post(route, body, http.StatusOK)
						if got := usersWhere(func(u cluster.User) bool { return test.affected(s, u) }); !slices.Equal(got, []cluster.User{"ann"}) {
							t.Errorf("%s %s affected %v", route, body, got)
						}
					})
				}
			}
		})
	}
}

func TestOtherActionsRefuseAName(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := newSite(t, c)
		for _, verb := range status.Verbs() {
			if _, personal := personalVerbs[verb]; personal {
				continue
			}
			for _, route := range actionRoutes {
				for _, name := range namesForAnn {
					if got := s.post(route, fmt.Sprintf(`{"verb":%q,%s}`, verb, name), http.StatusBadRequest); !strings.Contains(got, "individual participants") {
						t.Errorf("%s %s with %s: %s", route, verb, name, got)
					}
				}
			}
		}
	})
}

func TestConflictingNamesAreRefused(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := newSite(t, c)
		for _, route := range actionRoutes {
			for _, body := range []string{
				`{"verb":"pause","user":"ann","scope":"all"}`, `{"verb":"resume","user":"ann","scope":"worker/a/0"}`,
				`{"verb":"pause","user":"ann","scope":"user/bob"}`, `{"verb":"pause","users":["ann","bob"]}`,
				`{"verb":"quota","users":["ann","bob"],"queued":1}`, `{"verb":"quota","users":[""],"queued":1}`, `{"verb":"disk","scope":"user/","bytes":1}`,
				`{"verb":"disable","user":"ann","users":["bob"]}`, `{"verb":"cancel","user":"bob"` + annsJob + `}`,
			} {
				s.post(route, body, http.StatusBadRequest)
			}
			s.post(route, `{"verb":"pause","user":"eve"}`, http.StatusNotFound)
		}
		if got := s.node.Core.Machine.Settings(); len(got.Pauses)+len(got.Quotas) > 0 {
			t.Errorf("refused actions changed the settings: %+v", got)
		}
	})
}

func TestActionsDoNotIgnoreAJobGPUOrMachine(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := newSite(t, c)
		for _, route := range actionRoutes {
			for _, body := range []string{
				`{"verb":"pause","worker":"a/0"}`, `{"verb":"pause","node":"a"}`, `{"verb":"resume","scope":"all","worker":"a/0"}`,
				`{"verb":"pause","user":"ann"` + annsJob + `}`, `{"verb":"boost","user":"ann","prompt_id":"aaaaaaaa12"}`,
				`{"verb":"drain","node":"a","worker":"a/0"}`, `{"verb":"class","mode":"demo","scope":"worker/a/0"}`,
				`{"verb":"pause","user":"ann","worker":"a/0"}`, `{"verb":"pause","scope":"worker/a/0"` + annsJob + `}`,
				`{"verb":"pause","scope":"worker/a/0","worker":"a/1"}`, `{"verb":"drain","node":"a","prompt_id":"aaaaaaaa12"}`,
			} {
				if got := s.post(route, body, http.StatusBadRequest); !strings.Contains(got, "can't be limited") {
					t.Errorf("%s %s: %s", route, body, got)
				}
			}
			s.post(route, `{"verb":"pause","scope":"worker/a/0","worker":"a/0","node":"a"}`, http.StatusOK)
			s.post(route, `{"verb":"disable","user":"bob","node":"a"}`, http.StatusOK)
		}
	})
}

func TestUnusedFieldsThatNameNobodyAreIgnored(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := newSite(t, c)
		for _, route := range actionRoutes {
			s.post(route, `{"verb":"class","mode":"demo","user":"","users":[],"scope":"all","why":"Lunch","n":2}`, http.StatusOK)
			s.post(route, `{"verb":"pause","user":"ann","users":["ANN"],"scope":"user/Ann","text":"Lunch"}`, http.StatusOK)
		}
		s.post("/api/do", `{"verb":"pause","users":null,"request_id":7}`, http.StatusOK)
	})
}

func TestOtherRoutesDoNotIgnoreAName(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := newSite(t, c)
		for _, name := range []string{`"user":"ann"`, `"users":["ann"]`} {
			// The body is refused before its verb is read, so this holds for every verb.
			for _, route := range []string{"/api/plan", "/api/models", "/api/backup/restore", "/api/backup/run"} {
				s.post(route, "{"+name+"}", http.StatusBadRequest)
			}
			s.post("/api/handout", `{"from":"a.json",`+name+"}", http.StatusOK)
		}
		if want := []string{"[ann]", "[ann]"}; !slices.Equal(s.handouts, want) {
			t.Errorf("handouts went to %v, want %v", s.handouts, want)
		}
		for _, route := range []string{"/api/link", "/api/token"} {
			s.post(route, `{"user":"ANN"}`, http.StatusOK)
			s.post(route, `{"users":["ann"]}`, http.StatusBadRequest) // Without "user", it would open the instructor's workspace.
		}
		if want := []cluster.User{"ann", "ann"}; !slices.Equal(s.passes, want) {
			t.Errorf("passes were made for %q, want %q", s.passes, want)
		}
	})
}

func TestUnknownFieldsThatWouldLimitAnActionAreRefused(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		s := newSite(t, c)
		for _, field := range []string{`"name":"ann"`, `"username":"ann"`, `"userId":7`, `"names":["ann"]`, `"machine":"a"`, `"job":{}`, `"dry_run":true`, `"dryRun":1`, `"undo":true`} {
			for _, route := range []string{"/api/do", "/api/act", "/api/link", "/api/token"} {
				s.post(route, `{"verb":"pause",`+field+"}", http.StatusBadRequest)
				s.post(route, `{"verb":"disable","user":"bob",`+field+"}", http.StatusBadRequest)
			}
		}
		if s.paused("bob") || s.blocked("bob") || len(s.passes) > 0 {
			t.Error("a refused request took effect")
		}
		s.post("/api/do", `{"verb":"pause","User":"ann","name":"","dry_run":false,"user_agent":"curl"}`, http.StatusOK)
	})
}
