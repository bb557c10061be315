package admin

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/internal/forks"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/options"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

// API is what a running agent is asked by the command line, and by pages for what is
// done the same way. The site has checked the token before.
type API struct {
	cfg      *config.Config
	node     *node.Node
	source   ui.Source
	archives archiveReview
	manager  *backups.Manager // may be nil
	guard    *forks.Guard     // may be nil
	taking   sync.Mutex       // two requests must not start two generations

	Site    *site.Site
	Address publicaddress.Checker // asks the usual address before a takeover

	Gateway  func() *gateway.Gateway      // this node's, nil without one
	Backups  func() *backups.Backups      // that this node keeps, nil = none
	Door     func() (string, error)       // how a gateway of the workshop is reached
	Left     func()                       // ends the agent: its node has left the workshop
	Shown    func() []config.ShownSetting // the settings as they hold now
	Accounts *accounts.Accounts           // nil without a gateway
	Sign     *signin.SignIn               // nil on a node that holds no table
}

// Services are the parts of a running agent that the API uses.
type Services struct {
	Site     *site.Site
	Options  *options.Options
	Accounts *accounts.Accounts // nil without a gateway
	Backups  *backups.Manager
	Guard    *forks.Guard                     // nil on a GPU-only machine
	Gateway  *atomic.Pointer[gateway.Gateway] // empty unless this node's gateway is running
	Left     chan<- struct{}                  // the API closes it when the node has left the workshop
}

// NewWith returns a complete API.
func NewWith(actions *Actions, source ui.Source, with Services) *API {
	return &API{
		cfg: actions.cfg, node: actions.node, Sign: actions.sign, Door: actions.address, source: source, guard: with.Guard, manager: with.Backups,
		archives: archiveReview{busy: make(chan struct{}, 1)},
		Site:     with.Site, Address: publicaddress.Member{Key: actions.node.Key}, Accounts: with.Accounts, Shown: with.Options.Shown,
		Gateway: with.Gateway.Load, Backups: with.Backups.Current, Left: sync.OnceFunc(func() { close(with.Left) }),
	}
}

// core is the table of this node, or the refusal of one that has none.
func (a *API) core() (*node.Core, error) {
	if c := a.node.Core; c != nil {
		return c, nil
	}
	return nil, cluster.Errorf(cluster.Forbidden, "changes cannot be made from a GPU-only machine; run this on a server (%s)", cure.SeeNodes.Say())
}

type submitRequest struct {
	User cluster.User `query:"user"`
	Body io.Reader    `body:"application/json"` // as for ComfyUI's POST /prompt
}

// submit passes on the gateway's reply, which is in ComfyUI's format.
func (a *API) submit(w http.ResponseWriter, r *http.Request) error {
	if _, err := a.core(); err != nil {
		return err
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, a.cfg.MaxBody))
	if err != nil {
		return cluster.Errorf(cluster.TooLarge, "the workflow exceeds the limit of %d bytes", a.cfg.MaxBody)
	}
	status, answer, err := a.queueFor(r.Context(), cluster.User(r.URL.Query().Get("user")), body)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(answer) // a reader that went away is not our failure
	return nil
}

// do is what buttons do, for the command line.
func (a *API) do(ctx context.Context, act status.Action) error {
	for i, id := range act.Jobs { // a job may be named by the beginning of its id
		j, err := a.find(id.String())
		if err != nil {
			return err
		}
		act.Jobs[i] = j.ID
	}
	return a.source.Do(ctx, cluster.Actor(ctx), act)
}

// JobList answers GET /api/jobs.
type JobList struct {
	Schema int          `json:"schema_version"`
	Jobs   []status.Job `json:"jobs"`
	More   int          `json:"more"` // open jobs beyond the list
}

type listRequest struct {
	State string       `query:"state"` // a job state, waiting or all; by default, the unfinished jobs
	User  cluster.User `query:"user"`
	Limit int          `query:"limit"`
}

// list is the open jobs, or with state= the ended ones too.
func (a *API) list(_ context.Context, in listRequest) (JobList, error) {
	v := a.source.View()
	all := append(slices.Clone(v.Queue), v.Recent...)
	state, user, limit := in.State, in.User, in.Limit
	out := JobList{Schema: status.SchemaVersion, Jobs: []status.Job{}, More: v.More}
	if limit <= 0 {
		limit = len(all)
	}
	for _, j := range all {
		wanted := state == "all" || state == string(j.State) || state == "" && !j.State.Ended() || state == "waiting" && j.State.Waiting()
		if wanted && (user == "" || user == j.User) && len(out.Jobs) < limit {
			out.Jobs = append(out.Jobs, j)
		}
	}
	return out, nil
}

// JobReport answers GET /api/job.
type JobReport struct {
	Schema  int           `json:"schema_version"`
	Job     status.Job    `json:"job"`
	Epoch   uint64        `json:"epoch"`
	Client  string        `json:"client_id"`
	Past    []string      `json:"past,omitempty"`    // workers that had it before
	Orphans []jobs.Orphan `json:"orphans,omitempty"` // results that came too late
}

type jobRequest struct {
	ID string `query:"id"` // USER/ID, an ID, or its start
}

