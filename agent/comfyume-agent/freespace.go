package main

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/comfyume-agent/people"
	"github.com/ahelme/comfyume/agent/internal/storage"
)

type freeSpaceCommand struct {
	Yes bool `short:"y" help:"Skip the confirmation prompt. Required in scripts."`
}

// Run removes deleted files from every server.
func (c *freeSpaceCommand) Run(ctx context.Context, a people.Agent) error {
	var report storage.Report
	if err := a.Ask(ctx, "/api/storage/free", storage.FreeRequest{DryRun: true}, &report); err != nil {
		return err
	}
	var deleted int64
	for _, server := range report.Servers {
		deleted = max(deleted, server.Deleted)
	}
	size := humanize.Bytes(uint64(max(0, deleted+report.Undoable.Bytes)))
	if !c.Yes {
		takes := english.Plural(int(report.Undoable.Takes), "deleted take", "")
		question := fmt.Sprintf("Free about %s on each server? Undo will end for %s.", size, takes)
		if report.RolledBack {
			question += " The files that the recent rollback discarded will be removed too, so only a backup could bring them back."
		}
		if err := a.Sure(question); err != nil {
			return err
		}
	}
	if err := a.Ask(ctx, "/api/storage/free", storage.FreeRequest{Until: report.Undoable.Until}, &report); err != nil {
		return err
	}
	return a.Told(report, "removing about %s of deleted files from each server; this takes up to a minute", size)
}
