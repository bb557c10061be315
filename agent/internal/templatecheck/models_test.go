package templatecheck

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

const licencePage = "https://huggingface.co/org/repo"

// scene has one template, whose two models have been requested from the same repository.
type scene struct {
	template                                            status.Template
	model                                               catalogue.Model
	failure, damage                                     catalogue.Trouble
	noToken, rejected, unchecked, gpuOffline, protected bool
}

func (s scene) view() status.View {
	table := catalogue.Snapshot{Holdings: []catalogue.Holding{{Node: "n"}}}
	for _, name := range []string{"a.safetensors", "b.safetensors"} {
		row, h := s.model, &table.Holdings[0]
		row.ID = catalogue.ID{Folder: "vae", Name: name}
		table.Models = append(table.Models, row)
		if s.failure != "" {
			h.Failed = append(h.Failed, catalogue.Copy{ID: row.ID, Trouble: s.failure})
		}
		if s.damage != "" {
			h.Copies = append(h.Copies, catalogue.Copy{ID: row.ID, Trouble: s.damage, Protected: s.protected})
		}
	}
	v := status.View{Templates: []status.Template{s.template, {Name: "other", Runs: []cluster.WorkerID{"gpu/0"}}}}
	AddModels(&v, dispatch.World{
		Table: catalogue.Restore(table), Names: map[cluster.NodeID]string{"n": "gpu"}, Offline: map[cluster.NodeID]bool{"n": s.gpuOffline},
		HasToken: func(hub.Link) bool { return !s.noToken },
		Site: func(string) hub.Site {
			return hub.Site{Service: hub.HuggingFace, TokenRejected: s.rejected, TokenUnchecked: s.unchecked}
		},
	})
	return v
}

func TestEachCauseIsOneRow(t *testing.T) {
	elsewhere := []cluster.WorkerID{"other/0"}
	for name, c := range map[string]struct {
		change func(*scene)
		want   string
		done   bool
	}{
		"downloading":        {func(*scene) {}, "template-models-queued", false},
		"not requested":      {func(s *scene) { s.model.Wanted = 0 }, "template-models-missing", false},
		"missing node":       {func(s *scene) { s.template.MissingNodes = []string{"Grain"} }, "template-nodes-missing", false},
		"model named node":   {func(s *scene) { s.template.Lacks = "node a.safetensors" }, "template-models-queued", false},
		"no GPU yet":         {func(s *scene) { s.template.Lacks = "" }, "templates-unchecked", false},
		"no token":           {func(s *scene) { s.noToken = true }, "required-model-token-missing", false},
		"revoked token":      {func(s *scene) { s.rejected, s.failure = true, catalogue.Gated }, "required-model-token-rejected", false},
		"revoked, GPU gone":  {func(s *scene) { s.rejected = true }, "required-model-token-rejected", false},
		"licence":            {func(s *scene) { s.model.Size, s.failure = 0, catalogue.Gated }, "required-model-licence-needed", false},
		"token unchecked":    {func(s *scene) { s.unchecked, s.failure = true, catalogue.Gated }, "required-model-access-unchecked", false},
		"no links":           {func(s *scene) { s.model.Link = "" }, "required-model-link-missing required-model-link-missing", false},
		"dead links":         {func(s *scene) { s.failure = catalogue.NoFile }, "required-model-download-failed required-model-download-failed", false},
		"busy site":          {func(s *scene) { s.failure = catalogue.Throttled }, "required-model-download-delayed", false},
		"read-only folder":   {func(s *scene) { s.failure = catalogue.Unwritable }, "required-model-folder-unwritable", false},
		"permissions":        {func(s *scene) { s.damage = catalogue.NoPermission }, "required-model-copy-unreadable", false},
		"corrupt":            {func(s *scene) { s.model.Wanted, s.damage = 0, catalogue.CutOff }, "required-model-copy-corrupt", false},
		"other files":        {func(s *scene) { s.model.Wanted, s.damage = 0, catalogue.Rotten }, "model-copy-differs model-copy-differs", false},
		"offline machine":    {func(s *scene) { s.gpuOffline, s.failure = true, catalogue.Gated }, "template-models-queued", false},
		"one full disk":      {func(s *scene) { s.template.Runs, s.failure = elsewhere, catalogue.DiskFull }, "model-disk-full", true},
		"on some GPUs":       {func(s *scene) { s.template.Runs = elsewhere }, "template-on-some-gpus", true},
		"on a shared volume": {func(s *scene) { s.template.Runs, s.template.Lacks, s.noToken = elsewhere, "", true }, "", true},
		"truncated originals": {
			func(s *scene) { s.template.Runs, s.damage, s.protected = elsewhere, catalogue.CutOff, true },
			"required-model-original-unusable required-model-original-unusable", false,
		},
		"hidden": {func(s *scene) { s.template.Hidden, s.failure = true, catalogue.Gated }, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := scene{template: status.Template{Name: "film", Lacks: "a.safetensors"}, model: catalogue.Model{
				Link: licencePage + "/resolve/main/a.safetensors", Templates: []string{"film"}, Wanted: 1, Version: 1,
				Facts: catalogue.Facts{Size: 9, Licence: catalogue.Licence{Gated: true}},
			}}
			c.change(&s)
			v := s.view()
			all := slices.Concat(v.Attention, v.Readiness)
			if got := codes(GroupModels(condition.Merge(all))); got != c.want {
				t.Fatalf("got %q, want %q", got, c.want)
			}
			if step := condition.Checklist([]string{"models"}, all)[0]; step.Done != c.done {
				t.Errorf("the checklist has %+v", step)
			}
			p := v.Templates[0].Problem
			if (p == nil) != (c.want == "") || p != nil && !strings.HasPrefix(c.want, p.Code) {
				t.Fatalf("the template shows %+v", p)
			}
			if p != nil && condition.ModelLicenceNeeded.Is(*p) && p.Button.Link != licencePage {
				t.Errorf("the button is %+v", p.Button)
			}
		})
	}
}

func TestConflictMarksOnlyTemplatesThatItMayStop(t *testing.T) {
	row := catalogue.Model{
		ID: catalogue.ID{Folder: "vae", Name: "a.safetensors"}, Facts: catalogue.Facts{Size: 10}, Link: "old", Wanted: 1, Version: 1,
		Templates: []string{"added", "added_too", "working", "working_too"}, // A source only names the first template that has its link.
		Sources:   []catalogue.Source{{Template: "added", Link: "new", Size: 20}, {Template: "working", Link: "old"}},
	}
	var v status.View
	for _, name := range row.Templates {
		v.Templates = append(v.Templates, status.Template{Name: name, Runs: []cluster.WorkerID{"gpu/0"}, LinksAgree: name == "working_too"})
	}
	AddModels(&v, dispatch.World{Table: catalogue.Restore(catalogue.Snapshot{Models: []catalogue.Model{row}})})
	for _, template := range v.Templates {
		if marked := template.Problem != nil; marked == strings.HasPrefix(template.Name, "working") {
			t.Errorf("%s shows %+v", template.Name, template.Problem)
		}
	}
	if got := codes(v.Attention); got != "required-model-conflict" {
		t.Errorf("Needs attention has %q", got)
	}
}

// codes lists the problems that the readiness check shows.
func codes(all []status.Problem) string {
	var out []string
	for _, p := range all {
		if p.Level != status.ToDo {
			out = append(out, p.Code)
		}
	}
	return strings.Join(out, " ")
}
