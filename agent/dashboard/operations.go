package dashboard

import (
	"context"
	"net/http"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

type (
	userRequest struct {
		User cluster.User `json:"user"`
	}
	jobsRequest struct {
		Jobs []jobs.ID `json:"jobs"`
	}
	cancelRequest struct {
		jobs.ID
		jobsRequest
		Followers bool `json:"followers"` // with jobs, also cancel every full render that would enter the queue after an earlier shot
	}
	moveRequest struct {
		Verb   status.Verb `json:"verb"`
		Jobs   []jobs.ID   `json:"jobs"`
		Before *jobs.ID    `json:"before"` // for move; without it the jobs go to the back
	}
	pauseRequest struct {
		Verb  status.Verb  `json:"verb"`
		Scope string       `json:"scope"` // all (the default), user/NAME or worker/ID
		User  cluster.User `json:"user"`  // instead of the scope user/NAME
		Why   string       `json:"why"`   // shown to participants
	}
	modeRequest struct {
		Mode string `json:"mode"`
	}
	classRequest struct {
		Mode  string `json:"mode"`  // free, demo, hands-off, sprint or wind-down
		Jobs  int64  `json:"n"`     // per participant, for sprint
		Until int64  `json:"until"` // for wind-down
	}
	quotaRequest struct {
		userRequest
		Queued  int64 `json:"queued"`
		Running int64 `json:"n"`       // jobs running at a time
		Minutes int64 `json:"minutes"` // of GPU time a day
	}
	diskRequest struct {
		userRequest
		Bytes int64 `json:"bytes"`
	}
	boostRequest struct {
		userRequest
		Until int64 `json:"until"` // 0 ends it
	}
	nightRequest struct {
		Night status.Night `json:"night"`
	}
	sayRequest struct {
		Text  string         `json:"text"`
		Users []cluster.User `json:"users"` // empty for everyone
	}
	retractRequest struct {
		Sent int64 `json:"until"` // when the message was sent
	}
	recallRequest struct {
		Number int64 `json:"n"` // of the handout
	}
	lessonRequest struct {
		Name string `json:"text"` // empty ends the lesson
	}
	drainRequest struct {
		Verb   status.Verb `json:"verb"`
		Node   string      `json:"node"`   // a machine's name or ID
		Within int64       `json:"within"` // milliseconds until running jobs move elsewhere; 0 lets them finish
	}
	forgetRequest struct {
		Node         string `json:"node"`
		AbandonFiles int64  `json:"n"` // confirms how many files may be lost with it
	}
	workerRequest struct {
		Verb   status.Verb      `json:"verb"`
		Worker cluster.WorkerID `json:"worker"`
	}
	packRequest struct {
		Pack string `json:"pack"`
	}
	allowRequest struct {
		packRequest
		Form string `json:"form"` // the start of the scripts' checksum, if there are several versions
	}
	logRequest struct {
		Worker cluster.WorkerID `json:"worker"`
		Lines  int              `json:"lines"` // 0 for all
	}
	followRequest struct {
		Patches bool `query:"patches"` // for the dashboard's own page, whose format may change
	}
	troublesRequest struct {
		Of string `query:"of"` // a username or error ID
	}
)

// actions are the verbs of POST /api/do.
func (v *Core) actions() api.Table {
	pause, move, drain, worker, paid := action(v.pause), action(v.move), action(v.drain), action(v.commandWorker), action(v.setPaidOnly)
	front := func(ctx context.Context, in jobsRequest) error {
		return moved(v.proposer(ctx).Propose(ctx, &jobs.Front{IDs: in.Jobs}))
	}
	now := func(ctx context.Context, in jobsRequest) error {
		return moved(v.proposer(ctx).Propose(ctx, &jobs.Now{IDs: in.Jobs}))
	}
	commanded := state.Asked("", "")
	return api.Table{
		api.Op("jobs.cancel", "cancel", api.Staff, action(v.cancel), "Cancel one job, or a list of jobs.", &jobs.Cancel{}),
		api.Op("jobs.retry", "retry", api.Staff, action(v.retry), "Queue a finished job again.", &jobs.Submit{}).Needs("user", "prompt_id"),
		api.Op("jobs.front", "front", api.Staff, action(front), "Move jobs to the front.", &jobs.Front{}).Needs("jobs"),
		api.Op("jobs.run-now", "now", api.Staff, action(now), "Move jobs to the front, and interrupt running jobs for them.", &jobs.Now{}).Needs("jobs"),
		api.Op("jobs.move", "move", api.Staff, move, "Move jobs ahead of another.", &jobs.Move{}).Needs("jobs"),
		api.Op("jobs.unmove", "unmove", api.Staff, move, "Return jobs to their original positions.", &jobs.Move{}).Needs("jobs"),

		api.Op("queue.pause", "pause", api.Staff, pause, "Pause the class, a participant or a GPU. Assistants can't pause a GPU.", &state.SetPause{}),
		api.Op("queue.resume", "resume", api.Staff, pause, "End a pause. Assistants can't resume a GPU.", &state.SetPause{}),
		api.Op("queue.set-order", "mode", api.Staff, action(v.setOrder), "Set the queue order.", &state.SetMode{}).Needs("mode"),
		api.Op("queue.set-class-mode", "class", api.Staff, action(v.setClass), "Set the class mode.", &state.SetClass{}).Needs("mode"),
		api.Op("queue.set-overnight", "dailies", api.Overnight, action(v.planNight), "Schedule overnight renders, or stop them if night is omitted.", &dailies.SetNight{}),
		api.Op("queue.prioritise", "boost", api.Staff, action(v.prioritise), "Start a participant's jobs first.", &state.SetBoost{}, &jobs.Move{}).Needs("user"),

		commits(v, "limits.set-jobs", "quota", api.Limits, "Set a participant's job limits, or everyone's. 0 is no limit.", func(in quotaRequest) *state.SetQuota {
			return &state.SetQuota{Quota: state.Quota{User: in.User, Queued: in.Queued, Running: in.Running, Minutes: in.Minutes}}
		}),
		commits(v, "limits.set-storage", "disk", api.Limits, "Set a participant's storage quota, or everyone's. 0 is no limit.",
			func(in diskRequest) *state.SetDisk { return &state.SetDisk{User: in.User, Bytes: in.Bytes} }),
		commits(v, "people.block", "disable", api.Accounts, "Block a participant.",
			func(in userRequest) *people.Disable { return &people.Disable{Name: in.User} }).Needs("user"),
		commits(v, "people.unblock", "enable", api.Accounts, "Unblock a participant.",
			func(in userRequest) *people.Disable { return &people.Disable{Name: in.User, Undo: true} }).Needs("user"),
		api.Op("people.sign-out", "signout", api.Accounts, action(v.signOut), "End a participant's sessions, links and API tokens.", &people.EndPass{}).Needs("user"),

		api.Op("class.announce", "say", api.Staff, action(v.say), "Send a message.", &classroom.Say{}).Needs("text"),
		commits(v, "class.retract", "unsay", api.Staff, "Retract a message.",
			func(in retractRequest) *classroom.Say { return &classroom.Say{Undo: in.Sent} }).Needs("until"),
		commits(v, "class.lower-hand", "hand", api.Staff, "Lower a participant's hand.",
			func(in userRequest) *classroom.RaiseHand { return &classroom.RaiseHand{User: in.User, Undo: true} }),
		commits(v, "handouts.retract", "recall", api.Staff, "Retract a handout.",
			func(in recallRequest) *classroom.Recall { return &classroom.Recall{Number: in.Number} }).Needs("n"),
		commits(v, "class.set-lesson", "lesson", api.Staff, "Start or end a lesson.", func(in lessonRequest) *classroom.SetLesson {
			return &classroom.SetLesson{Name: cluster.Visible(in.Name), Undo: in.Name == ""}
		}),
		api.Op("class.set-view-consent", "looks", api.Instructor("change whether participants are asked before their workspace is viewed"), action(v.setLooks),
			"Ask before viewing a workspace (mode ask), or don't (mode told).", &classroom.SetLooks{}).Needs("mode"),

		api.Op("machines.pause", "drain", api.Machines, drain, "Stop giving a machine new jobs.", &state.DrainNode{}).Needs("node"),
		api.Op("machines.resume", "undrain", api.Machines, drain, "Give a machine jobs again.", &state.DrainNode{}).Needs("node"),
		api.Op("machines.remove", "forget", api.Machines, action(v.forget), "Remove an offline machine.", &state.LeaveNode{}).Needs("node"),
		api.Op("gpus.restart", "restart-worker", api.Machines, worker, "Restart a GPU's ComfyUI.", commanded).Needs("worker"),
		api.Op("gpus.stop", "stop-worker", api.Machines, worker, "Stop a GPU's ComfyUI.", commanded).Needs("worker"),
		api.Op("gpus.start", "start-worker", api.Machines, worker, "Start a GPU's ComfyUI.", commanded).Needs("worker"),
		api.Op("gpus.free-memory", "free-worker", api.Machines, worker, "Unload a GPU's models.", commanded).Needs("worker"),
		api.Op("gpus.release", "release-worker", api.Machines, worker, "Return a GPU to service.", commanded).Needs("worker"),
		api.Op("gpus.reserve", "paid-worker", api.Machines, paid, "Reserve a worker for jobs that only call a paid service.", &state.SetPaidOnly{}).Needs("worker"),
		api.Op("gpus.unreserve", "gpu-worker", api.Machines, paid, "Make a reserved worker a GPU again.", &state.SetPaidOnly{}).Needs("worker"),

		api.Op("packs.allow-scripts", "allow-pack", api.Software, action(v.allowPack), "Allow a node pack's browser scripts.", &models.SetPack{}).Needs("pack"),
		commits(v, "packs.block-scripts", "forbid-pack", api.Software, "Block a node pack's browser scripts.",
			func(in packRequest) *models.SetPack { return &models.SetPack{Name: in.Pack} }).Needs("pack"),
	}
}

func action[In any](run func(context.Context, In) error) api.Handler {
	return api.Verb(func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, run(ctx, in) })
}

