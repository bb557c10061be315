package node

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/peer"
)

const verbCheckBackups peer.Verb = "check-backups"

// CheckBackups asks the leader of several voters to compare a target's backups with its log.
func (c *Core) CheckBackups(ctx context.Context, seen []consensus.Position) error {
	return c.Propose.Lead.Do(ctx, func(ctx context.Context, leader cluster.NodeID, here bool) (err error) {
		if here {
			_, err = c.answerBackupCheck(ctx, peer.Who{}, seen)
			return err
		}
		switch err = c.Propose.Client.Call(ctx, leader, verbCheckBackups, seen, nil); cluster.CodeOf(err) {
		case cluster.NotFound: // The leader runs an earlier release.
			return nil
		case cluster.Stale: // The leader has started a new generation, which this server is about to join.
			return cluster.Errorf(cluster.NoLeader, "%v", err)
		default:
			return err
		}
	})
}

func (c *Core) answerBackupCheck(ctx context.Context, _ peer.Who, seen []consensus.Position) (struct{}, error) {
	if err := c.CaughtUp(ctx); err != nil { // A deposed leader would lack its successor's entries.
		return struct{}{}, err
	}
	return struct{}{}, c.Raft.CheckBackups(seen)
}
