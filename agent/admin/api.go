package admin

import (
	"cmp"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// API is what a running agent is asked by the command line, and by pages for what is
// done the same way. The site has checked the token before.
type API struct {
	cfg    *config.Config
	node   *node.Node
	source ui.Source

	Gateway  func() *gateway.Gateway      // this node's, nil without one
	Backups  func() *backups.Backups      // that this node keeps, nil = none
	Door     func() (string, error)       // how a gateway of the workshop is reached
	Left     func()                       // ends the agent: its node has left the workshop
	Shown    func() []config.ShownSetting // the settings as they hold now
	Accounts *accounts.Accounts           // nil without a gateway
	Sign     *signin.SignIn               // nil on a node that holds no table
}

// New answers for a node, and for what its dashboard shows.
func New(cfg *config.Config, n *node.Node, source ui.Source) *API {
	return &API{cfg: cfg, node: n, source: source}
}

// core is the table of this node, or the refusal of one that has none.
func (a *API) core() (*node.Core, error) {
	if c := a.node.Core; c != nil {
		return c, nil
	}
	return nil, cluster.Errorf(cluster.Forbidden, "changes cannot be made from a GPU-only machine; run this on a server (%s)", cure.SeeNodes.Say())
}

func (a *API) submit(w http.ResponseWriter, r *http.Request) {
	if _, err := a.core(); err != nil {
		site.Refuse(w, err)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, a.cfg.MaxBody))
	if err != nil {
		site.Refuse(w, cluster.Errorf(cluster.TooLarge, "the workflow exceeds the limit of %d bytes", a.cfg.MaxBody))
		return
	}
	status, answer, err := a.queueFor(cluster.ActedBy(r.Context(), site.Actor(r)), cluster.User(r.URL.Query().Get("user")), body)
	if err != nil {
		site.Refuse(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(answer) // a reader that went away is not our failure
}

// do is what buttons do, for the command line.
func (a *API) do(w http.ResponseWriter, r *http.Request) {
	var act status.Action
	if err := site.Decode(w, r, &act); err != nil {
		site.Refuse(w, err)
		return
	}
	for i, id := range act.Jobs { // a job may be named by the beginning of its id
		j, err := a.find(id.String())
		if err != nil {
			site.Refuse(w, err)
			return
		}
		act.Jobs[i] = j.ID
	}
	if err := a.source.Do(r.Context(), site.Actor(r), act); err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, struct{}{})
}

// JobList answers GET /api/jobs.
type JobList struct {
	Schema int          `json:"schema_version"`
	Jobs   []status.Job `json:"jobs"`
	More   int          `json:"more"` // open jobs beyond the list
}

// list is the open jobs, or with state= the ended ones too.
func (a *API) list(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	v := a.source.View()
	all := append(slices.Clone(v.Queue), v.Recent...)
	state, user := q.Get("state"), cluster.User(q.Get("user"))
	out := JobList{Schema: status.SchemaVersion, Jobs: []status.Job{}, More: v.More}
	limit, err := strconv.Atoi(q.Get("limit"))
	if err != nil || limit <= 0 {
		limit = len(all)
	}
	for _, j := range all {
		wanted := state == "all" || state == string(j.State) || state == "" && !j.State.Ended() || state == "waiting" && j.State.Waiting()
		if wanted && (user == "" || user == j.User) && len(out.Jobs) < limit {
			out.Jobs = append(out.Jobs, j)
		}
	}
	site.Answer(w, http.StatusOK, out)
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

func (a *API) job(w http.ResponseWriter, r *http.Request) {
	v := a.source.View()
	c := a.node.Core
	if c == nil {
		j, err := seen(v, r.URL.Query().Get("id"))
		if err != nil {
			site.Refuse(w, err)
			return
		}
		site.Answer(w, http.StatusOK, JobReport{Schema: status.SchemaVersion, Job: j})
		return
	}
	j, err := a.find(r.URL.Query().Get("id"))
	if err != nil {
		site.Refuse(w, err)
		return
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
	site.Answer(w, http.StatusOK, out)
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
func (a *API) retry(w http.ResponseWriter, r *http.Request) {
	j, err := a.find(r.URL.Query().Get("id"))
	if err != nil {
		site.Refuse(w, err)
		return
	}
	id, err := a.QueueAgain(cluster.ActedBy(r.Context(), site.Actor(r)), j.ID)
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, id)
}

func (a *API) cancel(w http.ResponseWriter, r *http.Request) {
	j, err := a.find(r.URL.Query().Get("id"))
	if err == nil {
		err = a.source.Do(r.Context(), site.Actor(r), status.Action{Verb: status.CancelJob, User: j.ID.User, Prompt: j.ID.Prompt})
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, j.ID)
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

func (a *API) users(w http.ResponseWriter, _ *http.Request) {
	v := a.source.View()
	site.Answer(w, http.StatusOK, UserList{Schema: status.SchemaVersion, Users: append([]status.Person{}, v.People...)})
}

// propose commits a command for the person at the keyboard.
func (a *API) propose(r *http.Request, cmd cluster.Command) error {
	c, err := a.core()
	if err != nil {
		return err
	}
	return cluster.Commit(r.Context(), c.Propose.As(site.Actor(r)), cmd)
}

// mode chooses the queue's mode, or says what it is.
func (a *API) mode(w http.ResponseWriter, r *http.Request) {
	c, err := a.core()
	if err == nil && r.Method == http.MethodPost {
		err = a.source.Do(r.Context(), site.Actor(r), status.Action{Verb: status.SetMode, Mode: r.URL.Query().Get("mode")})
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, struct {
		Mode policy.Mode `json:"mode"`
	}{cmp.Or(policy.Mode(c.Machine.Settings().Mode), policy.Default)})
}

// config is what this agent was started with.
func (a *API) config(w http.ResponseWriter, _ *http.Request) {
	site.Answer(w, http.StatusOK, config.ShownSettings{Schema: status.SchemaVersion, Node: a.node.Self.Name, StateDir: a.cfg.StateDir, Settings: a.Shown()})
}

// printed is what a worker's ComfyUI printed last.
func (a *API) printed(w http.ResponseWriter, r *http.Request) {
	lines, _ := strconv.Atoi(r.URL.Query().Get("lines")) // 0 is all
	p, err := a.source.Printed(r.Context(), cluster.WorkerID(r.URL.Query().Get("worker")), lines)
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, p)
}

// Routes is everything the site serves once the node is open.
func Routes(a *API, dashboard http.Handler, metrics prometheus.Gatherer) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", dashboard)
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	for pattern, h := range map[string]http.HandlerFunc{
		"POST /api/act":                   a.do,
		"POST /api/submit":                a.submit,
		"GET /api/jobs":                   a.list,
		"GET /api/job":                    a.job,
		"POST /api/job/cancel":            a.cancel,
		"POST /api/job/retry":             a.retry,
		"GET /api/users":                  a.users,
		"POST /api/users":                 a.addUser,
		"POST /api/users/{name}/disable":  a.disableUser,
		"POST /api/users/{name}/password": a.password,
		"POST /api/users/{name}/link":     a.givePass(status.PassLink),
		"GET /api/users/{name}/token":     a.tokens,
		"POST /api/users/{name}/token":    a.givePass(status.PassToken),
		"POST /api/users/{name}/signout":  a.signOut,
		"GET /api/queue/mode":             a.mode,
		"POST /api/queue/mode":            a.mode,
		"GET /api/worker/log":             a.printed,
		"GET /api/config":                 a.config,
		"POST /api/node/forget":           a.forget,
		"POST /api/node/leave":            a.leave,
		"GET /api/raft/take":              a.forecast,
		"POST /api/raft/take":             a.take,
		"POST /api/raft/transfer":         a.transfer,
		"GET /api/raft/salvage":           a.leftBehind,
		"POST /api/raft/salvage":          a.salvage,
		"GET /api/raft/snapshot":          a.saveSnapshot,
		"POST /api/raft/snapshot":         a.restoreSnapshot,
		"POST /api/import/v1":             a.v1Begin,
		"GET /api/import/v1/file":         a.v1File,
		"POST /api/import/v1/file":        a.v1File,
		"POST /api/import/v1/settings":    a.v1Settings,
		"POST /api/import/v1/done":        a.v1Done,
		"GET /api/backup":                 a.backupVerb(backups.List),
		"POST /api/backup/init":           a.backupVerb(backups.Prepare),
		"POST /api/backup/run":            a.backupVerb(backups.Make),
		"POST /api/backup/verify":         a.backupVerb(backups.Verify),
		"POST /api/backup/restore":        a.backupVerb(a.restoreBackup),
		"POST /api/backup/drill":          a.backupVerb(backups.Prove),
		"POST /api/backup/files":          a.bringFiles,
		"GET /api/backup/status":          a.backupVerb(backups.Status),
	} {
		mux.HandleFunc(pattern, a.anyCase(h))
	}
	return mux
}
