// Package capture gets a template's prompt from ComfyUI's own page, for workflows that the converter can't
// convert exactly, such as those with node packs.
//
// A tab of the instructor's ComfyUI lists the templates to capture, opens each without queueing it, and reports
// what the page would have sent. Node packs' scripts run in that tab, so its reports are untrusted (verify.go).
// The tab then opens copies with test values, which show which inputs the Film page can change (probe.go).
package capture

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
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

// Workshop describes the nodes and scripts that pages get.
type Workshop interface {
	Info() *workflow.ObjectInfo
	PackScripts() (scripts []string, version string)
	// BlockedPack names the pack of a class if it has scripts that pages don't get, or returns "".
	BlockedPack(*workflow.Class) string
	// ModelFolder returns the folder that an input chooses from, or "" if that is unknown.
	ModelFolder(class, input string) string
}

// Service handles the routes under /workshop/capture.
type Service struct {
	Instructor cluster.User
	Workshop   Workshop
	Frontend   func() string // its version
	Templates  func() *templates.Set
	Statuses   func() []templates.Status
	Propose    cluster.Proposer
	Now        func() time.Time

	lastRequest atomic.Int64 // Unix milliseconds
	shapes      sync.Map     // shape by template name
}

// State describes a template's capture. It is zero if the converter is enough.
func (s *Service) State(t *templates.Template, of templates.Status, stored *classroom.TemplateCapture) (state status.Capture) {
	info := s.Workshop.Info()
	if info == nil {
		if t.NamesPack() {
			state.State, state.Packs = status.CaptureNeedsNodes, true
		}
		return state
	}
	c := t.Conversion(info)
	if c.Inexact == nil || of.Empty {
		return state
	}
	if stored == nil || stored.Version != t.Version() {
		stored = &classroom.TemplateCapture{}
	}
	state.Packs, state.Since = len(c.Packs) > 0, stored.Since
	for _, class := range c.Packs {
		state.Detail = cmp.Or(state.Detail, s.Workshop.BlockedPack(class))
	}
	blocked, current := len(of.Classes) > 0 || state.Detail != "", stored.Software == s.software(of.Name, c, info)
	switch {
	case c.Capture != nil && blocked:
		state.State, state.Detail = status.CaptureDone, ""
	case c.Capture != nil && current:
		state.State, state.Detail = status.CaptureDone, stored.Failure
	case c.Capture != nil:
		state.State = status.CaptureOutdated
	case len(of.Classes) > 0:
		state.State, state.Detail = status.CaptureNeedsNodes, ""
	case blocked:
		state.State = status.CaptureNeedsScripts
	case current && stored.Failure != "":
		state.State, state.Detail = status.CaptureFailed, stored.Failure
	default:
		state.State = status.CaptureDue
	}
	return state
}

// shape caches the checksum of a template's node definitions.
type shape struct {
	info    *workflow.ObjectInfo
	classes []string
	sum     [sha256.Size]byte
}

// software identifies everything besides a template that decides its prompt.
func (s *Service) software(name string, c templates.Conversion, info *workflow.ObjectInfo) string {
	cached, _ := s.shapes.Load(name)
	known, ok := cached.(shape)
	if !ok || known.info != info || !slices.Equal(known.classes, c.Classes) {
		var all []byte
		for _, name := range c.Classes {
			class, _ := info.Class(name)
			for _, in := range class.Inputs { // not their options, which change with the files
				all = fmt.Appendln(all, name, in.Name, in.Type, in.Section)
			}
		}
		known = shape{info, c.Classes, sha256.Sum256(all)}
		s.shapes.Store(name, known)
	}
	return s.withScripts(known.sum)
}

func (s *Service) withScripts(nodes any) string {
	_, scripts := s.Workshop.PackScripts()
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendln(nil, s.Frontend(), scripts, nodes)))
}

// pageVersion changes when a tab has to reload for new scripts or nodes.
func (s *Service) pageVersion() string {
	var names []string
	if info := s.Workshop.Info(); info != nil {
		names = slices.Sorted(slices.Values(info.Names()))
	}
	return s.withScripts(names)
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
	list, set, offered := []entry{}, s.Templates(), false
	for _, of := range s.Statuses() {
		t := set.ByName[of.Name+".json"]
		if t == nil || of.Capture.State == "" || of.Hidden && of.Capture.State != status.CaptureDue {
			continue
		}
		e := entry{Name: of.Name, Title: of.Title, Version: t.Version(), Capture: of.Capture}
		retry := in.Retry == of.Name && hasFailed(e.Capture)
		if !offered && (retry || e.State == status.CaptureDue || e.State == status.CaptureOutdated) {
			e.Workflow, _ = t.WithoutKeys(s.Workshop.Info())
			offered = true
		}
		list = append(list, e)
	}
	c.Answer(map[string]any{"page": s.pageVersion(), "templates": list})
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
	t, info := s.Templates().ByName[r.Name+".json"], s.Workshop.Info()
	at := slices.IndexFunc(s.Statuses(), func(of templates.Status) bool {
		return of.Name == r.Name && (of.Capture.State == status.CaptureDue || of.Capture.State == status.CaptureOutdated || hasFailed(of.Capture))
	})
	if t == nil || info == nil || at < 0 || t.Version() != r.Version || r.Page != s.pageVersion() {
		c.Fail(cluster.Errorf(cluster.Conflict, "The template or its node packs have changed. Reload this page."))
		return
	}
	stored := classroom.TemplateCapture{Version: r.Version, Software: s.software(r.Name, t.Conversion(info), info)}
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
	result.Models = modelsOf(d.graph, s.Workshop)
	data := comfy.Pack(rawjson.Encode(result))
	if len(data) > classroom.MaxData {
		return nil, fmt.Errorf("it is over the limit of %d kB after compression", classroom.MaxData>>10)
	}
	stored.Data = data
	return nil, nil
}
