package main

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

type raftCommands struct {
	Ls       raftList         `cmd:"" help:"Show the servers that store workshop data, their replication status and the workshop's fault tolerance."`
	Transfer raftTransfer     `cmd:"" help:"Transfer leadership to another voting server. No data is lost."`
	Promote  raftTake         `cmd:"" help:"Make this standby server the leader after all voting servers are permanently lost. Shows what data could be lost before asking you to confirm."`
	Recover  raftTake         `cmd:"" help:"Make this voting server the leader after the other voters are permanently lost. Shows what data could be lost before asking you to confirm."`
	Remove   nodeForget       `cmd:"" help:"Same as 'node remove'."`
	Salvage  raftSalvage      `cmd:"" help:"List or restore changes that were archived when this server rejoined the workshop with conflicting data."`
	Snapshot snapshotCommands `cmd:"" help:"Save or restore the workshop's data, excluding media files and models."`
}

type raftList struct{}

func (*raftList) Run(c *client, v status.View) error {
	return c.show(struct {
		Leader   string     `json:"leader"`
		Term     uint64     `json:"term"`
		Voters   int        `json:"voters"`
		Level    uint32     `json:"level"`
		Survives string     `json:"survives"`
		ReadOnly string     `json:"readonly"`
		Log      status.Log `json:"log"`
	}{v.Head.Leader, v.Head.Term, v.Head.Voters, v.Head.Level, v.Head.Survives, v.Head.ReadOnly, v.Log}, func(w io.Writer) {
		screen.Notes(c.err, v)
		screen.Log(w, v)
	})
}

type raftTransfer struct {
	Name string `arg:"" optional:"" help:"The new leader. Default: the most suitable server."`
}

// handOver bounds the wait for the new leader to be known here.
const handOver = 5 * time.Second

func (r *raftTransfer) Run(ctx context.Context, c *client, v status.View) error {
	to := ""
	if r.Name != "" {
		n, err := findNode(v, r.Name)
		switch {
		case err != nil:
			return err
		case n.Leader:
			return c.told(map[string]string{"leader": n.Name}, "%s is already the leader", n.Name)
		}
		to = string(n.ID)
	}
	if v.Head.Leader != "" && v.Head.Voters == 1 {
		return fmt.Errorf("%s is the only voting server, so leadership cannot be transferred; %s", v.Head.Leader, cure.SeeLog.Say())
	}
	was := v.Head.Leader
	if err := c.post(ctx, "/api/raft/transfer", url.Values{"to": {to}}, struct{}{}, nil); err != nil {
		return err
	}
	for limit := time.Now().Add(handOver); time.Now().Before(limit); time.Sleep(100 * time.Millisecond) {
		if v, err := c.view(ctx); err == nil && v.Head.Leader != "" && v.Head.Leader != was {
			return c.told(map[string]string{"leader": v.Head.Leader}, "%s is now the leader; no data was lost", v.Head.Leader)
		}
	}
	return &exit{exitNoLeader, fmt.Sprintf("%s has stepped down, but the new leader is not known yet; %s", was, cure.SeeLogSoon.Say())}
}

// raftTake is promote or recover.
type raftTake struct {
	verb string
	asking
	Force bool `help:"Continue even if a voting server is still reachable. This creates two conflicting copies of the workshop data, and only one will stay in use."`
}

// Run says what taking over would mean, asks, and does it.
func (k *raftTake) Run(ctx context.Context, c *client) error {
	q := url.Values{"verb": {k.verb}}
	if k.Force {
		q.Set("force", "true")
	}
	var f admin.Forecast
	if err := c.get(ctx, "/api/raft/take", q, &f); err != nil {
		return err
	}
	if !f.Allowed {
		return &exit{exitFailed, f.Text}
	}
	fmt.Fprintln(c.err, f.Text)
	if err := k.confirm(c.terminal, "Make this server the leader?"); err != nil {
		return err
	}
	if err := c.post(ctx, "/api/raft/take", q, struct{}{}, &f); err != nil {
		return err
	}
	return c.told(f, "%s", f.Text)
}
