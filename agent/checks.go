package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/roles/gpu"
)

// checks are the things that health means on this node.
func (a *roleStage) checks() []life.Check {
	out := []life.Check{}
	s := a.node
	if s.Core != nil {
		out = append(out, checkCommit(s.Core.Propose, func() string { return cmp.Or(s.Core.Waits(), s.Core.Machine.Beginning()) }))
		out = append(out, checkLogWrites(s.Core.Raft.DiskError), doctor.WatchClocks(&a.cfg, s.Core.Machine, s.Core.Raft.Leads, s.Core.Propose, s.Reports))
	} else {
		out = append(out, checkEntered(s.GPUOnly))
	}
	if a.cfg.Has(cluster.Gateway) {
		frontend := &frontendVerifier{version: a.frontend.Files.Version, verify: a.frontend.Files.Verify, zone: s.TimeZone}
		a.stack.Run("frontend verification", frontend.run)
		out = append(out, checkFrontend(frontend.result), checkCourseAccounts(s.Core.Machine, a.gatewayStarted), checkTemplates(a.roles.gateway.Load().TemplatesProblem))
		for _, s := range []shelf{a.docs, a.official} {
			if s.Shelf != nil {
				out = append(out, checkShelf(s))
			}
		}
	}
	if network, ok := a.network.(tailnet.Reconnector); ok {
		out = append(out, checkTailnet(network))
	}
	if a.cfg.Keeps() {
		out = append(out, a.backupManager.Checks()...)
	}
	if s.Core != nil && s.Core.Scrub != nil {
		out = append(out, node.CheckScrub(s.Core.Scrub.Status, time.Now))
	}
	if e := a.roles.endpoint.Load(); e != nil && e.autocert != nil {
		out = append(out, autoCertificateChecks(e.certificate, e.autocert)...)
	} else if e != nil && e.certificate != nil {
		out = append(out, checkCertificate(e.certificate), checkRenewal(e.certificate))
	}
	if len(a.cfg.NotifyTo) > 0 || s.Core != nil {
		out = append(out, life.Check{Name: "notify", Every: 5 * time.Second, Fresh: time.Minute, Do: func(context.Context) (string, error) { return "", a.notifier.Err() }})
	}
	out = append(out, checkDisk(a.disk.look, a.cfg.Keeps()), checkSalvage(a.admin))
	out = append(out, a.upgradeChecks()...)
	loading := func() bool { g := a.roles.gateway.Load(); return g != nil && g.LoadingDefinitions() }
	switch {
	case a.cfg.Has(cluster.GPU):
		out = append(out, withDefinitions(checkComfyUI(func() []status.Worker { return a.roles.fleet.Load().Rows() }, time.Now), loading))
	case a.cfg.Has(cluster.Gateway):
		out = append(out, withDefinitions(unlessPaidClass(whileRenting(checkComfyUI(s.Workers, time.Now), s.Workers, a.isRenting), s), loading))
	}
	return out
}

// checkEntered asks whether the workshop knows this node.
func checkEntered(g *node.GPUOnly) life.Check {
	return life.Check{
		Name: reports.NameJoined, Required: true, Every: 3 * time.Second, Fresh: 60 * time.Second,
		Do: func(context.Context) (string, error) {
			g.Mu.Lock()
			defer g.Mu.Unlock()
			switch {
			case g.Trouble != "":
				return "", cluster.Errorf(cluster.Unavailable, "%s", g.Trouble)
			case g.Entered.IsZero():
				return "", cluster.Errorf(cluster.Unavailable, "this machine has not joined the workshop yet")
			}
			return "joined as a GPU machine", nil
		},
	}
}

// checkCommit commits a command that changes nothing. It alone proves that a
// participant's job would be accepted and kept.
func checkCommit(p cluster.Proposer, waits func() string) life.Check {
	return life.Check{
		Name: "commit", Required: true, Every: 3 * time.Second, Fresh: 10 * time.Second,
		Do: func(ctx context.Context) (string, error) {
			if why := waits(); why != "" {
				return "", cluster.Errorf(cluster.NoLeader, "%s", why)
			}
			begin := time.Now()
			out, err := p.Propose(cluster.ActedBy(ctx, state.SaveProbe), &state.Noop{})
			if cluster.CodeOf(err) == cluster.NoSpace { // the service has to count as started, or nobody could free space
				return "the leader's disk is full: files can be deleted, but nothing can be saved", nil
			}
			if err != nil {
				return "", err
			}
			return fmt.Sprintf("log entry %d committed in %s", out.Index, time.Since(begin).Round(time.Millisecond)), nil
		},
	}
}

// checkLogWrites is only listed while the replicated log's disk is failing.
func checkLogWrites(diskError func() error) life.Check {
	return life.Check{
		Name: condition.DiskFailing.HealthCheck, Looks: true, Every: 5 * time.Second, Fresh: time.Minute,
		When: func() bool { return diskError() != nil },
		Do:   func(context.Context) (string, error) { return "", diskError() },
	}
}

