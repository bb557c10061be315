package forms

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/status"
)

// templateTitle edits a template's title. A blank one restores the default.
func (s *session) templateTitle(ctx context.Context) (form, error) {
	i := slices.IndexFunc(s.view.Templates, func(t status.Template) bool { return t.Name == s.target })
	if i < 0 {
		return form{}, cluster.Errorf(cluster.NotFound, "There is no template %.60q.", s.target)
	}
	return form{Values{fields{"title": s.view.Templates[i].Title}, true}, func(in *input) (string, error) {
		title := cluster.Plain(in.text["title"], len(in.text["title"]))
		return "Title saved.", cluster.Commit(ctx, s.Propose, &classroom.SetTemplateTitle{Name: s.target, Title: title})
	}}, nil
}
