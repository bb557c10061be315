package catalog

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// captureState describes a template's capture. It is zero if the converter is enough.
func (cat *Catalog) captureState(t *templates.Template, of templates.Status, stored *classroom.TemplateCapture) (state status.Capture) {
	info := cat.Known.Info()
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
		state.Detail = cmp.Or(state.Detail, cat.Known.BlockedPack(class))
	}
	blocked, current := len(of.Classes) > 0 || state.Detail != "", stored.Software == cat.Software(of.Name, c, info)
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

// Software identifies everything besides a template that decides its prompt.
func (cat *Catalog) Software(name string, c templates.Conversion, info *workflow.ObjectInfo) string {
	cached, _ := cat.shapes.Load(name)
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
		cat.shapes.Store(name, known)
	}
	return cat.withScripts(known.sum)
}

func (cat *Catalog) withScripts(nodes any) string {
	_, scripts := cat.Known.PackScripts()
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendln(nil, cat.Frontend.Version(), scripts, nodes)))
}

// PageVersion changes when a tab has to reload for new scripts or nodes.
func (cat *Catalog) PageVersion() string {
	var names []string
	if info := cat.Known.Info(); info != nil {
		names = slices.Sorted(slices.Values(info.Names()))
	}
	return cat.withScripts(names)
}
