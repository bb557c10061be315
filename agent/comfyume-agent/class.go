package main

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/comfyume-agent/plan"
	"github.com/ahelme/comfyume/agent/internal/forms"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

type queueClass struct {
	Mode string `arg:"" optional:"" help:"Class mode: normal, demo (the instructor's jobs go first), instructor-only, job-limit N (N jobs per participant) or wind-down HH:MM. The old names free, hands-off and sprint also work."`
	What string `arg:"" optional:"" name:"value" help:"For job-limit, the number of jobs per participant. For wind-down, the time the class ends, in the workshop's time zone."`
}

func (q *queueClass) Run(ctx context.Context, c *client) error {
	if q.Mode != "" {
		act := status.Action{Verb: status.SetClass, Mode: plan.ClassMode(q.Mode)}
		var err error
		switch {
		case q.Mode == "wind-down":
			if act.Until, err = clockTime(ctx, c, q.What); err != nil {
				return err
			}
		case q.What != "":
			if act.N, err = typed.Count(q.What); err != nil {
				return &exit{exitUsage, err.Error()}
			}
		}
		if err := c.act(ctx, act); err != nil {
			return err
		}
	}
	v, err := c.view(ctx)
	if err != nil {
		return err
	}
	class := v.Head.Class
	if class == "" {
		class = "free"
	}
	return c.told(map[string]string{"class": class}, "%s", displayClassMode(class))
}

// displayClassMode replaces the API's name for the mode at the start of text with the name in --help.
func displayClassMode(text string) string {
	for _, name := range []string{"normal", "instructor-only", "job-limit"} {
		if rest, ok := strings.CutPrefix(text, plan.ClassMode(name)); ok {
			return name + rest
		}
	}
	return text
}

// clockTime reads a time of day as the next such time in the workshop's zone.
func clockTime(ctx context.Context, c *client, s string) (int64, error) {
	v, err := c.view(ctx)
	if err != nil {
		return 0, err
	}
	at, err := typed.Next(s, v.TimeZone(), time.Now())
	if err != nil {
		return 0, &exit{exitUsage, err.Error()}
	}
	return at.UnixMilli(), nil
}

type queueQuota struct {
	User    string `arg:"" optional:"" help:"Username. Omit it to set the default for participants without their own limits. Limits that you omit are kept. With no flags, all three job limits are removed, which returns a user to the default."`
	Queued  *int64 `placeholder:"N" help:"Maximum jobs waiting or running; further jobs are rejected. 0 means no limit."`
	Running *int64 `placeholder:"N" help:"Maximum jobs running at the same time. 0 means no limit."`
	Minutes *int64 `name:"gpu-minutes" type:"minutes" placeholder:"N" help:"Maximum GPU minutes per 24 hours. 0 means no limit."`
	Disk    string `placeholder:"SIZE" help:"Storage quota, e.g. 20GB, or 0 to remove it."`
}

// quotaResult is the JSON output of queue quota.
type quotaResult struct {
	User                     string
	Queued, Running, Minutes int64
	Disk                     string
}

func (q *queueQuota) Run(ctx context.Context, c *client) error {
	who, out := cmp.Or(q.User, "default limits"), quotaResult{User: q.User, Disk: q.Disk}
	editsJobs := cmp.Or(q.Queued, q.Running, q.Minutes) != nil
	if editsJobs {
		if err := q.jobLimits(ctx, c, &out); err != nil {
			return err
		}
	}
	if q.Disk != "" {
		bytes, err := typed.SizeOrBytes(q.Disk)
		if err != nil {
			return &exit{exitUsage, err.Error()}
		}
		if err := c.act(ctx, status.Action{Verb: status.SetDisk, User: cluster.User(q.User), Bytes: bytes}); err != nil {
			return err
		}
		if !editsJobs {
			return c.told(out, "%s: storage quota %s (0 = not set)", who, screen.Size(bytes))
		}
	}
	if err := c.act(ctx, status.Action{Verb: status.SetQuota, User: cluster.User(q.User), Queued: out.Queued, N: out.Running, Minutes: out.Minutes}); err != nil {
		return err
	}
	if q.User != "" && cmp.Or(out.Queued, out.Running, out.Minutes) == 0 {
		return c.told(out, "%s: the default job limits apply", who)
	}
	return c.told(out, "%s: up to %d jobs queued, %d running, %d GPU minutes per 24 hours (0 = no limit)", who, out.Queued, out.Running, out.Minutes)
}

// jobLimits fills in the three job limits, which are stored as a group. An omitted one keeps the
// value that the Limits dialog shows.
func (q *queueQuota) jobLimits(ctx context.Context, c *client, out *quotaResult) (err error) {
	var current forms.Values
	read := func(user string) error {
		return c.get(ctx, "/api/form", url.Values{"form": {"limits"}, "target": {user}}, &current)
	}
	if q.Queued == nil || q.Running == nil || q.Minutes == nil {
		if err = read(q.User); cluster.CodeOf(err) == cluster.NotFound { // limits can be set before the account exists
			err = read("")
		}
		if cluster.CodeOf(err) == cluster.NotFound { // the agent is an earlier release, which has no such route
			err = nil
		}
	}
	value := func(flag *int64, field string) (n int64) {
		if flag != nil {
			return *flag
		}
		if text := current.Fields[field]; text != "" && err == nil {
			n, err = typed.Count(text)
		}
		return n
	}
	out.Queued, out.Running, out.Minutes = value(q.Queued, "queued"), value(q.Running, "running"), value(q.Minutes, "minutes")
	return err
}

type queueBoost struct {
	User string        `arg:"" help:"Username."`
	For  time.Duration `default:"10m" placeholder:"TIME" help:"How long the boost lasts. Use 0 to end a boost."`
}

func (q *queueBoost) Run(ctx context.Context, c *client) error {
	act := status.Action{Verb: status.BoostPerson, User: cluster.User(q.User)}
	if q.For > 0 {
		act.Until = time.Now().Add(q.For).UnixMilli()
	}
	if err := c.act(ctx, act); err != nil {
		return err
	}
	if q.For <= 0 {
		return c.told(q, "%s is back to normal priority", q.User)
	}
	return c.told(q, "%s has priority for %s", q.User, q.For)
}
