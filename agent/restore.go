package agent

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
)

// replacement is the first start after a backup was restored into the state folder.
type replacement struct {
	cfg     *config.Config
	node    *node.Node
	backups *backups.Manager // nil on a server that stores no files
	lost    cluster.NodeID   // the server that this one replaces, if that had another identity
}

// loadReplacement gives a restored backup to a node that hasn't started yet. It returns nil if there is none.
func loadReplacement(cfg *config.Config, n *node.Node, manager *backups.Manager) (*replacement, error) {
	if n.Core == nil || !backups.RestorePending(cfg.StateDir) {
		return nil, nil
	}
	im, body, name, err := backups.ReadPending(cfg.StateDir)
	if err != nil {
		return nil, err
	}
	tables := state.New(cfg.Logger)
	if err := tables.Restore(bytes.NewReader(body)); err != nil {
		return nil, err
	}
	if !cfg.Keeps() {
		manager = nil
	}
	restore := &membership.Restore{StateDir: cfg.StateDir, Image: im, Body: body, Zone: tables.TimeZone()}
	isMain := cfg.Has(cluster.Queue) && cfg.Vote != consensus.VoteNever
	var joined int64
	var lost cluster.NodeID
	for _, row := range tables.Nodes() {
		predecessor := row.Name == name && row.ID != n.Self.ID && ed25519.PublicKey(row.Key).Equal(n.Key.Public())
		if canLead := row.HasRole(cluster.Queue) && consensus.Vote(row.Vote) != consensus.VoteNever; isMain && !canLead {
			predecessor = false // Only a standby had backups. This server has its key, but doesn't replace it.
		}
		if predecessor && row.Joined >= joined {
			lost, joined = row.ID, row.Joined
		}
		if predecessor || row.Left > 0 {
			restore.Gone = append(restore.Gone, row.ID)
		}
	}
	n.Core.Forming.Restore = restore // The released node.Start has no parameter for it.
	return &replacement{cfg: cfg, node: n, backups: manager, lost: lost}, nil
}

// run completes the restore once the workshop has a leader. Commands work in the meantime.
func (r *replacement) run(ctx context.Context) error {
	if !pollUntil(ctx, func() bool { return r.retireLost(ctx) == nil }) {
		return nil
	}
	if err := backups.FinishRestore(ctx, r.cfg, workshopOf(r.node.Core)); err != nil {
		return err
	}
	if r.backups != nil {
		r.backups.ResumeAfterRestore()
	}
	if r.lost != "" && r.backups != nil { // This waits for any server that the tailnet wrongly lists as online.
		pollUntil(ctx, func() bool { return r.backups.InheritKit(ctx, r.lost) == nil })
	}
	<-ctx.Done()
	return nil
}

// retireLost removes the lost server, unless it turns out to be running, and the servers that were
// removed while the restore was waiting.
func (r *replacement) retireLost(ctx context.Context) error {
	core := r.node.Core
	if _, joined := core.Machine.Node(r.node.Self.ID); !joined {
		return cluster.Errorf(cluster.NoLeader, "this server has not joined the workshop yet")
	}
	if r.lost != "" {
		if _, err := r.node.Greet(ctx, r.lost); err == nil {
			r.lost = ""
		}
	}
	for _, id := range append(core.Forming.Ignored(), r.lost) {
		if row, listed := core.Machine.Node(id); listed && row.Left == 0 {
			if err := cluster.Commit(ctx, core.Propose, &state.LeaveNode{ID: id}); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkSalvage(api *admin.API) life.Check {
	return life.Check{
		Name: "salvage", Every: 5 * time.Second, Fresh: time.Minute, Looks: true, When: api.HasWorkToSalvage,
		Do: func(context.Context) (string, error) {
			if api.HasWorkToSalvage() {
				return "", cluster.Errorf(cluster.Unavailable, "an archived log or a backup has work that the workshop may lack")
			}
			return "", nil
		},
	}
}
