package salvage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
)

const jobsPerEntry = 64

func jobItem(j jobs.Job) Item { return Item{Kind: KindJob, Name: j.ID.Prompt, Note: string(j.State)} }

func (p *person) recoverJobs(ctx context.Context) {
	present, rename := map[jobs.ID]bool{}, strings.NewReplacer(p.renames...).Replace
	open := map[jobs.ID]bool{}
	for _, j := range p.now.Jobs {
		present[j.ID], open[j.ID] = true, !j.State.Ended()
	}
	var batch []jobs.Job
	size := 0
	flush := func() {
		if len(batch) == 0 {
			return
		}
		err := p.commit(ctx, &jobs.Adopt{Rows: batch, Reason: jobs.Because(jobs.WhySalvaged)})
		for _, j := range batch {
			if !present[j.ID] {
				p.report(jobItem(j), err, p.old.JobKey(j))
			}
		}
		batch, size = nil, 0
	}
	for _, j := range p.old.Jobs {
		if j.State.Ended() && open[j.ID] {
			p.list(jobItem(j), string(j.State)+" in the other copy, but still queued here; cancel it to save GPU time")
		}
		switch {
		case present[j.ID] && p.newFiles[j.ID.Prompt]: // Adopting it again only makes takes of those files.
		case !p.wanted(jobItem(j), p.old.JobKey(j), max(j.Created, j.Ended), present[j.ID]):
			continue
		case j.State.Ended():
			if err := p.moveOutputs(ctx, &j); err != nil {
				p.report(jobItem(j), err)
				continue
			}
		case j.Priority == jobs.Overnight: // Its schedule, which would start it, isn't recovered.
			p.list(jobItem(j), "an unfinished overnight render")
			continue
		default:
			p.Unfinished++
			if !p.QueueJobs {
				p.list(jobItem(j), "unfinished, and not queued again")
				continue
			}
		}
		from := &j.Recipe.Provenance
		from.VariedFrom, from.FinalOf = rename(from.VariedFrom), rename(from.FinalOf)
		if len(batch) >= jobsPerEntry || size+len(j.Body) > jobs.MaxBody {
			flush()
		}
		batch, size = append(batch, j), size+len(j.Body)
	}
	flush()
}

// moveOutputs gives a job's history and preview the names that its files have now.
func (p *person) moveOutputs(ctx context.Context, j *jobs.Job) error {
	moved := map[files.Place]files.Place{}
	for _, f := range p.old.Files {
		if to, ok := p.places[f.Place]; f.Prompt == j.ID.Prompt && ok && to != f.Place {
			moved[f.Place] = to
		}
	}
	if len(moved) == 0 || j.History == "" || p.Propose == nil {
		return nil
	}
	var shown files.Place
	if json.Unmarshal(j.Preview, &shown) == nil && moved[shown].Name != "" {
		j.Preview = bytes.Replace(j.Preview, []byte(`"subfolder":`+quoted(shown.Subfolder)), []byte(`"subfolder":`+quoted(moved[shown].Subfolder)), 1)
	}
	packed, err := rows.Contents(ctx, p.Blobs, files.Doc{Ref: j.History})
	if err != nil {
		return err
	}
	raw, err := comfy.Unpack(packed)
	if err != nil {
		return err
	}
	var entry comfy.HistoryEntry
	if err := json.Unmarshal(raw, &entry); err != nil {
		return fmt.Errorf("could not read the history of job %s: %w", j.ID, err)
	}
	for i, field := range entry.Outputs {
		own, err := comfy.RewriteOutputFiles(field.Value, func(_ string, _ int, item comfy.FileItem) (comfy.FileItem, error) {
			if to, ok := moved[files.Place{Area: files.Area(item.Type), Subfolder: item.Subfolder, Name: item.Filename}]; ok {
				return comfy.FileItem{Filename: to.Name, Subfolder: to.Subfolder, Type: string(to.Area)}, nil
			}
			return item, nil
		})
		if err != nil {
			return err
		}
		entry.Outputs[i].Value = json.RawMessage(own)
	}
	again := comfy.Pack(entry.Encode())
	j.History, _, err = p.Blobs.Put(ctx, bytes.NewReader(again), int64(len(again)))
	return err
}
