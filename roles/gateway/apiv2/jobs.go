package apiv2

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/google/uuid"
	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Config of an API.
type Config struct {
	Tables interface {
		Jobs(func(*jobs.Table))
		Files(func(*files.Table))
	}
	Prompts   *prompts.Queue
	Reader    *jobview.Reader
	Media     *media.Store
	Turns     func(cluster.User) map[jobs.ID]jobs.Turn // what is expected of waiting jobs. Nil: nothing is known
	Subscribe func(func(jobs.Event)) (cancel func())   // to what running jobs say
	Holds     func(signin.Identity) bool               // whether somebody is signed in still
}

// API answers below /api/v2.
type API struct {
	cfg    Config
	closed chan struct{} // by Close

	mu      sync.Mutex
	streams map[cluster.User]int // that are open
}

// New makes an API.
func New(cfg Config) *API {
	return &API{cfg: cfg, closed: make(chan struct{}), streams: map[cluster.User]int{}}
}

// Close ends the streams, so that the gateway need not wait for them: who listened comes again.
func (a *API) Close() { close(a.closed) }

// The codes that SDKs know.
const (
	invalidRequest = "invalid_request"
	notFound       = "not_found"
)

// refuse answers in the form of this API.
func refuse(c *web.Call, status int, code, message string, details any) {
	c.SetUserValue(web.ProblemKey, cluster.Errorf(cluster.Invalid, "%s", message))
	if status == fasthttp.StatusTooManyRequests {
		c.Response.Header.Set(fasthttp.HeaderRetryAfter, "5")
	}
	web.JSON(c.RequestCtx, status, rawjson.Encode(map[string]any{"error": map[string]any{"code": code, "message": message, "details": details}}))
}

// fail likewise, with what another part of the gateway has refused.
func fail(c *web.Call, err error) {
	var p *comfy.PromptError
	switch {
	case !errors.As(err, &p):
		code := cluster.CodeOf(err)
		refuse(c, code.Status(), string(code), cluster.MessageOf(err), nil)
	case p.HTTPStatus() == fasthttp.StatusBadRequest:
		refuse(c, fasthttp.StatusUnprocessableEntity, "invalid_workflow", p.Error(), map[string]any{"node_errors": p.Nodes})
	default:
		refuse(c, p.HTTPStatus(), p.Detail.Type, p.Error(), nil)
	}
}

// Submit is POST /api/v2/jobs.
func (a *API) Submit(c *web.Call) {
	var body struct {
		Workflow json.RawMessage `json:"workflow"`
		Metadata json.RawMessage `json:"metadata"`
		Extra    json.RawMessage `json:"extra_data,omitempty"`
	}
	text := written.UTF8(c.Body)
	if err := json.Unmarshal(text, &body); err != nil || rawjson.Begins(body.Workflow) != '{' {
		message := "The request must include a workflow in API format."
		if invalid := written.CheckJSON(text); invalid != nil {
			message = "The request is " + cluster.MessageOf(invalid) + "."
		}
		refuse(c, fasthttp.StatusUnprocessableEntity, "invalid_workflow", message, nil)
		return
	}
	if !rawjson.IsNull(body.Metadata) {
		refuse(c, fasthttp.StatusUnprocessableEntity, "metadata_not_supported", "Job metadata is not supported.", nil)
		return
	}
	graph, missing := a.resolve(c.User, body.Workflow)
	if len(missing) > 0 {
		refuse(c, fasthttp.StatusUnprocessableEntity, "missing_asset", "A file used by this workflow is missing. Upload it again.", map[string]any{"missing_ids": missing})
		return
	}
	id := uuid.NewString()
	if key := c.Request.Header.Peek("Idempotency-Key"); len(key) > 0 {
		id = uuid.NewSHA1(uuid.NameSpaceOID, key).String() // ids are a person's own
		if _, used := a.row(c.User, id); used {
			refuse(c, fasthttp.StatusUnprocessableEntity, "idempotency_key_reuse", "This Idempotency-Key was already used for job "+id, nil)
			return
		}
	}
	prompt := map[string]any{"prompt": graph, "prompt_id": id, "client_id": id}
	if !rawjson.IsNull(body.Extra) {
		prompt["extra_data"] = body.Extra
	}
	if _, err := a.cfg.Prompts.Submissions().SubmitJSON(c, submit.ClientRequest(c, nil), rawjson.Encode(prompt)); err != nil {
		fail(c, err)
		return
	}
	a.answer(c, fasthttp.StatusCreated, id)
}

