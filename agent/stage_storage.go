package agent

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/internal/diagnostics"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/folder"
)

// storageStage adds the locked state folder.
type storageStage struct {
	*process
	formats     consensus.Formats // as found, before the log is opened
	disk        *gauge
	diagnostics *diagnostics.Service
}

// openStorage locks the state folder and cleans up after an earlier run.
func openStorage(a *process) (*storageStage, error) {
	if err := folder.Open(a.cfg.StateDir); err != nil {
		return nil, err
	}
	lock, err := consensus.LockFolder(a.cfg.StateDir)
	if err != nil {
		return nil, err
	}
	a.stack.Push("folder", func(context.Context) error { return lock.Close() })
	formats, err := inspectFolder(&a.cfg)
	if err != nil {
		return nil, err
	}
	for _, parent := range []string{os.TempDir(), "/var/tmp"} { // Renders prefer the second.
		if err := folder.RemoveAbandoned(parent); err != nil {
			a.log.Warn("could not remove temporary files from an earlier run", "err", err)
		}
	}
	consensus.ReleaseForStartup(filepath.Join(a.cfg.StateDir, "raft"))
	doctor.Remember(&a.cfg)
	// The report is saved last, so that it includes the shutdown or a failed start.
	report := diagnostics.New(&a.cfg, a.recentLog)
	a.stack.Push("diagnostic report", func(context.Context) error {
		if err := report.Save(); err != nil {
			a.log.Warn("could not save the diagnostic report", "err", err)
		}
		return nil
	})
	return &storageStage{process: a, formats: formats, disk: newGauge(a.cfg.StateDir, time.Now), diagnostics: report}, nil
}
