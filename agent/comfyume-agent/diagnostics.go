package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/internal/diagnostics"
	"github.com/ahelme/comfyume/cluster/status"
)

// saveDiagnostics writes the diagnostic file. It never replaces an existing file.
func saveDiagnostics(ctx context.Context, t *terminal, g *grammar, d *doctorCommand, found status.Checkup) error {
	file, err := fetchDiagnostics(ctx, t, g, d.given(g), found)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(d.Diagnostics, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return &exit{exitUsage, d.Diagnostics + " already exists: choose another name for the diagnostic file"}
	}
	if err != nil {
		return fmt.Errorf("could not save the diagnostic file: %w", err)
	}
	if err := errors.Join(json.NewEncoder(out).Encode(file), out.Close()); err != nil {
		return fmt.Errorf("could not save the diagnostic file: %w", errors.Join(err, os.Remove(d.Diagnostics)))
	}
	saved := fmt.Sprintf("\nSaved %s. Attach it to your bug report.\nIt includes %s.\nIt doesn't include %s.\n", d.Diagnostics, diagnostics.Includes, diagnostics.Excludes)
	for _, note := range file.Notes {
		saved += note + "\n"
	}
	_, err = fmt.Fprint(t.err, saved)
	return err
}

// fetchDiagnostics asks the agent. If that fails, it makes a file about this machine alone.
func fetchDiagnostics(ctx context.Context, t *terminal, g *grammar, given map[string]string, found status.Checkup) (file diagnostics.File, err error) {
	dir := whose(t, g)
	if c, err := connectTo(t, g, dir); err == nil {
		c.http = &http.Client{Timeout: max(g.Timeout, time.Minute)}
		if c.get(ctx, "/api/diagnostics", nil, &file) == nil {
			file.AddServiceCheck(found)
			return file, nil
		}
	}
	var settings *config.Config
	if cfg, err := doctor.Settings(dir, given, t.env); err == nil {
		settings = &cfg
	}
	return diagnostics.Offline(dir, version, settings, found)
}
