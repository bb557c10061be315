package diagnostics

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/internal/gputime"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

const (
	maxDefinitions     = 3
	maxDefinitionBytes = 4 << 20
)

// build makes the file. It needs no leader, and notes whatever it cannot get.
func (s *Service) build(ctx context.Context) (File, error) {
	s.building.Lock()
	defer s.building.Unlock()
	f, scrub := newFile(), s.fullScrubber(s.from.Dashboard.View().Templates)
	own, err := s.ownReport(s.localScrubber())
	if err != nil {
		return f, err
	}
	var checkup status.Checkup
	var checking sync.WaitGroup
	checking.Go(func() { checkup = s.from.Checkup(ctx) })
	all := append([]report{own}, s.otherReports(ctx, &f)...)
	checking.Wait()
	f.Checks = describeFindings(checkup.Findings)

	var replies []Reply
	heard := map[string][]Event{}
	for _, r := range all[:min(len(all), maxMachines)] {
		f.Machines, replies = append(f.Machines, r.Machine), append(replies, r.Verda...)
		for _, job := range r.Events {
			if len(job.Events) > len(heard[job.ID]) {
				heard[job.ID] = job.Events
			}
		}
	}
	if len(all) > maxMachines {
		f.Notes = append(f.Notes, fmt.Sprintf("Only %d of %d machines are included.", maxMachines, len(all)))
	}
	slices.SortStableFunc(replies, func(a, b Reply) int { return cmp.Compare(a.At, b.At) })

	var definitions []Definitions
	if s.node.Core == nil {
		f.Notes = append(f.Notes, "This file was made on a GPU-only machine. Make one on a server to include jobs, node definitions and Verda's replies.")
	} else {
		definitions = s.addWorkshop(ctx, &f, heard, scrub)
	}
	out, err := scrubbed(scrub, f)
	if err != nil {
		return File{}, err
	}
	out.Format, out.Includes, out.Excludes, out.Definitions = f.Format, f.Includes, f.Excludes, definitions
	if out.Verda, err = scrubReplies(scrub, replies); err != nil {
		return File{}, err
	}
	out.fit()
	return out, nil
}

func isOnline(n status.Node) bool { return n.State == reports.StateAlive }

// otherReports returns the online machines, then those whose last report was kept, then the rest.
func (s *Service) otherReports(ctx context.Context, f *File) (out []report) {
	if s.node.Core == nil {
		return nil
	}
	nodes := slices.DeleteFunc(slices.Clone(s.from.Dashboard.View().Nodes), func(n status.Node) bool { return n.ID == s.node.Self.ID })
	answers, errs := make([]report, len(nodes)), make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		if isOnline(n) {
			asking.Go(func() { answers[i], errs[i] = s.ask(ctx, n) })
		}
	}
	asking.Wait()

	s.mu.Lock()
	kept := slices.Clone(s.kept)
	s.mu.Unlock()
	var unanswered []report
	for i, n := range nodes {
		isSame := func(m Machine) bool { return m.Name == n.Name }
		if errs[i] != nil {
			f.Notes = append(f.Notes, n.Name+" sent no report, and may be running an older version: "+summarise(errs[i].Error()))
		}
		if isOnline(n) && errs[i] == nil {
			out, kept = append(out, answers[i]), slices.DeleteFunc(kept, isSame)
		} else if !slices.ContainsFunc(kept, isSame) && n.State != reports.StateLeft {
			unanswered = append(unanswered, report{Machine: Machine{Name: n.Name, Roles: n.Roles, State: n.State, Agent: n.Version}})
		}
	}
	for _, m := range slices.Backward(kept) {
		m.State = "offline"
		out = append(out, report{Machine: m})
	}
	return append(out, unanswered...)
}

