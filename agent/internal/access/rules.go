package access

import (
	"net/http"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/forms"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

var (
	accounts  = instructorOnly("add, rename, block, sign out or remove people")
	staff     = instructorOnly("manage assistants")
	passes    = instructorOnly("create sign-in cards, sign-in links or API tokens") // their holder can delete the participant's work
	limits    = instructorOnly("change limits")
	settings  = instructorOnly("view or change the workshop settings")
	machines  = instructorOnly("manage machines or GPUs") // a GPU that is out of service may be replaced by a rented one
	software  = instructorOnly("manage models or node packs")
	spending  = instructorOnly("manage the timetable, costs, renting, rehearsals or software")
	overnight = instructorOnly("schedule or stop overnight renders")
	course    = instructorOnly("manage the course")
	storage   = instructorOnly("manage storage")
	templates = instructorOnly("manage templates")
	services  = instructorOnly("view or change connections")
)

// routes has a rule for every route of the dashboard.
var routes = map[string]rule{
	"GET /api/status":   allowed,
	"GET /api/events":   allowed,
	"GET /api/troubles": allowed,

	"GET /api/template/thumbnail": allowed,

	"GET /api/renders":       allowed,
	"POST /api/renders/stop": allowed,

	"POST /api/do":   byBody(func(g *Guard, r *http.Request, a status.Action) error { return apply(actions, a.Verb, g, r) }),
	"POST /api/form": byBody(func(g *Guard, r *http.Request, f forms.Request) error { return apply(dialogs, f.Form, g, r) }),
	"GET /api/form":  func(g *Guard, r *http.Request) error { return apply(dialogs, r.URL.Query().Get("form"), g, r) },

	"POST /api/renting/preview": spending,

	"GET /api/workflows":     allowed,
	"POST /api/handout":      allowed,
	"POST /api/look":         allowed,
	"GET /api/pictures":      allowed,
	"GET /api/results":       allowed,
	"GET /api/result":        allowed,
	"POST /api/playback":     allowed,
	"POST /api/playback/end": allowed,
	"GET /playback":          allowed,

	"GET /api/shares":                  allowed,
	"GET /api/shares/media":            allowed,
	"GET /api/shares/markers":          allowed,
	"GET /api/shares/comments":         allowed,
	"POST /api/shares/comments":        allowed,
	"POST /api/shares/comments/remove": byBody(ownComment),
	"POST /api/shares/playlist":        allowed,
	"POST /api/shares/withdraw":        allowed, // the take and its comments stay with their owner
	"POST /api/projector":              allowed,

	"POST /api/cards":             passes,
	"POST /api/link":              passes,
	"POST /api/token":             passes,
	"POST /api/people":            accounts,
	"POST /api/people/preview":    accounts,
	"POST /api/rename":            accounts,
	"POST /api/remove":            accounts,
	"GET /api/assistants":         staff,
	"POST /api/assistants":        staff,
	"POST /api/assistants/reset":  staff,
	"POST /api/assistants/remove": staff,

	"POST /api/password": instructorOnly("change the instructor's password"),

	"GET /api/course":           course,
	"POST /api/course":          course,
	"POST /api/course/end":      course,
	"POST /api/course/defaults": course,
	"POST /api/course/reopen":   course,
	"POST /api/course/restore":  course,

	"POST /api/templates/preview":          software,
	"GET /api/templates/official":          software,
	"POST /api/templates/official/preview": software,

	"POST /api/templates/read":   templates,
	"POST /api/templates/add":    templates,
	"GET /api/templates/form":    templates,
	"POST /api/templates/form":   templates,
	"GET /api/templates/speed":   templates,
	"POST /api/templates/speed":  templates,
	"POST /api/templates/hide":   templates,
	"POST /api/templates/order":  templates,
	"POST /api/templates/remove": templates,

	"GET /api/storage":         storage,
	"POST /api/storage/free":   storage,
	"POST /api/storage/delete": storage,

	"GET /api/connections":             services,
	"POST /api/connections/test":       services,
	"POST /api/connections/save":       services,
	"POST /api/connections/disconnect": services,
	"GET /api/certificate":             services,
	"POST /api/certificate/retry":      services,
	"GET /api/backups":                 services,
	"POST /api/backups/kit":            services,
	"POST /api/backups/run":            services,
	"POST /api/backups/drill":          services,

	"GET /api/settings":         settings,
	"POST /api/settings":        settings,
	"POST /api/notify":          settings,
	"GET /api/plan":             spending,
	"POST /api/plan":            spending,
	"GET /api/models":           software,
	"POST /api/models":          software,
	"GET /api/doctor":           machines,
	"GET /api/diagnostics":      machines,
	"POST /api/log":             machines,
	"POST /api/invite":          machines,
	"POST /api/node/invite":     machines,
	"GET /api/node/only-copies": machines,
	"GET /api/takeover":         machines,
	"POST /api/takeover":        machines,
}

// actions has a rule for every verb of POST /api/do.
var actions = map[status.Verb]rule{
	status.CancelJob:     allowed,
	status.RetryJob:      allowed,
	status.FrontJobs:     allowed,
	status.NowJobs:       allowed,
	status.MoveJobs:      allowed,
	status.UnmoveJobs:    allowed,
	status.BoostPerson:   allowed,
	status.PauseQueue:    byBody(classOrPerson),
	status.ResumeQueue:   byBody(classOrPerson),
	status.SetMode:       allowed,
	status.SetClass:      allowed,
	status.SayText:       allowed,
	status.UnsayText:     allowed,
	status.LowerHand:     allowed,
	status.RecallHandout: allowed,
	status.SetLesson:     allowed,

	status.SetLooks:      instructorOnly("change whether participants are asked before their workspace is viewed"),
	status.DisablePerson: accounts,
	status.EnablePerson:  accounts,
	status.SignOutPerson: accounts,
	status.SetQuota:      limits,
	status.SetDisk:       limits,
	status.PlanDailies:   overnight,
	status.DrainNode:     machines,
	status.UndrainNode:   machines,
	status.ForgetNode:    machines,
	status.RestartWorker: machines,
	status.StopWorker:    machines,
	status.StartWorker:   machines,
	status.FreeWorker:    machines,
	status.ReleaseWorker: machines,
	status.PaidWorker:    machines,
	status.GPUWorker:     machines,
	status.AllowPack:     software,
	status.ForbidPack:    software,
}

// dialogs has a rule for every form of /api/form.
var dialogs = map[string]rule{
	"job-limit": allowed,
	"wind-down": allowed,

	"limits":    limits,
	"overnight": overnight,
	"class-day": spending,
	"new-step":  spending,
	"step":      spending,
	"budget":    spending,
	"rate":      spending,
	"price":     spending,
	"renting":   spending,
	"rent":      spending,
	"adopt":     spending,
	"downloads": software,

	"class-days": spending,
	"move-day":   spending,

	"template-title": instructorOnly("rename templates"),
}

// classOrPerson allows pausing and resuming the class or a participant, but not a GPU.
func classOrPerson(g *Guard, r *http.Request, a status.Action) error {
	if scope := state.Scope(a.Scope); scope == "" || scope == state.PauseAll || strings.HasPrefix(a.Scope, string(state.PauseUser(""))) {
		return nil
	}
	return machines(g, r)
}

type commentRequest struct {
	Share   int64 `json:"share,string"`
	Comment int64 `json:"comment,string"`
}

// ownComment refuses deleting a comment that someone else wrote.
func ownComment(g *Guard, r *http.Request, in commentRequest) (err error) {
	assistant := sharing.Staff(cluster.Actor(r.Context()))
	g.Tables.Sharing(func(t *sharing.Table, _ *files.Table) {
		share, _ := t.Share(in.Share, assistant)
		if !slices.ContainsFunc(share.Comments, func(c sharing.Comment) bool { return c.ID == in.Comment && c.Author == assistant }) {
			err = refusal("delete other people's comments")
		}
	})
	return err
}
