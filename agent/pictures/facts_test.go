package pictures_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/comfy"
)

func TestStaffSeeAPromptOnlyWithPermission(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		const graph = `{"1":{"class_type":"CLIPTextEncode","inputs":{"text":"a wet street"}},
			"2":{"class_type":"KSampler","inputs":{"seed":4242,"positive":["1",0]}},"3":{"class_type":"SaveImage","inputs":{"images":["2",0]}}}`
		history := comfy.Pack([]byte(`{"prompt":[0,"p",` + graph + `,{},["3"]],"outputs":{}}`))
		s.run("ann", "p").end(files.Output, map[string][]byte{"rain.png": history}) // end uses the first file as the history
		file := files.Picked{Place: files.Place{Area: files.Output, Name: "rain.png"}, Ref: s.store(history)}
		share := func(to sharing.Audience, workflow bool) cluster.Command {
			return &sharing.Put{Owner: "ann", Take: "t", File: file, Title: "Rain", To: to, Workflow: workflow}
		}
		for _, step := range []struct {
			name            string
			change          cluster.Command
			prompt, comment bool
		}{
			{"shared with a classmate", share(sharing.Audience{People: []cluster.User{"bob"}}, true), false, false},
			{"workspaces may be viewed", &classroom.SetLooks{}, true, false},
			{"that is taken back", &classroom.SetLooks{Undo: true}, false, false},
			{"shared with the instructor", share(sharing.Audience{Instructor: true}, false), false, true},
			{"shared with its workflow", share(sharing.Audience{Instructor: true}, true), true, true},
		} {
			s.do(step.change)
			time.Sleep(time.Second) // virtual time, in which every node applies it
			byID := s.ask("q", "admin", "result", url.Values{"facts": {"1"}, "id": {"ann/output//rain.png"}}).Body.String()
			if strings.Contains(byID, "a wet street") != step.prompt || strings.Contains(byID, "4242") != step.prompt || strings.Contains(byID, `"private":true`) == step.prompt {
				s.Errorf("%s: got %s", step.name, byID)
			}
			byShare := s.ask("q", "admin", "result", url.Values{"facts": {"1"}, "share": {"1"}})
			if step.comment && byShare.Body.String() != byID || !step.comment && byShare.Code != http.StatusNotFound {
				s.Errorf("%s: by its share, got %d %s", step.name, byShare.Code, byShare.Body)
			}
			if list := s.ask("q", "admin", "results", url.Values{"of": {"ann"}}).Body.String(); strings.Contains(list, `"share":"1"`) != step.comment {
				s.Errorf("%s: the results are %s", step.name, list)
			}
		}
	})
}
