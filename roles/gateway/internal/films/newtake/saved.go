package newtake

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const (
	// savedFolder begins the path of a saved workflow or a handout, which requests and takes use in place of a template's name.
	savedFolder = "workflows/"
	// versionField is the member of a job's extra_data that has the version of its saved workflow.
	versionField  = "workshop_version"
	maxSavedBytes = 4 << 20
)

// listedWorkflow is an entry of GET /workshop/new/workflows.
type listedWorkflow struct {
	File     string `json:"file"`
	Title    string `json:"title"`
	Handout  bool   `json:"handout"`
	Modified int64  `json:"modified"`
}

func savedName(file string) string {
	return strings.TrimSuffix(strings.TrimPrefix(file, savedFolder), ".json")
}

// Workflows is GET /workshop/new/workflows: the caller's saved workflows and handouts, newest first. It reads none of them.
func (s *Service) Workflows(c *web.Call) {
	list, title := []listedWorkflow{}, s.Catalog.Titles()
	add := func(name string, handout bool, modified int64) {
		name = redact.For(c).Text(name)
		list = append(list, listedWorkflow{savedFolder + name + ".json", title(name), handout, modified})
	}
	for _, w := range s.Documents.Sources(c.User) {
		if w.Open != nil {
			add(w.Name, w.Origin == userdata.OriginHandout, w.Modified)
		}
	}
	for _, h := range s.Documents.Handouts(c.User) {
		if !h.Saved {
			add(savedName(h.Path), true, h.At)
		}
	}
	slices.SortStableFunc(list, func(a, b listedWorkflow) int { return cmp.Compare(b.Modified, a.Modified) })
	c.Answer(map[string]any{"workflows": list})
}

// loadSaved reads the present version of one of the caller's saved workflows or handouts.
func (s *Service) loadSaved(c *web.Call, file string) (*source, error) {
	name := savedName(file)
	src := &source{
		template: savedFolder + name, title: s.Catalog.Titles()(name), open: "../?shot=" + url.QueryEscape(name),
		saved: true, info: s.Known.Info(), unreliable: allReliable,
	}
	raw, err := s.Documents.Contents(c, c.User, src.template+".json", maxSavedBytes+1)
	switch {
	case err != nil:
		return nil, err
	case raw == nil:
		return nil, cluster.Errorf(cluster.NotFound, "The workflow “%s” was renamed or deleted. Choose another one.", cluster.Plain(src.title, 100))
	case len(raw) > maxSavedBytes || widgets.TooComplex(raw):
		src.declined = "This workflow is too large for the Film page. Remove pasted images and unused nodes, or run it in ComfyUI."
	case src.info == nil:
		src.declined = "No GPU has connected yet, so this workflow can only be queued from ComfyUI."
	default:
		s.Documents.OpenHandout(c, src.template+".json")
		s.convertSaved(c, src, written.UTF8(raw))
	}
	return src, s.personalise(c.User, src)
}

// convertSaved uses the exact conversion of a workflow, or else the prompt that the canvas sent for it.
func (s *Service) convertSaved(c *web.Call, src *source, raw []byte) {
	if src.version = versionOf(raw); src.version == "" {
		src.declined = "This file is empty or not in ComfyUI's workflow format. Open it in ComfyUI and save it again."
		if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(raw, &struct{}{})); ok && len(raw) > 0 {
			line := 1 + bytes.Count(raw[:min(int(syntax.Offset), len(raw))], []byte("\n"))
			src.declined = fmt.Sprintf("This file is corrupt: line %d isn't valid JSON. Open the workflow from one of its takes, and save it again.", line)
		}
		return
	}
	flow, _ := saved.Repair(widgets.Reopenable(raw)) // The conversion reports the problems.
	if form, err := templates.FormOf(flow, src.info); err != nil {
		src.declined = cluster.MessageOf(err)
	} else {
		src.useConversion(flow, form)
	}
	if src.declined != "" {
		run := s.lastCanvasRun(c, src, raw)
		if run == nil {
			src.declined = "Run it once in ComfyUI and save any changes. Film can use this workflow as soon as it runs there."
			return
		}
		src.declined, src.draft = "", run
		s.usePrompt(src)
	}
	src.full = submit.MarkedFullSize(flow, src.graph)
	src.request.ExtraData = changeExtra(src.request.ExtraData, func(extra *rawjson.Object) { extra.Set(versionField, rawjson.Quote(src.version)) })
}
