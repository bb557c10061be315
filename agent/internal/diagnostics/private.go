package diagnostics

import (
	"os"
	"path"
	"reflect"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

// addSettings adds every config.Secret, so that a new one cannot be forgotten, and the other
// settings that can hold credentials.
func (s *scrubber) addSettings(cfg *config.Config) {
	for _, role := range []string{"admin", "instructor", "teacher"} {
		s.addPublic(role)
	}
	fields := reflect.ValueOf(cfg).Elem()
	for i := range fields.NumField() {
		if !fields.Field(i).CanInterface() {
			continue
		}
		switch value := fields.Field(i).Interface().(type) {
		case config.Secret:
			s.addSecret(string(value))
		case []config.Secret:
			for _, secret := range value {
				s.addSecret(string(secret))
			}
		}
	}
	for user, password := range cfg.Participants {
		s.addPerson(user, "")
		s.addSecret(string(password))
	}
	s.add(cfg.AdminUsername, hiddenName)
	for _, secret := range []string{cfg.KeepKeys.ID, cfg.KeepKeys.Secret, cfg.IdleHook, cfg.DeadManHook, cfg.Wake} {
		s.addSecret(secret)
	}
	for _, key := range cfg.ComfyUIEnv {
		if value := os.Getenv(key); len(value) >= 12 {
			s.addSecret(value)
		}
	}
}

// addWorkshop adds the people, past and present, and their files and prompts.
func (s *scrubber) addWorkshop(tables *state.Machine) {
	models := tables.Catalogue().Models()
	for _, holding := range tables.Catalogue().Holdings() {
		for _, c := range holding.Copies {
			if c.Owner == "" {
				s.addSharedModel(c.Name)
			}
		}
	}
	for _, m := range models {
		if m.Owner == "" {
			s.addSharedModel(m.Name)
		}
	}
	for _, m := range models {
		if m.Owner != "" {
			s.addFile(m.Name)
		}
	}

	// The tables are only copied while they are locked, because adding strings takes longer.
	var everyone people.Snapshot
	var stored files.Snapshot
	var names, prompts []string
	tables.People(func(t *people.Table) { everyone = t.Snapshot() })
	tables.Files(func(t *files.Table) { stored = t.Snapshot() })
	tables.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool {
			prompts = append(prompts, j.Recipe.Words)
			for _, in := range j.Inputs {
				names = append(names, files.PlaceOfValue(in.Value).Path())
			}
			return true
		})
	})
	for _, home := range stored.Homes {
		for _, doc := range home.Docs {
			names = append(names, doc.Path)
		}
		for _, file := range home.Files {
			names = append(names, file.Place.Path())
		}
	}
	for _, name := range names {
		s.addFile(name)
	}
	for _, prompt := range prompts {
		s.addPrompt(prompt)
	}
	for _, p := range append(everyone.Rows, everyone.Gone...) {
		if p.Name != "instructor" && p.Name != "teacher" { // their title is a role, too
			s.addPerson(p.Name, p.Title)
		}
	}
	for _, a := range everyone.Assistants {
		s.addPerson(a.Name, a.Title)
	}
	for _, course := range tables.Course().Archives {
		s.addSecret(course.Key)
		for _, p := range course.People {
			s.addPerson(p.User, p.Title)
		}
	}
}

func (s *scrubber) addSharedModel(name string) {
	base := path.Base(name)
	for _, form := range []string{name, base, strings.TrimSuffix(base, path.Ext(base))} {
		s.addPublic(form)
	}
}
