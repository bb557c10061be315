package apiv2

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// job is one as SDKs check it: what is not known is null, not absent.
type job struct {
	ID        string    `json:"id"`
	Status    string    `json:"status"`
	Created   string    `json:"created_at"`
	Started   *string   `json:"started_at"`
	Completed *string   `json:"completed_at"`
	Expires   string    `json:"expires_at"`
	Position  *int      `json:"queue_position"`
	Progress  *progress `json:"progress"`
	Outputs   []output  `json:"outputs"`
	Error     *failure  `json:"error"`
	URLs      struct {
		Self   string `json:"self"`
		Events string `json:"events"`
		Cancel string `json:"cancel"`
	} `json:"urls"`
}

// progress is how far a running job is.
type progress struct {
	Value float64 `json:"value"` // of the whole, from 0 to 1
	Done  int     `json:"nodes_done"`
	Total int     `json:"nodes_total"`
	Node  string  `json:"current_node,omitempty"`
	Step  int     `json:"step,omitempty"`
	Steps int     `json:"steps,omitempty"`
}

// failure is why a job failed.
type failure struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Node    string `json:"node_id,omitempty"`
	Class   string `json:"class_type,omitempty"`
}

// output is a file that a job has made.
type output struct {
	Node string `json:"node_id"`
	Name string `json:"name"`
	Type string `json:"type"`
	file
	Job string `json:"job_id"`
}

// place is where a program finds the person's API: links that it follows need it whole.
type place struct{ origin, prefix string }

func at(c *web.Call) place {
	scheme := "http://"
	if web.Secure(c.RequestCtx) {
		scheme = "https://"
	}
	return place{scheme + string(c.Request.Header.Host()), c.Prefix + "/api/v2"}
}

func stamp(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano) }

func status(j *jobs.Job) string {
	switch {
	case j.State == jobs.Done:
		return "succeeded"
	case j.State == jobs.Failed:
		return "failed"
	case j.State == jobs.Cancelled:
		return "canceled"
	case j.State == jobs.Cancelling:
		return "canceling"
	case jobview.Executing(j):
		return "running"
	}
	return "queued"
}

// keptFor is said of jobs and links, which no clock ends: longer than any workshop.
const keptFor = 10 * 365 * 24 * time.Hour

// told is how a job stands now.
func (a *API) told(ctx context.Context, p place, j *jobs.Job) (*job, error) {
	out := &job{ID: j.ID.Prompt, Status: status(j), Created: stamp(j.Created), Expires: stamp(j.Created + keptFor.Milliseconds()), Outputs: []output{}}
	self := p.prefix + "/jobs/" + j.ID.Prompt
	out.URLs.Self, out.URLs.Events, out.URLs.Cancel = self, self+"/events", self+"/cancel"
	if j.Started > 0 {
		s := stamp(j.Started)
		out.Started = &s
	}
	if j.State.Waiting() && a.cfg.Turns != nil {
		if turn := a.cfg.Turns(j.ID.User)[j.ID]; turn.Position > 0 {
			out.Position = &turn.Position
		}
	}
	if !j.State.Ended() {
		return out, nil
	}
	s := stamp(j.Ended)
	out.Completed = &s
	if j.State == jobs.Failed {
		var d events.ExecutionErrorData
		row := redact.Job(ctx, a.cfg.Reader, *j)
		if err := jobview.Terminal(&row, nil).Decode(&d); err != nil {
			return nil, err
		}
		out.Error = &failure{"node_execution_error", d.ExceptionMessage, d.NodeID, d.NodeType}
	}
	entry, err := a.cfg.Reader.Entry(ctx, j)
	if err != nil {
		return nil, err
	}
	for _, node := range entry.Outputs {
		made, err := comfy.OutputFiles(node.Value)
		if err != nil {
			return nil, err
		}
		for _, one := range slices.DeleteFunc(made, comfy.OutputFile.IsInput) {
			if f, ok := a.find(j.ID.User, files.Place{Area: files.Area(one.Item.Type), Subfolder: one.Item.Subfolder, Name: one.Item.Filename}); ok {
				out.Outputs = append(out.Outputs, output{node.Key, f.Place.Name, kind(f.Place.Name), told(p, f), j.ID.Prompt})
			}
		}
	}
	return out, nil
}

// find is a file of the person's; one that was removed since is none.
func (a *API) find(u cluster.User, p files.Place) (f files.File, ok bool) {
	a.cfg.Tables.Files(func(t *files.Table) { f, ok = t.File(u, p) })
	return f, ok
}

func kind(name string) string {
	ctype, _ := web.MediaType(name)
	switch top, _, _ := strings.Cut(ctype, "/"); {
	case top == "image" || top == "video" || top == "audio" || top == "text":
		return top
	case strings.HasSuffix(name, ".latent"):
		return "latent"
	}
	return "file"
}