func (a *API) job(_ context.Context, in jobRequest) (JobReport, error) {
	v := a.source.View()
	c := a.node.Core
	if c == nil {
		j, err := seen(v, in.ID)
		return JobReport{Schema: status.SchemaVersion, Job: j}, err
	}
	j, err := a.find(in.ID)
	if err != nil {
		return JobReport{}, err
	}
	out := JobReport{Schema: status.SchemaVersion, Job: dashboard.Row(&j), Epoch: j.Epoch, Client: j.ClientID}
	if j.State == jobs.Running || j.State == jobs.Storing {
		dashboard.SetProgress(&out.Job, slices.Concat(v.Workers, v.PaidWorkers), &j)
	}
	for _, p := range j.Past {
		out.Past = append(out.Past, string(p.Worker))
	}
	if r, err := seen(v, j.ID.String()); err == nil { // its place, what it waits for and how safe it is
		out.Job.Position, out.Job.Copies, out.Job.Reason = r.Position, r.Copies, r.Reason
		out.Job.Start, out.Job.Load, out.Job.Run = r.Start, r.Load, r.Run
	}
	c.Machine.Jobs(func(t *jobs.Table) { out.Orphans = t.Orphans(j.ID) })
	return out, nil
}

// seen finds a job in a view.
func seen(v status.View, id string) (status.Job, error) {
	for _, j := range append(slices.Clone(v.Queue), v.Recent...) {
		if whole := string(j.User) + "/" + j.Prompt; whole == id || len(id) >= status.MinPrefix && strings.HasPrefix(j.Prompt, id) {
			return j, nil
		}
	}
	return status.Job{}, cluster.Errorf(cluster.NotFound, "no queued or recent job matches %q", id)
}

// retry queues an ended job again and answers the new one's id.
func (a *API) retry(ctx context.Context, in jobRequest) (jobs.ID, error) {
	j, err := a.find(in.ID)
	if err != nil {
		return jobs.ID{}, err
	}
	return a.QueueAgain(ctx, j.ID)
}

func (a *API) cancel(ctx context.Context, in jobRequest) (jobs.ID, error) {
	j, err := a.find(in.ID)
	if err == nil {
		err = a.do(ctx, status.Action{Verb: status.CancelJob, User: j.ID.User, Prompt: j.ID.Prompt})
	}
	return j.ID, err
}

// find takes "user/prompt", a whole prompt id, or a beginning of one that only
// one job has.
func (a *API) find(id string) (jobs.Job, error) {
	c, err := a.core()
	if err != nil {
		return jobs.Job{}, err
	}
	user, prompt, named := strings.Cut(id, "/")
	if !named || user == "" {
		user, prompt, named = "", strings.TrimPrefix(id, "/"), false
	}
	user = string(a.Username(cluster.User(user)))
	if len(prompt) < status.MinPrefix {
		return jobs.Job{}, cluster.Errorf(cluster.Invalid, "specify a job by its ID, or at least the first %d characters of the ID", status.MinPrefix)
	}
	var whole, begins []jobs.Job
	c.Machine.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			switch {
			case named && string(j.ID.User) != user:
			case j.Hidden && j.State != jobs.Cancelled:
			case j.ID.Prompt == prompt:
				whole = append(whole, *j)
			case strings.HasPrefix(j.ID.Prompt, prompt):
				begins = append(begins, *j)
			}
			return true
		})
	})
	if len(whole) > 0 {
		begins = whole
	}
	switch len(begins) {
	case 0:
		return jobs.Job{}, cluster.Errorf(cluster.NotFound, "there is no job %q", id)
	case 1:
		return begins[0], nil
	}
	return jobs.Job{}, cluster.Errorf(cluster.Conflict, "%d jobs match %q; enter more characters of the ID, or use USER/ID", len(begins), id)
}

// UserList answers GET /api/users.
type UserList struct {
	Schema int             `json:"schema_version"`
	Users  []status.Person `json:"users"`
}

func (a *API) users(context.Context) (UserList, error) {
	return UserList{Schema: status.SchemaVersion, Users: append([]status.Person{}, a.source.View().People...)}, nil
}

// propose commits a command for the person at the keyboard.
func (a *API) propose(ctx context.Context, cmd cluster.Command) error {
	c, err := a.core()
	if err != nil {
		return err
	}
	return cluster.Commit(ctx, c.Propose.As(cluster.Actor(ctx)), cmd)
}

type queueOrder struct {
	Mode policy.Mode `json:"mode"`
}

func (a *API) mode(context.Context) (queueOrder, error) {
	c, err := a.core()
	if err != nil {
		return queueOrder{}, err
	}
	return queueOrder{cmp.Or(policy.Mode(c.Machine.Settings().Mode), policy.Default)}, nil
}

type modeRequest struct {
	Mode string `query:"mode"`
}

func (a *API) setMode(ctx context.Context, in modeRequest) (queueOrder, error) {
	if err := a.do(ctx, status.Action{Verb: status.SetMode, Mode: in.Mode}); err != nil {
		return queueOrder{}, err
	}
	return a.mode(ctx)
}

// config returns this agent's settings.
func (a *API) config(context.Context) (config.ShownSettings, error) {
	return config.ShownSettings{Schema: status.SchemaVersion, Node: a.node.Self.Name, StateDir: a.cfg.StateDir, Settings: a.Shown()}, nil
}

type logRequest struct {
	Worker cluster.WorkerID `query:"worker"`
	Lines  int              `query:"lines"` // 0 for all
}

// printed returns the end of a worker's ComfyUI log.
func (a *API) printed(ctx context.Context, in logRequest) (status.Printed, error) {
	return a.source.Printed(ctx, in.Worker, in.Lines)
}
