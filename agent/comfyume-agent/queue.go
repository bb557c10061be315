package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

type queueCommands struct {
	Ls     queueList   `cmd:"" help:"List waiting and running jobs."`
	Pause  queuePause  `cmd:"" help:"Pause the queue for everyone, one user or one GPU. Running jobs continue."`
	Resume queueResume `cmd:"" help:"Resume the queue for everyone, one user or one GPU."`
	Class  queueClass  `cmd:"" help:"Show or set the class mode: normal, demo, instructor-only, job-limit N or wind-down HH:MM."`
	Quota  queueQuota  `cmd:"" help:"Limit a user's queued jobs, running jobs, daily GPU time and storage."`
	Boost  queueBoost  `cmd:"" help:"Temporarily give a user's jobs priority."`
	Mode   queueMode   `cmd:"" help:"Show or set the queue order: fair, fifo, round-robin or priority."`
}

type queueList struct {
	State string `placeholder:"STATE" help:"Show only jobs in this state. 'all' includes recently finished jobs."`
	User  string `placeholder:"NAME" help:"Show only this user's jobs."`
	Limit int    `placeholder:"N" help:"Maximum number of jobs to show."`
}

func (q *queueList) Run(ctx context.Context, c *client) error {
	query := url.Values{"state": {q.State}, "user": {q.User}, "limit": {strconv.Itoa(q.Limit)}}
	var list admin.JobList
	if err := c.get(ctx, "/api/jobs", query, &list); err != nil {
		return err
	}
	if c.json {
		return c.emit(list)
	}
	v, err := c.view(ctx)
	if err != nil {
		return err
	}
	err = c.show(nil, func(w io.Writer) {
		screen.Notes(c.err, v)
		screen.Pauses(c.err, v)
		screen.Jobs(w, v, list.Jobs)
	})
	if err == nil && list.More > 0 {
		fmt.Fprintf(c.err, "and %d more\n", list.More)
	}
	return err
}

// scoped is what a pause holds up, said in one of three ways.
type scoped struct {
	Scope  string `arg:"" optional:"" help:"Scope: all (the default), user/NAME, or worker/ID for a GPU."`
	User   string `placeholder:"NAME" help:"Same as user/NAME."`
	Worker string `placeholder:"ID" help:"Same as worker/ID."`
}

// Validate refuses two scopes at once.
func (s *scoped) Validate() error {
	given := 0
	for _, w := range []string{s.Scope, s.User, s.Worker} {
		if w != "" {
			given++
		}
	}
	if given > 1 {
		return errors.New("specify only one of SCOPE, --user or --worker")
	}
	if kind, name, _ := strings.Cut(s.scope(), "/"); kind != "all" && (kind != "user" && kind != "worker" || name == "") {
		return fmt.Errorf("%q is not a valid scope: use all, user/NAME or worker/ID", s.Scope)
	}
	return nil
}

func (s *scoped) scope() string {
	switch {
	case s.User != "":
		return "user/" + s.User
	case s.Worker != "":
		return "worker/" + s.Worker
	case s.Scope != "":
		return s.Scope
	}
	return "all"
}

// check finds what the scope names: a pause of nobody would say that it worked.
func (s *scoped) check(v status.View) error {
	kind, name, _ := strings.Cut(s.scope(), "/")
	if kind == "user" {
		if matches := slices.DeleteFunc(slices.Clone(v.People), func(p status.Person) bool { return !strings.EqualFold(string(p.Name), name) }); len(matches) == 1 {
			name = string(matches[0].Name) // Usernames ignore case, unless two differ only in case.
			s.User = name
		}
	}
	switch {
	case kind == "user" && !slices.ContainsFunc(v.People, func(p status.Person) bool { return string(p.Name) == name }):
		return &exit{exitNotFound, fmt.Sprintf("user %q not found; %s", name, cure.SeeUsers.Say())}
	case kind == "worker" && !slices.ContainsFunc(slices.Concat(v.Workers, v.PaidWorkers), func(w status.Worker) bool { return string(w.ID) == name }):
		return &exit{exitNotFound, fmt.Sprintf("GPU %q not found; %s", name, cure.SeeWorkers.Say())}
	}
	return nil
}

// what is the scope as people say it.
func (s *scoped) what() string {
	if s.scope() == "all" {
		return "the queue"
	}
	return s.scope()
}

func (s *scoped) paused(v status.View) bool {
	return slices.ContainsFunc(v.Head.Pauses, func(p status.Pause) bool { return p.Scope == s.scope() })
}

// pauseAnswer is what pause and resume say with --json.
type pauseAnswer struct {
	Scope  string `json:"scope"`
	Paused bool   `json:"paused"`
}

type queuePause struct {
	scoped
	Why string `placeholder:"TEXT" help:"Reason for the pause, shown to everyone."`
}

// maxWhy is the longest reason that is kept, in bytes.
const maxWhy = 200

func (q *queuePause) Run(ctx context.Context, c *client, v status.View) error {
	if len(q.Why) > maxWhy {
		return &exit{exitUsage, fmt.Sprintf("--why is limited to %d bytes (got %d)", maxWhy, len(q.Why))}
	}
	if err := q.check(v); err != nil {
		return err
	}
	resume := cure.Resume.Say()
	if q.scope() != "all" {
		resume = cure.ResumeScope.Say(q.scope())
	}
	return c.done(ctx, status.Action{Verb: status.PauseQueue, Scope: q.scope(), Why: q.Why}, pauseAnswer{q.scope(), true},
		"%s is paused: queued jobs will wait and running jobs will continue. Resume with: %s", q.what(), resume)
}

type queueResume struct{ scoped }

func (q *queueResume) Run(ctx context.Context, c *client, v status.View) error {
	if !q.paused(v) {
		if err := q.check(v); err != nil {
			return err
		}
	}
	if err := c.act(ctx, status.Action{Verb: status.ResumeQueue, Scope: q.scope()}); err != nil {
		return err
	}
	if !c.json {
		for _, p := range v.Head.Pauses {
			if p.Scope != q.scope() {
				fmt.Fprintf(c.err, "still paused: %s\n", p.Scope)
			}
		}
	}
	if !q.paused(v) {
		return c.told(pauseAnswer{q.scope(), false}, "%s was not paused", q.what())
	}
	return c.told(pauseAnswer{q.scope(), false}, "resumed %s", q.what())
}

type queueMode struct {
	Mode string `arg:"" optional:"" help:"Queue order: fair, fifo, round-robin or priority."`
}

func (q *queueMode) Run(ctx context.Context, c *client) error {
	if q.Mode != "" {
		if err := c.post(ctx, "/api/queue/mode", url.Values{"mode": {q.Mode}}, struct{}{}, nil); err != nil {
			return err
		}
	}
	v, err := c.view(ctx)
	if err != nil {
		return err
	}
	if !c.json {
		screen.Notes(c.err, v)
	}
	return c.told(map[string]string{"mode": v.Head.Mode}, "%s", v.Head.Mode)
}
