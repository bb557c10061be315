package agent

import (
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/agent/internal/lostfiles"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// startBackups runs backups, offloading and course archiving on a server that stores files.
func (a *serviceStage) startBackups() error {
	if !a.cfg.Keeps() {
		return nil
	}
	core := a.node.Core
	workshop := workshopOf(core)
	workshop.Local, workshop.Propose, workshop.Targets = a.node.Blobs, core.Propose, courseServer{a}.Targets
	workshop.Announce, workshop.HasStaleCopy = a.guard.Announce, a.guard.HasStaleCopy
	err := a.backupManager.Start(backups.Host{
		Name: a.self.Name, ID: a.self.ID, Workshop: *workshop, Writers: a.backupWriters, Use: a.useBackups,
		Passive: func() bool { return a.node.StandingBy(a.self.ID) },
		Archive: func(ctx context.Context, b *backups.Backups) {
			archiver := &courses.Archiver{
				Machine: core.Machine, Propose: core.Propose, Server: courseServer{a}, Backups: b,
				Blobs: core.Mirror, Logger: a.cfg.Logger.With("component", "courses"),
			}
			_ = archiver.Run(ctx) // It only returns nil, when ctx ends.
		},
	})
	if err != nil {
		return err
	}
	a.stack.Run("backups", a.backupManager.Run)
	if core.Mirror != nil {
		a.stack.Run("offloading", core.Offload.Run)
		lost := &lostfiles.Tracker{Node: a.node, Backups: a.backupManager, Logger: a.log}
		lost.Serve()
		a.stack.Run("lost files", lost.Run)
	}
	return nil
}

// useBackups gives the node the current targets. b is nil if there are none.
func (a *serviceStage) useBackups(b *backups.Backups) {
	switch core := a.node.Core; {
	case b == nil:
		core.UseNoTargets()
	case b.HasBucket():
		core.UseBucket(b)
	default:
		core.UseFolders(b)
	}
}

// backupWriters returns the other online servers that report backups in a target.
func (a *serviceStage) backupWriters(place string) (ids []cluster.NodeID) {
	for _, h := range a.node.Reports.List() {
		online := time.Since(h.At) <= reports.Fresh && h.Ended.IsZero()
		if online && h.Member.ID != a.self.ID && slices.ContainsFunc(h.Backups, func(b status.Backup) bool { return b.Place == place }) {
			ids = append(ids, h.Member.ID)
		}
	}
	return ids
}