// commits declares an action that commits one command.
func commits[In any, C cluster.Command](v *Core, name, verb string, who api.Access, summary string, build func(In) C) api.Operation {
	run := func(ctx context.Context, in In) error { return v.commit(ctx, build(in)) }
	op := api.Op(name, verb, who, action(run), summary)
	if command := build(*new(In)); state.AuditWords(command.Kind()) != nil {
		op.Log = []cluster.Command{command}
	}
	return op
}

// Operations returns the actions, and the routes that package ui serves.
func Operations(source ui.Source) api.Table {
	routes := ui.SourceRoutes(source)
	do := func(ctx context.Context, a status.Action) (struct{}, error) {
		return struct{}{}, source.Do(ctx, cluster.Actor(ctx), a)
	}
	return append(api.Verbs("POST /api/do", "verb", readAction, do, new(Core).actions()),
		builtIn[api.None, status.View](routes, "status.get", "GET /api/status", api.Staff, "", "Get everything that the dashboard shows."),
		builtIn[followRequest, string](routes, "status.follow", "GET /api/events", api.Staff, "text/event-stream",
			"Follow the status: a snapshot, then changes, at most four times a second."),
		builtIn[troublesRequest, status.Troubles](routes, "status.errors", "GET /api/troubles", api.Staff, "", "List rejected requests and failed jobs.").Needs("of"),
		builtIn[logRequest, status.Printed](routes, "gpus.log", "POST /api/log", api.Machines, "", "Get the end of a ComfyUI's log.").Needs("worker"),
		builtIn[userRequest, status.Pass](routes, "people.link", "POST /api/link", api.Passes, "", "Create a sign-in link. Without a user it opens the instructor's workspace.", &people.Give{}, &people.Put{}),
		builtIn[userRequest, status.Pass](routes, "people.token", "POST /api/token", api.Passes, "", "Create an API token. Without a user it is for the instructor's workspace.", &people.Give{}, &people.Put{}),
	)
}

// readAction ignores harmless unknown fields only for the instructor, as in the releases.
func readAction(w http.ResponseWriter, r *http.Request) (status.Action, error) {
	if signin.Asker(r.Context()).Assistant {
		return api.Read[status.Action](w, r)
	}
	return ui.ReadAction(w, r)
}

func builtIn[In, Out any](routes ui.Room, name, route string, who api.Access, media, summary string, log ...cluster.Command) api.Operation {
	return api.Op(name, route, who, api.Raw[In, Out](media, func(w http.ResponseWriter, r *http.Request) error {
		routes[route](w, r)
		return nil
	}), summary, log...)
}
