package templateadmin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const (
	reconcileEvery = time.Second
	roundLimit     = 30 * time.Second
	// catalogueWait is how many rounds a template waits for its models to be entered and looked up.
	// One with an unusable name or an unreachable link must not hold up the others.
	catalogueWait = 30
)

// Run queues the models of added templates and records rehearsal results until ctx ends. Every gateway
// does so; repeating either step is harmless.
func (s *Service) Run(ctx context.Context) error {
	tick := time.NewTicker(reconcileEvery)
	defer tick.Stop()
	waited := map[classroom.MarkTemplateQueued]int{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if s.Node.Core.Machine.Permits(classroom.KindPutTemplate) != nil {
			continue
		}
		round, cancel := context.WithTimeout(ctx, roundLimit)
		if err := errors.Join(s.recordResults(round), s.queueModels(round, waited)); err != nil {
			s.Logger.Debug("could not update the templates; will retry", "err", err)
		}
		cancel()
	}
}

// queueModels queues each added template's models once. A hidden template waits until it is shown.
func (s *Service) queueModels(ctx context.Context, waited map[classroom.MarkTemplateQueued]int) error {
	stored, _ := s.table()
	set := s.Gateway.Load().TemplateSet()
	for _, row := range stored {
		if row.Queued || set.Hidden[row.Name+".json"] {
			continue
		}
		mark := classroom.MarkTemplateQueued{Name: row.Name, Changed: row.Changed}
		if waited[mark]++; waited[mark] < catalogueWait && !isCatalogued(row.Name, set, s.Node.Core.Machine.Catalogue()) {
			continue
		}
		_, err := s.Models.Do(ctx, status.ModelAction{Verb: "prefetch", Names: []string{row.Name}})
		if err != nil && cluster.CodeOf(err) != cluster.NotFound { // NotFound: it needs no models
			return err
		}
		if err := s.commit(ctx, &mark); err != nil {
			return err
		}
		delete(waited, mark)
	}
	return nil
}

// isCatalogued reports whether enough is known to queue a template's models. A file that can run code
// is downloaded only once its link has given a checksum.
func isCatalogued(name string, set *templates.Set, table *catalogue.Table) bool {
	all := true
	set.Loads(func(template string, m templates.Model, _ string) {
		if template == name {
			row := table.Model(catalogue.ID{Folder: m.Folder, Name: m.Name})
			all = all && slices.Contains(row.Templates, name) && (row.Inert() || row.Link == "" || row.Size > 0)
		}
	})
	return all
}

// recordResults keeps each template's result with its checksum, because the next rehearsal replaces this
// one's runs, and a result must not outlive the content that earned it.
func (s *Service) recordResults(ctx context.Context) error {
	rehearsal := s.Node.Core.Machine.Operations().Rehearsal
	_, listings := s.table()
	set := s.Gateway.Load().TemplateSet()
	for name, passed := range outcomes(rehearsal) {
		t := set.ByName[name+".json"]
		if t == nil || classroom.FindListing(listings, name).Result.Rehearsal >= rehearsal.Began {
			continue
		}
		if t.ModTime.UnixMilli() > rehearsal.Began && t.ModTime.Before(time.Now().Add(time.Minute)) {
			continue // It changed after the rehearsal began. A copied file's date may lie in the future.
		}
		result := classroom.TemplateResult{Rehearsal: rehearsal.Began, Version: t.Version(), Passed: passed}
		if err := s.commit(ctx, &classroom.SetTemplateResult{Name: name, Result: result}); err != nil {
			return err
		}
	}
	return nil
}

// outcomes reports which templates passed or failed. It omits those that are still running, were skipped or
// were stopped, and a trial of another ComfyUI version.
func outcomes(r operations.Rehearsal) map[string]bool {
	passed := map[string]bool{}
	if r.Trial != "" {
		return passed
	}
	for _, run := range r.Runs {
		_, known := passed[run.Template]
		if failed := run.Result == operations.Failed || run.Result == operations.Refused; failed || !known && run.Result == operations.Passed {
			passed[run.Template] = !failed
		}
	}
	for _, run := range r.Runs {
		if run.Result == "" {
			delete(passed, run.Template)
		}
	}
	return passed
}
