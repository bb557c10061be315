package newtake

import (
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// withOneShot adapts a class template to making one shot of a film. It turns on a size that can follow the film's, and
// leaves out later storyboards, whose samples a shot's prompt wouldn't replace.
func withOneShot(flow []byte, form templates.Form, info *workflow.ObjectInfo) ([]byte, templates.Form) {
	if single := saved.WithOneStoryboard(flow, info); single != nil {
		if form, err := templates.FormOf(single, info); err == nil {
			return single, form
		}
	}
	return templates.WithOwnSize(flow, form, info)
}

var laterStoryboard = regexp.MustCompile(`storyboard_[2-9]_`)

// setsLaterStoryboard reports whether a program fills in storyboards that the form leaves out.
func (r *Request) setsLaterStoryboard() bool {
	return laterStoryboard.MatchString(r.Vary.Widget) || slices.ContainsFunc(r.Values, func(v Value) bool { return laterStoryboard.MatchString(v.Widget) })
}
