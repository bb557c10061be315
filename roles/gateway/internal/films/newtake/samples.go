package newtake

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/paidnodes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// withOneShot leaves out a class template's later storyboards, whose samples a shot's prompt wouldn't replace.
func withOneShot(flow []byte, form templates.Form, info *workflow.ObjectInfo) ([]byte, templates.Form) {
	if single := saved.WithOneStoryboard(flow, info); single != nil {
		if form, err := templates.FormOf(single, info); err == nil {
			return single, form
		}
	}
	return flow, form
}

var laterStoryboard = regexp.MustCompile(`storyboard_[2-9]_`)

// setsLaterStoryboard reports whether a program fills in storyboards that the form leaves out.
func (r *Request) setsLaterStoryboard() bool {
	return laterStoryboard.MatchString(r.Vary.Widget) || slices.ContainsFunc(r.Values, func(v Value) bool { return laterStoryboard.MatchString(v.Widget) })
}

var digits = regexp.MustCompile(`\d+`)

// refuseSampleTexts refuses edits that replace only some of a paid node's numbered texts in a class template, such
// as the lines of a dialogue. Its other texts may be instructions that are meant to stay.
func (src *source) refuseSampleTexts(edits []edit) error {
	if src.draft != nil || src.saved {
		return nil
	}
	for _, id := range paidnodes.Texts(src.graph, src.info) {
		replacesSibling := func(e edit) bool {
			return e.Node == id.Node && digits.ReplaceAllString(e.Input, "") == digits.ReplaceAllString(id.Input, "") && !bytes.Equal(e.to, e.Value)
		}
		isSet := func(e edit) bool { return e.id() == id }
		n, _ := src.graph.Node(id.Node)
		class, _ := src.info.Class(n.ClassType)
		if f, ok := src.fieldFor(id); ok && f.Value != "" && class.APINode && slices.ContainsFunc(edits, replacesSibling) && !slices.ContainsFunc(edits, isSet) {
			return invalid("%s still has the template's sample, which you would pay for. Replace it under More settings.", f.Label)
		}
	}
	return nil
}
