package main

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize"
)

type queueClass struct {
	Mode string `arg:"" optional:"" help:"free, demo (the instructor first), hands-off (only the instructor), sprint N (N jobs each) or wind-down HH:MM."`
	What string `arg:"" optional:"" help:"For sprint: how many jobs each. For wind-down: when the class ends, in the workshop's time zone."`
}

func (q *queueClass) Run(ctx context.Context, c *client) error {
	if q.Mode != "" {
		act := status.Action{Verb: status.SetClass, Mode: q.Mode}
		var err error
		switch {
		case q.Mode == "wind-down":
			if act.Until, err = clockTime(ctx, c, q.What); err != nil {
				return err
			}
		case q.What != "":
			if act.N, err = strconv.ParseInt(q.What, 10, 64); err != nil {
				return &exit{exitUsage, fmt.Sprintf("%q is not a number of jobs", q.What)}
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
	return c.told(map[string]string{"class": class}, "%s", class)
}

// clockTime reads HH:MM as the next such time in the workshop's zone.
func clockTime(ctx context.Context, c *client, s string) (int64, error) {
	v, err := c.view(ctx)
	if err != nil {
		return 0, err
	}
	at, err := v.TimeZone().Next(s, time.Now())
	if err != nil {
		return 0, &exit{exitUsage, err.Error()}
	}
	return at.UnixMilli(), nil
}

type queueQuota struct {
	User    string `arg:"" optional:"" help:"Whose limits. Without a name: those of everybody who has none of their own."`
	Queued  int64  `placeholder:"N" help:"Jobs that may wait or run; more are refused. 0: no limit."`
	Running int64  `placeholder:"N" help:"Jobs that may run at the same time. 0: no limit."`
	Minutes int64  `name:"gpu-minutes" placeholder:"N" help:"Minutes of GPU time in 24 hours. 0: no limit."`
	Disk    string `placeholder:"SIZE" help:"Disk space for their files, e.g. 20GB. 0: no limit of their own. Given alone, it leaves the other limits as they are."`
}

func (q *queueQuota) Run(ctx context.Context, c *client) error {
	who := q.User
	if who == "" {
		who = "everybody else"
	}
	if q.Disk != "" {
		bytes, err := humanize.ParseBytes(q.Disk)
		if err != nil || bytes > math.MaxInt64 {
			return &exit{exitUsage, fmt.Sprintf("%q is not a size: use one such as 20GB", q.Disk)}
		}
		if err := c.act(ctx, status.Action{Verb: status.SetDisk, User: cluster.User(q.User), Bytes: int64(bytes)}); err != nil { //nolint:gosec // bounded above
			return err
		}
		if q.Queued+q.Running+q.Minutes == 0 {
			return c.told(q, "%s: files may take %s (0 = no limit)", who, humanize.Bytes(bytes))
		}
	}
	if err := c.act(ctx, status.Action{Verb: status.SetQuota, User: cluster.User(q.User), Queued: q.Queued, N: q.Running, Minutes: q.Minutes}); err != nil {
		return err
	}
	return c.told(q, "%s: %d queued, %d running, %d GPU minutes in 24 hours (0 = no limit)", who, q.Queued, q.Running, q.Minutes)
}

type queueBoost struct {
	User string        `arg:"" help:"Whose jobs go first."`
	For  time.Duration `default:"10m" placeholder:"TIME" help:"For how long; 0 ends the boost."`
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
		return c.told(q, "%s waits in line again like everybody else", q.User)
	}
	return c.told(q, "%s goes first for %s", q.User, q.For)
}
