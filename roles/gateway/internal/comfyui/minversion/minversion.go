// Package minversion finds the templates and nodes that need a newer ComfyUI than the workshop runs.
//
// The index of the official templates gives each one's minComfyUIVersion. Many of their nodes do not
// say whether they are built in, so a missing node is taken to need the lowest version among the
// templates that use it. A node that is marked as built in needs some newer version if it is missing.
package minversion

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// OfficialTemplates is a wheels.Shelf. Its files may arrive later, and then never change.
type OfficialTemplates interface {
	Read(name string) (content []byte, ok bool, err error)
}

// Templates is a templates.Live.
type Templates interface{ Now() *templates.Set }

// ComfyUI is a capabilities.Known.
type ComfyUI interface {
	Doc() *inventory.Description
	// Replaced reports whether ComfyUI still accepts a node class under its old name.
	Replaced(class string) bool
}

// Checker compares templates with the workshop's ComfyUI. It is safe for concurrent use.
type Checker struct {
	Official OfficialTemplates
	Workshop Templates
	ComfyUI  ComfyUI

	mu       sync.Mutex
	official *catalogue // nil until the index has been read
}

// catalogue holds the minimum versions of the official templates and of the classes that they use.
type catalogue struct {
	templates, classes map[string]string
	entries            []indexEntry
}

// indexEntry describes an official template.
type indexEntry struct {
	Name       string  `json:"name"`
	Title      string  `json:"title"`
	MinVersion string  `json:"minComfyUIVersion"`
	Usage      float64 `json:"usage"`
	OpenSource bool    `json:"openSource"` // false if it calls a paid service
}

// Report lists what needs a newer ComfyUI. Each value is the version needed, or "" if that is unknown.
type Report struct {
	// Version is the workshop's. It is "" if no GPU has reported a release number, and nothing is listed then.
	Version   string            `json:"comfyui_version"`
	Templates map[string]string `json:"templates"`
	Nodes     map[string]string `json:"nodes"`
}

// release returns a valid release number, or "".
func release(text string) string {
	version, err := operations.ParseVersion(text)
	if err != nil {
		return ""
	}
	return version
}

func (c *Checker) catalogue() *catalogue {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.official != nil {
		return c.official
	}
	found := &catalogue{templates: map[string]string{}, classes: map[string]string{}}
	var index []struct {
		Templates []indexEntry `json:"templates"`
	}
	if raw, ok, err := c.Official.Read("index.json"); !ok || err != nil || json.Unmarshal(raw, &index) != nil {
		return found
	}
	for _, group := range index {
		found.entries = append(found.entries, group.Templates...)
		for _, t := range group.Templates {
			version := release(t.MinVersion)
			raw, _, err := c.Official.Read(t.Name + ".json")
			if found.templates[t.Name] = version; version == "" || err != nil {
				continue
			}
			for class := range Read(raw).BuiltIn {
				if lowest, ok := found.classes[class]; !ok || operations.CompareVersions(version, lowest) < 0 {
					found.classes[class] = version
				}
			}
		}
	}
	c.official = found
	return found
}

// comparison is the catalogue and the workshop's ComfyUI at one moment.
type comparison struct {
	*catalogue
	version string
	has     func(class string) bool
}

func (c *Checker) compare() (_ comparison, known bool) {
	doc := c.ComfyUI.Doc()
	var stats comfy.SystemStats
	if doc.Info == nil || json.Unmarshal(doc.SystemStats, &stats) != nil || release(stats.System.ComfyUIVersion) == "" {
		return comparison{}, false
	}
	return comparison{catalogue: c.catalogue(), version: release(stats.System.ComfyUIVersion), has: func(class string) bool {
		_, ok := doc.Info.Class(class)
		return ok || c.ComfyUI.Replaced(class)
	}}, true
}

func (c comparison) newer(version string) bool {
	return operations.CompareVersions(version, c.version) > 0
}