// addWorkshop adds what only the tables know, and returns the node definitions, which must not be
// scrubbed like text.
func (s *Service) addWorkshop(ctx context.Context, f *File, heard map[string][]Event, scrub *scrubber) []Definitions {
	core := s.node.Core
	ctx, cancel := context.WithTimeout(ctx, askTimeout) // stored files may have to come from another machine
	defer cancel()
	for _, r := range newest(core.Machine.Operations().Renting.Machines, maxRented) {
		f.Rented = append(f.Rented, describeRented(r))
	}
	for _, o := range core.Machine.Operations().Renting.Check.Finished {
		f.RentalCheck = append(f.RentalCheck, Step{Step: string(o.Step), Result: string(o.Result), Ended: stampMillis(o.Ended), Detail: o.Detail, Warning: o.Warning})
	}
	f.GPUTime = gputime.Summarize(core.Machine, core.Machine.Operations(), core.Machine.TimeZone(), time.Now())
	for _, run := range core.Machine.Operations().Rehearsal.Runs {
		if phases := gputime.OfRun(core.Machine, run); !phases.IsZero() {
			f.RehearsalTimes = append(f.RehearsalTimes, RehearsalTime{Template: run.Template, Device: run.Device, Phases: phases})
		}
	}
	f.PerTake = gputime.PerTake(core.Machine.Operations().Rehearsal.Timings)
	failed, checks := recentJobs(core.Machine)
	history := jobview.NewReader(core.Mirror)
	for _, j := range checks {
		f.CheckJobs = append(f.CheckJobs, describeCheckJob(ctx, &j, heard[j.ID.Prompt], history, scrub))
	}
	definitions, nodeTypes := s.definitions(ctx, f, scrub)
	for _, j := range failed {
		f.FailedJobs = append(f.FailedJobs, describeJob(&j, func(name string) bool { return nodeTypes[name] }))
	}
	return definitions
}

// definitions returns the most recently reported node definitions that differ from each other.
func (s *Service) definitions(ctx context.Context, f *File, scrub *scrubber) (out []Definitions, nodeTypes map[string]bool) {
	var workers []models.Worker
	s.node.Core.Machine.Models(func(t *models.Table) { workers = t.Workers() })
	slices.SortStableFunc(workers, func(a, b models.Worker) int { return cmp.Compare(b.Changed, a.Changed) })
	nodeTypes = map[string]bool{}
	for i, w := range workers {
		if len(out) == maxDefinitions || slices.ContainsFunc(workers[:i], func(newer models.Worker) bool { return newer.Caps == w.Caps }) {
			continue
		}
		description, err := s.readDescription(ctx, w)
		if err != nil {
			f.Notes = append(f.Notes, fmt.Sprintf("The node definitions of %s could not be read: %s", w.ID, summarise(err.Error())))
			continue
		}
		for _, name := range description.Info.Names() {
			nodeTypes[name] = true
		}
		info := filterDefinitions(description.Info, description.FileLists, scrub)
		if len(info) > maxDefinitionBytes {
			f.Notes = append(f.Notes, fmt.Sprintf("The node definitions of %s are too large.", w.ID))
		} else if !slices.ContainsFunc(out, func(d Definitions) bool { return bytes.Equal(d.ObjectInfo, info) }) {
			var stats comfy.SystemStats
			_ = json.Unmarshal(description.SystemStats, &stats) // the versions are optional
			out = append(out, Definitions{
				Worker: scrub.text(string(w.ID)), ComfyUI: scrub.text(w.Version), Device: scrub.text(w.Device),
				Python: scrub.text(stats.System.PythonVersion), PyTorch: scrub.text(stats.System.PyTorchVersion), ObjectInfo: info,
			})
		}
	}
	return out, nodeTypes
}

func (s *Service) readDescription(ctx context.Context, w models.Worker) (*inventory.Description, error) {
	stored, err := s.node.Core.Mirror.Open(ctx, w.Caps)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stored.Close() }() // it was only read
	return inventory.ReadDescription(stored)
}
