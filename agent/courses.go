package agent

import (
	"context"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// courseOperations lets the instructor describe, end and restore courses.
func (a *serviceStage) courseOperations() api.Table {
	c := a.node.Core
	if c == nil {
		return (&courses.API{Server: courseServer{a}, Now: cluster.Now}).Operations()
	}
	return (&courses.API{Machine: c.Machine, Propose: c.Propose, Server: courseServer{a}, Instructor: a.instructor(), Now: cluster.Now}).Operations()
}

// courseServer implements courses.Server.
type courseServer struct{ *serviceStage }

func (s courseServer) OwnBackups() *backups.Backups       { return s.backupManager.Current() }
func (s courseServer) CaughtUp(ctx context.Context) error { return s.node.Core.CaughtUp(ctx) }

func (s courseServer) Targets() []status.Backup {
	if s.site.Health.Load() == nil { // The view isn't complete yet.
		return nil
	}
	return s.source.View().Backups
}

func (s courseServer) Billed(ctx context.Context) ([]status.Billed, error) {
	plan, err := s.operator.Do(ctx, status.Order{})
	return plan.Costs.Billed, err
}