// row is one of the person's jobs.
func (a *API) row(u cluster.User, id string) (j jobs.Job, ok bool) {
	a.cfg.Tables.Jobs(func(t *jobs.Table) { j, ok = t.Job(jobs.ID{User: u, Prompt: id}) })
	return j, ok && !j.Hidden
}

// answer tells how a job stands.
func (a *API) answer(c *web.Call, status int, id string) {
	j, ok := a.row(c.User, id)
	if !ok {
		refuse(c, fasthttp.StatusNotFound, notFound, "Job not found.", nil)
		return
	}
	now, err := a.told(c, at(c), &j)
	if err != nil {
		fail(c, err)
		return
	}
	web.JSON(c.RequestCtx, status, rawjson.Encode(now))
}

// Job is GET /api/v2/jobs/{id}.
func (a *API) Job(c *web.Call) { a.answer(c, fasthttp.StatusOK, c.Params["id"]) }

// Cancel is POST /api/v2/jobs/{id}/cancel. One that has ended stays as it is.
func (a *API) Cancel(c *web.Call) {
	if _, ok := a.row(c.User, c.Params["id"]); ok {
		if err := a.cfg.Prompts.Cancel(c, c.User, c.Params["id"]); err != nil {
			fail(c, err)
			return
		}
	}
	a.answer(c, fasthttp.StatusOK, c.Params["id"])
}

// Workflow is GET /api/v2/jobs/{id}/workflow.
func (a *API) Workflow(c *web.Call) {
	j, ok := a.row(c.User, c.Params["id"])
	if !ok {
		refuse(c, fasthttp.StatusNotFound, notFound, "Job not found.", nil)
		return
	}
	item, err := a.cfg.Reader.Item(&j)
	item = redact.For(c).Item(item)
	if j.State.Ended() {
		var e comfy.HistoryEntry
		e, err = a.cfg.Reader.Entry(c, &j)
		item = e.Prompt
	}
	if err != nil {
		fail(c, err)
		return
	}
	c.Compressed(rawjson.Encode(map[string]any{"workflow": item.Prompt, "format": "api"}))
}

// The bounds of a page of the list.
const (
	listed     = 50
	mostListed = 100
)

// List is GET /api/v2/jobs, the newest first. Its cursor is how many came before.
func (a *API) List(c *web.Call) {
	limit, err1 := c.Number("limit", listed)
	from, err2 := c.Number("cursor", 0)
	if err1 != nil || err2 != nil || limit < 1 || limit > mostListed || from < 0 {
		refuse(c, fasthttp.StatusBadRequest, invalidRequest, "limit must be a number from 1 to 100, and cursor must come from the previous page.", nil)
		return
	}
	var rows []jobs.Job
	a.cfg.Tables.Jobs(func(t *jobs.Table) { rows = append(t.Open(c.User), t.History(c.User)...) })
	slices.SortStableFunc(rows, func(x, y jobs.Job) int { return int(y.Seq - x.Seq) })
	from = min(from, len(rows))
	end := min(from+limit, len(rows))
	type item struct {
		ID      string `json:"id"`
		Status  string `json:"status"`
		Created string `json:"create_time"`
		Updated string `json:"update_time"`
	}
	out := struct {
		Jobs []item `json:"jobs"`
		Next string `json:"next_cursor,omitempty"`
	}{Jobs: []item{}}
	for i := range rows[from:end] {
		j := &rows[from+i]
		out.Jobs = append(out.Jobs, item{j.ID.Prompt, status(j), stamp(j.Created), stamp(max(j.Created, j.Started, j.Ended))})
	}
	if end < len(rows) {
		out.Next = strconv.Itoa(end)
	}
	c.Answer(out)
}
