package delivery

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/ahelme/comfyume/cluster/files"
)

// Limits of one request, well inside those of the leader and the replicated log.
const (
	batchFiles   = 256
	batchBytes   = 256 << 20 // of content; the files of a batch exist twice on this machine
	requestBytes = 256 << 10 // of names
)

// send delivers series. It asks about them first, so that repeats and refused files never travel.
func (d *Deliverer) send(ctx context.Context, all []*series) error {
	d.series = append(d.series, all...)
	for len(all) > 0 {
		if err := d.offer(ctx, all); err != nil {
			return err
		}
		accepted := slices.DeleteFunc(slices.Clone(all), func(s *series) bool { return s.verdict != files.Accepted })
		for len(accepted) > 0 {
			if err := d.record(ctx, nextBatch(accepted)); err != nil {
				return err
			}
			accepted = slices.DeleteFunc(accepted, func(s *series) bool { return s.verdict != files.Accepted || s.sent == len(s.members) })
		}
		all = slices.DeleteFunc(slices.Clone(all), func(s *series) bool { return s.verdict != files.Deferred })
		if len(all) > 0 && !d.cfg.Pause(ctx) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// offer sets the verdict of each series.
func (d *Deliverer) offer(ctx context.Context, all []*series) error {
	var parts []part
	size := 0
	for _, s := range all {
		s.verdict = files.Accepted
		if s.Area == files.Temp { // previews are never repeats and take no quota
			continue
		}
		if size += s.headerSize(); len(parts) > 0 && (size > requestBytes || len(parts) == files.MaxBatchSeries) {
			if err := d.exchange(ctx, parts); err != nil {
				return err
			}
			parts, size = nil, s.headerSize()
		}
		parts = append(parts, part{series: s})
	}
	return d.exchange(ctx, parts)
}

// part is some files of a series.
type part struct {
	*series
	batch []*File
}

// nextBatch takes the next unsent files. A batch that continues a series holds nothing else.
func nextBatch(pending []*series) (parts []part) {
	var count, size int
	var content int64
	for _, s := range pending[:min(len(pending), files.MaxBatchSeries)] {
		p := part{series: s}
		size += s.headerSize()
		for _, f := range s.members[s.sent:] {
			size += 2*(len(f.Item)+len(f.Place.Name)) + len(s.Sub) + 256
			if count > 0 && (count == batchFiles || size > requestBytes || content+f.Size > batchBytes) {
				break
			}
			count, content = count+1, content+f.Size
			p.batch = append(p.batch, f)
		}
		whole := len(p.batch) == len(s.members)
		if whole || len(parts) == 0 {
			parts = append(parts, p)
		}
		if !whole {
			break
		}
	}
	return parts
}

func (s *series) headerSize() int {
	size := 200 + len(s.Sub)
	for _, r := range s.Ranges {
		size += 32 + len(r.Before) + len(r.After)
	}
	return size
}

// record stores a batch and has the leader name it.
func (d *Deliverer) record(ctx context.Context, parts []part) error {
	var batch []*File
	for _, p := range parts {
		batch = append(batch, p.batch...)
	}
	if err := d.cfg.Store(ctx, batch); err != nil {
		return err
	}
	return d.exchange(ctx, parts)
}

// exchange sends one request and notes the answers.
func (d *Deliverer) exchange(ctx context.Context, parts []part) error {
	if len(parts) == 0 {
		return nil
	}
	answers, err := d.ask(ctx, parts)
	if err != nil {
		return fmt.Errorf("could not record the job's files: %w", err)
	}
	if len(answers) != len(parts) {
		return fmt.Errorf("received %d responses for %d file groups", len(answers), len(parts))
	}
	for i, p := range parts {
		answer := answers[i]
		p.verdict, p.start = answer.Verdict, answer.Start
		switch answer.Verdict {
		case files.Accepted:
			if len(answer.Places) != len(p.batch) {
				return fmt.Errorf("received %d file names for %d files", len(answer.Places), len(p.batch))
			}
			for n, f := range p.batch {
				f.final = answer.Places[n]
			}
			p.sent += len(p.batch)
		case files.Repeated:
			for _, f := range p.members {
				f.final = p.Place(f.Place.Name, answer.Start)
			}
			if len(answer.Places) == 1 {
				p.members[0].final = answer.Places[0]
			}
		case files.Deferred, files.OverQuota, files.TooManyFiles:
		default:
			return fmt.Errorf("unknown delivery status %d for the job's files", answer.Verdict)
		}
	}
	return nil
}

func (d *Deliverer) ask(ctx context.Context, parts []part) ([]files.Delivery, error) {
	if d.oldLeader {
		return d.askOldLeader(ctx, parts)
	}
	batch := make([]files.Series, len(parts))
	for i, p := range parts {
		batch[i] = p.Series
		for _, f := range p.batch {
			file := files.SeriesFile{Item: f.Item, Name: f.Place.Name, Ref: f.Ref, Size: f.Size, Role: f.Role}
			if f.owner != nil {
				file.CompanionOf = f.owner.Item
			}
			batch[i].Files = append(batch[i].Files, file)
		}
	}
	answers, err := d.cfg.Send(ctx, batch)
	if d.oldLeader = errors.Is(err, errors.ErrUnsupported); d.oldLeader {
		return d.askOldLeader(ctx, parts)
	}
	return answers, err
}

// askOldLeader records files with a leader that names each on its own and refuses the input area.
// It would put a suffix after a frame number, so sequences get a folder named after their content.
func (d *Deliverer) askOldLeader(ctx context.Context, parts []part) ([]files.Delivery, error) {
	answers := make([]files.Delivery, len(parts))
	for i, p := range parts {
		answers[i].Verdict = files.Accepted
		area, sub := p.Area, p.Sub
		if area == files.Input {
			area, sub = files.Output, path.Join("input", sub)
		}
		if p.Naming == files.ByFolder || slices.ContainsFunc(p.members, hasOwnFrameNumber) {
			sub = path.Join(sub, "run-"+p.Fingerprint[:8])
		}
		var outputs []files.NewOutput
		for _, f := range p.batch {
			o := f.Output()
			o.Area, o.Sub = area, sub
			outputs = append(outputs, o)
		}
		if len(outputs) == 0 {
			continue
		}
		var err error
		if answers[i].Places, err = d.cfg.Enter(ctx, outputs); err != nil {
			return nil, err
		}
	}
	return answers, nil
}
