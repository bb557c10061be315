package queue_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// running starts a job that was given some inputs.
func (p *stage) running(prompt string, inputs ...jobs.Input) jobs.Lease {
	job, l := submit(prompt), jobs.Lease{Job: id(prompt), Worker: cluster.WorkerID(prompt + "/0"), Epoch: 1}
	job.Inputs = inputs
	p.do(job, &jobs.Assign{Lease: l}, &jobs.Started{Lease: l})
	return l
}

var otherContent = cluster.Ref(strings.Repeat("cd", 32))

func oneFile(area files.Area, naming files.Naming, name string, size int64) []files.Series {
	return []files.Series{{
		ID: name, Area: area, Naming: naming, Count: 1, Bytes: size,
		Files: []files.SeriesFile{{Item: "9/files/" + name, Name: name, Ref: otherContent, Size: size}},
	}}
}

// deliver returns the verdict and the names.
func (p *stage) deliver(l jobs.Lease, batch []files.Series) (files.Verdict, string) {
	p.t.Helper()
	answers, _, err := p.s.Deliver(p.ctx, l, batch)
	if err != nil {
		p.t.Fatal(err)
	}
	return answers[0].Verdict, fmt.Sprint(answers[0].Places)
}

func TestDeliverNeedsTheLevelAndTheLease(t *testing.T) {
	play(t, func(p *stage) {
		p.do(&state.SetLevel{Level: 7})
		l, batch := p.running("a"), oneFile(files.Output, files.BySuffix, "a.txt", 1)
		want := func(what string, l jobs.Lease, batch []files.Series, code cluster.Code) {
			t.Helper()
			if _, _, err := p.s.Deliver(p.ctx, l, batch); cluster.CodeOf(err) != code {
				t.Errorf("%s: got %v, want code %q", what, err, code)
			}
		}
		want("at level 7", l, batch, cluster.NotFound)
		p.do(&state.SetLevel{Level: 8})
		want("another worker", jobs.Lease{Job: l.Job, Worker: "other/0", Epoch: 1}, batch, cluster.Stale)
		want("a name with a folder", l, oneFile(files.Output, files.BySuffix, "../a.txt", 1), cluster.Invalid)
		want("a counter without a range", l, oneFile(files.Output, files.ByCounter, "a_00001.txt", 1), cluster.Invalid)
		want("the lease holder", l, batch, "")
	})
}

func TestDeliverCountsFilesNotAnnouncedTotals(t *testing.T) {
	play(t, func(p *stage) {
		p.do(&state.SetLevel{Level: 8}, &state.SetDisk{Bytes: 100})
		l, batch := p.running("a"), oneFile(files.Output, files.BySuffix, "a.txt", 101)
		batch[0].Bytes = 1
		if verdict, _ := p.deliver(l, batch); verdict != files.OverQuota {
			t.Errorf("a file over quota has verdict %d", verdict)
		}
		batch[0].Count, batch[0].Files = files.MaxJobFiles+1, nil
		if verdict, _ := p.deliver(l, batch); verdict != files.TooManyFiles {
			t.Errorf("a series over the file limit has verdict %d", verdict)
		}
		if verdict, _ := p.deliver(l, oneFile(files.Output, files.BySuffix, "a.txt", 100)); verdict != files.Accepted {
			t.Errorf("a file that fills the quota has verdict %d", verdict)
		}
	})
}

func TestDeliverReplacesOnlyInputsOfTheJob(t *testing.T) {
	play(t, func(p *stage) {
		p.do(&state.SetLevel{Level: 8}, &files.PutInput{User: "user001", Place: files.Place{Area: files.Input, Name: "a.txt"}, Ref: history, Size: 1})
		batch := oneFile(files.Input, files.InPlace, "a.txt", 1)
		if _, got := p.deliver(p.running("a"), batch); got != "[{input  a (1).txt}]" {
			t.Errorf("a job without the input saved %s", got)
		}
		if _, got := p.deliver(p.running("b", jobs.Input{Value: "a.txt", Name: "a.txt", Ref: history, Size: 1}), batch); got != "[{input  a.txt}]" {
			t.Errorf("a job with the input saved %s", got)
		}
	})
}

func TestDeliverDoesNotOverwriteAnUploadThatCameFirst(t *testing.T) {
	play(t, func(p *stage) {
		p.do(&state.SetLevel{Level: 8})
		l, batch := p.running("a"), oneFile(files.Input, files.BySuffix, "a.txt", 1)
		p.log.ahead(func([]cluster.Command) error {
			p.log.ahead(nil)
			_, err := p.log.Propose(p.ctx, &files.PutInput{User: "user001", Place: files.Place{Area: files.Input, Name: "a.txt"}, Ref: history, Size: 1})
			return err
		})
		if _, _, err := p.s.Deliver(p.ctx, l, batch); cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("got %v, want an error that the worker retries", err)
		}
		if _, got := p.deliver(l, batch); got != "[{input  a (1).txt}]" {
			t.Errorf("the retry saved %s", got)
		}
	})
}
