// Package capture gets a template's prompt from ComfyUI's own page, for workflows that the converter can't
// convert exactly, such as those with node packs.
//
// A tab of the instructor's ComfyUI lists the templates to capture, opens each without queueing it, and reports
// what the page would have sent. Node packs' scripts run in that tab, so its reports are untrusted (verify.go).
// The tab then opens copies with test values, which show which inputs the Film page can change (probe.go).
package capture

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/catalog"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Limits on the bodies of List and Report, in bytes.
const (
	MaxRequest = 4 << 10
	MaxReport  = 16 << 20
)

// tabTimeout is how long a tab counts as open after its last request. A background tab's timers run once a minute.
const tabTimeout = 90 * time.Second

// Service handles the routes under /workshop/capture.
type Service struct {
	*system.System
	Catalog    *catalog.Catalog
	Known      *capabilities.Known
	Instructor cluster.User

	lastRequest atomic.Int64 // Unix milliseconds
}

// TabOpen reports whether a tab is capturing templates through this gateway.
func (s *Service) TabOpen() bool {
	return s.Now().UnixMilli()-s.lastRequest.Load() < tabTimeout.Milliseconds()
}

func (s *Service) admit(c *web.Call) bool {
	if c.User != s.Instructor {
		c.Fail(cluster.Errorf(cluster.Forbidden, "Only the instructor can prepare templates."))
		return false
	}
	s.lastRequest.Store(s.Now().UnixMilli())
	return true
}

func hasFailed(c status.Capture) bool {
	return c.State == status.CaptureFailed || c.State == status.CaptureDone && c.Detail != ""
}

// entry is a template in the answer of List.
type entry struct {
	Name    string      `json:"name"`
	Title   string      `json:"title"`
	Version cluster.Ref `json:"version"`
	status.Capture
	Workflow json.RawMessage `json:"workflow,omitempty"` // only of the first that can be captured now
}

// List is POST /workshop/capture/next.
func (s *Service) List(c *web.Call) {
	var in struct {
		Retry string `json:"retry"` // a template to offer although its capture has failed
	}
	if !s.admit(c) || !c.Read(&in) {
		return
	}
	list, set, offered := []entry{}, s.Catalog.Templates.Refresh(), false
	for _, of := range s.Catalog.Statuses() {
		t := set.ByName[of.Name+".json"]
		if t == nil || of.Capture.State == "" || of.Hidden && of.Capture.State != status.CaptureDue {
			continue
		}
		e := entry{Name: of.Name, Title: of.Title, Version: t.Version(), Capture: of.Capture}
		retry := in.Retry == of.Name && hasFailed(e.Capture)
		if !offered && (retry || e.State == status.CaptureDue || e.State == status.CaptureOutdated) {
			e.Workflow, _ = t.WithoutKeys(s.Known.Info())
			offered = true
		}
		list = append(list, e)
	}
	c.Answer(map[string]any{"page": s.Catalog.PageVersion(), "templates": list})
}

// run holds the prompt and workflow of an intercepted queue request.
type run struct {
	Prompt   json.RawMessage `json:"prompt"`
	Workflow json.RawMessage `json:"workflow"`
}

// report is the body of POST /workshop/capture.
type report struct {
	Name    string      `json:"name"`
	Version cluster.Ref `json:"version"`
	Page    string      `json:"page"` // from List, when the tab was loaded

	Failure  string            `json:"failure"`  // instead of the rest
	First    json.RawMessage   `json:"first"`    // the template's prompt
	Reopened run               `json:"reopened"` // from the workflow that was queued with First
	Probes   []json.RawMessage `json:"probes"`   // their prompts; null if the page failed
}

// Report is POST /workshop/capture. Until the report has their prompts, it answers with the probes to open.
func (s *Service) Report(c *web.Call) {
	var r report
	if !s.admit(c) || !c.Read(&r) {
		return
	}
	t, info := s.Catalog.Templates.Refresh().ByName[r.Name+".json"], s.Known.Info()
	at := slices.IndexFunc(s.Catalog.Statuses(), func(of templates.Status) bool {
		return of.Name == r.Name && (of.Capture.State == status.CaptureDue || of.Capture.State == status.CaptureOutdated || hasFailed(of.Capture))
	})
	if t == nil || info == nil || at < 0 || t.Version() != r.Version || r.Page != s.Catalog.PageVersion() {
		c.Fail(cluster.Errorf(cluster.Conflict, "The template or its node packs have changed. Reload this page."))
		return
	}
	stored := classroom.TemplateCapture{Version: r.Version, Software: s.Catalog.Software(r.Name, t.Conversion(info), info)}
	probes, err := s.evaluate(t, info, &r, &stored)
	if len(probes) > 0 {
		c.Answer(map[string]any{"probes": probes})
		return
	}
	if err != nil {
		stored.Failure = cmp.Or(cluster.Plain(err.Error(), classroom.MaxCaptureFailure-10), "ComfyUI couldn't open it")
	}
	if err := cluster.Commit(c, s.Propose, &classroom.SetTemplateCapture{Name: r.Name, Capture: stored}); err != nil {
		c.Fail(err)
		return
	}
	c.Answer(struct{}{})
}

// evaluate returns the probes that the report still lacks, or else sets stored.Data. Errors complete the
// sentence "It can't be queued from the Film page, because".
func (s *Service) evaluate(t *templates.Template, info *workflow.ObjectInfo, r *report, stored *classroom.TemplateCapture) ([]json.RawMessage, error) {
	if r.Failure != "" {
		return nil, errors.New(r.Failure)
	}
	d, err := verify(t, info, r)
	if err != nil {
		return nil, err
	}
	probes := d.probes()
	if len(r.Probes) != len(probes) {
		var workflows []json.RawMessage
		for _, p := range probes {
			workflows = append(workflows, d.workflowWith(p))
		}
		return workflows, nil
	}
	result := d.conclude(probes, r.Probes)
	result.Models = modelsOf(d.graph, s.Known)
	data := comfy.Pack(rawjson.Encode(result))
	if len(data) > classroom.MaxData {
		return nil, fmt.Errorf("it is over the limit of %d kB after compression", classroom.MaxData>>10)
	}
	stored.Data = data
	return nil, nil
}