// checkFrontend reports whether the files that participants load are intact. verify must not block.
func checkFrontend(verify func() (string, error)) life.Check {
	return life.Check{
		Name: "frontend", Required: true, Looks: true, Every: 5 * time.Second, Fresh: 20 * time.Second,
		Do: func(context.Context) (string, error) { return verify() },
	}
}

// checkTemplates names the files of the templates folder that cannot be used.
func checkTemplates(problem func() (what string, file bool)) life.Check {
	return life.Check{
		Name: "templates", Every: 2 * time.Second, Fresh: 30 * time.Second,
		Do: func(context.Context) (string, error) {
			what, file := problem()
			err := cluster.Errorf(cluster.Unavailable, "%s", what)
			switch {
			case what == "":
				return "all templates are valid", nil
			case file:
				return "", err
			}
			return "", life.Advise(err, cure.TemplatesFolder.Say())
		},
	}
}

// checkShelf tells what a page can do without and does not have.
func checkShelf(s shelf) life.Check {
	return life.Check{
		Name: s.name, Every: 10 * time.Second, Fresh: time.Minute,
		Cure: cure.Wheel.Say(s.flag),
		Do: func(context.Context) (string, error) {
			if err := s.Err(); err != nil {
				return "", err
			}
			if n := s.Len(); n > 0 {
				return english.Plural(n, "file", ""), nil
			}
			return "downloading", nil
		},
	}
}

// checkCourseAccounts is checkAccounts, except that having no accounts is normal between two courses.
func checkCourseAccounts(m *state.Machine, prepared func() error) life.Check {
	check := checkAccounts(m.People, prepared)
	usual := check.Do
	check.Do = func(ctx context.Context) (string, error) {
		empty := false
		m.People(func(t *people.Table) { empty = len(t.People()) == 0 })
		if empty && len(m.Course().Archives) > 0 && prepared() == nil {
			return "the last course was archived, and the next has no participants yet", nil
		}
		return usual(ctx)
	}
	return check
}

// checkAccounts asks whether anybody could sign in.
func checkAccounts(table func(func(*people.Table)), prepared func() error) life.Check {
	return life.Check{
		Name: "accounts", Required: true, Every: 2 * time.Second, Fresh: 10 * time.Second,
		Do: func(context.Context) (string, error) {
			if err := prepared(); err != nil { // more people would not help
				return "", life.Advise(err, cure.LeaderSoon.Say())
			}
			var all, out int
			table(func(t *people.Table) {
				for _, p := range t.People() {
					all++
					if p.Disabled {
						out++
					}
				}
			})
			if all == out {
				return "", cluster.Errorf(cluster.Unavailable, "no one can sign in (%s, %d blocked)", english.Plural(all, "account", ""), out)
			}
			return fmt.Sprintf("%s can sign in, %d blocked", english.Plural(all-out, "user", ""), out), nil
		},
	}
}

// checkComfyUI asks whether a job would find a worker. Without one the gateway
// stays open: editing works and jobs wait.
func checkComfyUI(workers func() []status.Worker, now func() time.Time) life.Check {
	return life.Check{
		Name: reports.NameComfyUI, Every: time.Second, Fresh: 10 * time.Second, Looks: true,
		Cure: cure.StartComfyUI.Say(),
		Do: func(context.Context) (string, error) {
			all := workers()
			if len(all) == 0 {
				return "", life.Advise(cluster.Errorf(cluster.Unavailable, "no GPUs are connected; jobs will stay queued until one joins"), adviceWithoutGPU(all))
			}
			up, down := 0, make([]string, 0, len(all))
			var coming cluster.WorkerID
			for _, w := range all {
				if reports.Answers(w) {
					up++
					continue
				}
				down = append(down, reports.Doing(w, now()))
				if reports.Starts(w) {
					coming = w.ID
				}
			}
			switch {
			case up > 0:
				return fmt.Sprintf("%d of %s responding", up, english.Plural(len(all), "GPU", "")), nil
			case len(all) == 1 && all[0].State == reports.WorkerSetUp:
				return "", life.Advise(cluster.Errorf(cluster.Unavailable, "GPU %s is still being set up", all[0].ID), cure.SetupProgress.Say())
			case coming != "":
				return "", life.Advise(cluster.Errorf(cluster.Unavailable, "ComfyUI is starting: %s", strings.Join(down, "; ")), cure.WaitComfyUI.Say(coming))
			case !slices.ContainsFunc(all, func(w status.Worker) bool { return w.State != string(gpu.Cordoned) }):
				return "", life.Advise(cluster.Errorf(cluster.Unavailable, "no GPU is accepting jobs: %s", strings.Join(down, "; ")), cure.OutOfService.Say())
			}
			return "", life.Advise(cluster.Errorf(cluster.Unavailable, "ComfyUI is not responding: %s", strings.Join(down, "; ")), adviceWithoutGPU(all))
		},
	}
}
