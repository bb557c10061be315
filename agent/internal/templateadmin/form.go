package templateadmin

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// formAnswer is the answer of GET api/templates/form.
type formAnswer struct {
	templates.Form
	Version cluster.Ref `json:"version"`
	Purpose string      `json:"purpose"` // the instructor's own, or ""
	// Settings are the fields under More settings on the Film page, and OtherSettings those that could be added.
	Settings       []templates.Field `json:"settings"`
	OtherSettings  []templates.Field `json:"other_settings"`
	SettingsEdited bool              `json:"settings_edited"`
}

// formRequest is the body of POST api/templates/form.
type formRequest struct {
	Name    string                  `json:"name"`
	Version cluster.Ref             `json:"version"` // from the form that was read; needed with fields
	Fields  []templates.FieldChoice `json:"fields"`  // none = the template's own or derived fields
	Opens   string                  `json:"opens"`   // form or graph

	// Each of these stays as it is if it is omitted.
	Purpose       *string                  `json:"purpose"` // "" = the default
	Settings      *[]templates.FieldChoice `json:"settings"`
	ResetSettings bool                     `json:"reset_settings"`
}

func (s *Service) form(name string) (formAnswer, error) {
	g := s.Gateway.Load()
	if g == nil {
		return formAnswer{}, errNoGateway
	}
	set := g.TemplateSet()
	form, err := set.Form(name+".json", g.Classes())
	if err != nil {
		return formAnswer{}, err
	}
	_, listings := s.table()
	listing := classroom.FindListing(listings, name)
	out := formAnswer{Form: form, Version: set.ByName[name+".json"].Version(), Purpose: listing.Purpose, SettingsEdited: listing.Settings != nil}
	out.Settings, out.OtherSettings = g.TemplateSettings(name)
	return out, nil
}

func (s *Service) setForm(ctx context.Context, in formRequest) error {
	now, err := s.form(in.Name)
	if err != nil {
		return err
	}
	edit := classroom.TemplateForm{Opens: in.Opens}
	if (len(in.Fields) > 0 || in.Settings != nil) && in.Version != now.Version {
		return cluster.Errorf(cluster.Conflict, "This template has changed. Open Edit form again to see its current fields.")
	}
	if len(in.Fields) > 0 {
		if edit.Fields, err = now.Choose(in.Fields); err != nil {
			return err
		}
		edit.Version = now.Version
	}
	changes := []cluster.Command{&classroom.SetTemplateForm{Name: in.Name, Form: edit}}
	if in.Settings != nil {
		fields, err := templates.ChooseSettings(slices.Concat(now.Settings, now.OtherSettings), *in.Settings)
		if err != nil {
			return err
		}
		changes = append(changes, &classroom.SetTemplateSettings{Name: in.Name, Version: now.Version, Fields: fields})
	} else if in.ResetSettings && now.SettingsEdited {
		changes = append(changes, &classroom.SetTemplateSettings{Name: in.Name})
	}
	if in.Purpose != nil && *in.Purpose != now.Purpose {
		changes = append(changes, &classroom.SetTemplatePurpose{Name: in.Name, Purpose: cluster.Plain(*in.Purpose, len(*in.Purpose))})
	}
	for _, change := range changes { // Bad input changes nothing.
		if _, err := classroom.New().Plan(change, 0, ""); err != nil {
			return err
		}
		if err := s.Node.Core.Machine.Agreed(ctx, change.Kind()); err != nil {
			return err
		}
	}
	for _, change := range changes {
		if err := s.commit(ctx, change); err != nil {
			return err
		}
	}
	return nil
}