// classNeeds reports whether a class needs a newer ComfyUI, and which if that is known.
func (c comparison) classNeeds(class string, builtIn bool) (version string, needs bool) {
	if c.has(class) {
		return "", false
	}
	if version := c.classes[class]; c.newer(version) {
		return version, true
	}
	return "", builtIn
}

// workflowNeeds is classNeeds for a workshop template, which may be a copy of an official one.
func (c comparison) workflowNeeds(name string, w Stated) (version string, needs bool) {
	if declared := cmp.Or(w.Minimum, c.templates[name]); c.newer(declared) {
		version, needs = declared, true
	}
	for class, builtIn := range w.BuiltIn {
		if its, missing := c.classNeeds(class, builtIn); missing {
			if needs = true; operations.CompareVersions(its, version) > 0 {
				version = its
			}
		}
	}
	return version, needs
}

// Report returns the templates and nodes that need a newer ComfyUI.
func (c *Checker) Report() Report {
	r := Report{Templates: map[string]string{}, Nodes: map[string]string{}}
	now, known := c.compare()
	if !known {
		return r
	}
	r.Version = now.version
	for name, version := range now.templates {
		if now.newer(version) {
			r.Templates[name] = version
		}
	}
	for class := range now.classes {
		if version, needs := now.classNeeds(class, false); needs {
			r.Nodes[class] = version
		}
	}
	for file, t := range c.Workshop.Now().ByName {
		name := strings.TrimSuffix(file, ".json")
		if version, needs := now.workflowNeeds(name, Read(t.Data)); needs {
			r.Templates[name] = version
		}
	}
	return r
}

// Titles names the templates in Report that need no version after upTo, or all of them if that is "".
// The workshop's own come first, then the official ones that run locally, with the most used first.
func (c *Checker) Titles(upTo string, workshopTitle func(name string) string) (titles []string) {
	needs := c.Report().Templates
	add := func(name, title string) {
		if version, ok := needs[name]; ok && (upTo == "" || operations.CompareVersions(version, upTo) <= 0) {
			titles = append(titles, title)
		}
		delete(needs, name) // A template can be in several groups, and in the workshop too.
	}
	for _, file := range slices.Sorted(maps.Keys(c.Workshop.Now().ByName)) {
		name := strings.TrimSuffix(file, ".json")
		add(name, workshopTitle(name))
	}
	byUsage := slices.SortedStableFunc(slices.Values(c.catalogue().entries), func(a, b indexEntry) int { return cmp.Compare(b.Usage, a.Usage) })
	for _, local := range []bool{true, false} {
		for _, t := range byUsage {
			if t.OpenSource == local {
				add(t.Name, cmp.Or(t.Title, t.Name))
			}
		}
	}
	return titles
}

// Explain rewrites the refusal of a workflow whose missing node is part of a newer ComfyUI, and
// adds needs_newer_comfyui to its extra_info. It leaves any other refusal unchanged.
func (c *Checker) Explain(refusal *comfy.PromptError, request *comfy.PromptRequest) {
	var info map[string]any
	if refusal.Detail.Type != "missing_node_type" || json.Unmarshal(refusal.Detail.ExtraInfo, &info) != nil {
		return
	}
	class, _ := info["class_type"].(string)
	now, known := c.compare()
	if !known || class == "" {
		return
	}
	var extra struct {
		PNGInfo struct {
			Workflow json.RawMessage `json:"workflow"`
		} `json:"extra_pnginfo"`
	}
	_ = json.Unmarshal(request.ExtraData, &extra) // Programs usually send no saved workflow.
	version, needs := now.classNeeds(class, Read(extra.PNGInfo.Workflow).BuiltIn[class])
	if !needs {
		return
	}
	needed := "a newer version of ComfyUI"
	if version != "" {
		needed = "ComfyUI " + version + " or later"
	}
	refusal.Detail.Message = fmt.Sprintf("Node '%v' not found. It needs %s, and this workshop runs %s. Ask your instructor to update ComfyUI.", info["node_title"], needed, now.version)
	info["needs_newer_comfyui"] = true
	refusal.Detail.ExtraInfo = rawjson.Encode(info)
}
