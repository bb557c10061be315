package templateadmin

import (
	"context"
	"net/http"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// formAnswer is the answer of GET api/templates/form.
type formAnswer struct {
	templates.Form
	Version cluster.Ref `json:"version"`
}

// formRequest is the body of POST api/templates/form.
type formRequest struct {
	Name    string                  `json:"name"`
	Version cluster.Ref             `json:"version"` // from formAnswer; needed with Fields
	Fields  []templates.FieldChoice `json:"fields"`  // none = the template's own or derived fields
	Opens   string                  `json:"opens"`   // see classroom.TemplateForm
}

func (s *Service) form(name string) (formAnswer, error) {
	g := s.Gateway()
	if g == nil {
		return formAnswer{}, errNoGateway
	}
	set := g.TemplateSet()
	form, err := set.Form(name+".json", g.Classes())
	if err != nil {
		return formAnswer{}, err
	}
	return formAnswer{form, set.ByName[name+".json"].Version()}, nil
}

func (s *Service) serveForm(w http.ResponseWriter, r *http.Request) {
	answer, err := s.form(r.URL.Query().Get("name"))
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, answer)
}

func (s *Service) setForm(ctx context.Context, in formRequest) error {
	now, err := s.form(in.Name)
	if err != nil {
		return err
	}
	edit := classroom.TemplateForm{Opens: in.Opens}
	if len(in.Fields) > 0 {
		if in.Version != now.Version {
			return cluster.Errorf(cluster.Conflict, "This template has changed. Open Edit form again to see its current fields.")
		}
		if edit.Fields, err = now.Choose(in.Fields); err != nil {
			return err
		}
		edit.Version = now.Version
	}
	return s.commit(ctx, &classroom.SetTemplateForm{Name: in.Name, Form: edit})
}
