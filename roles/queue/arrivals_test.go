package queue_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/roles/queue"
)

// arrival has one model come at ten past, in a bubble that begins at midnight.
func arrival(model string) (string, time.Time) {
	if model != "coming.safetensors" {
		return "", time.Time{}
	}
	return "verda-1 has 43 % of it", time.Now().Truncate(time.Hour).Add(10 * time.Minute)
}

func TestTwentyPeopleWaitForAModelThatIsComing(t *testing.T) {
	play(t, func(p *stage) {
		const model = "coming.safetensors"
		p.do(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: model}, Wanted: 1}})
		p.obey(queue.Rules{Mode: policy.Fair, Models: *p.machine.Catalogue()})
		ask := func(models map[string]bool) *call { return p.askWith(jobs.Claim{Worker: "a", Models: models}) }
		first := ask(map[string]bool{})
		for i := range 20 {
			job := submit(fmt.Sprint("p", i))
			job.ID.User, job.Models = cluster.User(fmt.Sprint("u", i)), []string{model}
			p.do(job)
		}
		first.waits()
		p.do(submit("other"))
		if err := p.finish(first.gets("other")); err != nil {
			t.Fatal(err)
		}
		ask(map[string]bool{}).waits()
		told := p.s.Forecast().Told
		if p.pass(10 * time.Minute); len(told) != 20 {
			t.Fatalf("%d are told", len(told))
		}
		for i, turn := range told {
			l := ask(map[string]bool{model: true}).gets(turn.Job.Prompt)
			if turn.Position != i+1 || turn.Start != time.Now().UnixMilli() || turn.Reason != "verda-1 has 43 % of it" {
				t.Errorf("number %d begins at %d and was told %+v", i+1, time.Now().UnixMilli(), turn)
			}
			p.started(l)
			for range 3 {
				p.pass(10 * time.Second)
				p.verdict(l, jobs.Go)
			}
			if err := p.finish(l); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestJobIsNotPlacedOnTheOnlyCopyIfThatIsDamaged(t *testing.T) {
	play(t, func(p *stage) {
		job := submit("p1")
		job.Models = []string{"m.safetensors"}
		p.do(job)
		p.askWith(jobs.Claim{Worker: "a", Models: map[string]bool{"m.safetensors": false}}).waits()
		row := catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: "m.safetensors"}, Wanted: 1, Facts: catalogue.Facts{Size: 9, SHA256: history}}
		p.do(&catalogue.Put{Model: row}, &catalogue.Hold{Holding: catalogue.Holding{Node: "old", Copies: []catalogue.Copy{{ID: row.ID, Size: 8}}}})
		p.obey(queue.Rules{Models: *p.machine.Catalogue()})
		p.askWith(jobs.Claim{Worker: "b", Node: "old", Models: map[string]bool{"m.safetensors": true}}).waits() // it does not know yet
		p.askWith(jobs.Claim{Worker: "a", Models: map[string]bool{"m.safetensors": true}}).gets("p1")
	})
}

func TestFileOfTheSameNameInAnotherFolderNeitherStandsInNorBlocks(t *testing.T) {
	play(t, func(p *stage) {
		const name = "model.safetensors"
		lora, vae := catalogue.ID{Folder: "loras", Name: name}, catalogue.ID{Folder: "vae", Name: name}
		job := submit("p1")
		job.Models = []string{lora.Qualified()}
		p.do(&catalogue.Hold{Holding: catalogue.Holding{Node: "vae only", Copies: []catalogue.Copy{{ID: vae}}}},
			&catalogue.Hold{Holding: catalogue.Holding{Node: "corrupt vae", Copies: []catalogue.Copy{{ID: lora}, {ID: vae, Trouble: catalogue.CutOff}}}})
		p.obey(queue.Rules{Models: *p.machine.Catalogue()})
		p.do(job)
		p.askWith(jobs.Claim{Worker: "a", Node: "vae only", Models: map[string]bool{name: true}}).waits()
		p.askWith(jobs.Claim{Worker: "b", Node: "corrupt vae", Models: map[string]bool{name: false}}).gets("p1")
	})
}
