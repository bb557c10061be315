// Package frontends decides which ComfyUI frontend a gateway serves: the one that it was started
// with, or else the instructor's choice, or else the default. A gateway that can't download a version
// keeps serving the one that it has.
package frontends

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// retryAfter is the pause after a failed background download.
const retryAfter = 10 * time.Minute

// Switcher holds a gateway's frontend.
type Switcher struct {
	Files *frontend.Files
	// Fixed is set if the server's own settings name the frontend, which then never changes.
	Fixed bool

	cfg     frontend.Config // its Version is the default
	chosen  string          // as saved in choiceFile; only Run changes it
	missing atomic.Pointer[string]

	loading  sync.Mutex
	prepared atomic.Pointer[frontend.Files]
}

// Open loads the frontend to start with. Unless it is fixed, a version that is on this machine
// is preferred to a download, so that an upgraded server starts without internet access.
func Open(ctx context.Context, cfg frontend.Config, fixed bool) (*Switcher, error) {
	s := &Switcher{cfg: cfg, Fixed: fixed}
	if !fixed {
		s.cfg.Version = cmp.Or(cfg.Version, frontend.DefaultVersion)
		if saved, err := os.ReadFile(s.choiceFile()); err == nil && IsVersion(string(saved)) {
			s.chosen = string(saved)
		}
		if s.Files = s.loadLocal(ctx); s.Files != nil {
			return s, nil
		}
	}
	var err error
	if s.Files, err = frontend.Load(ctx, s.cfg); err != nil {
		return nil, err
	}
	return s, nil
}

// choiceFile holds a copy of the instructor's choice, because the workshop data is opened after the frontend.
func (s *Switcher) choiceFile() string { return filepath.Join(s.cfg.Dir, "chosen") }

// loadLocal returns the chosen version, the default or an earlier release's default, or nil if none is here.
func (s *Switcher) loadLocal(ctx context.Context) *frontend.Files {
	older := slices.DeleteFunc(s.cfg.Unpacked(), func(v string) bool { return Compare(v, s.cfg.Version) >= 0 })
	slices.SortFunc(older, func(a, b string) int { return Compare(b, a) })
	cfg := s.cfg
	for _, cfg.Version = range append([]string{s.chosen, s.cfg.Version}, older...) {
		if !cfg.IsLocal() {
			continue
		}
		files, err := frontend.Load(ctx, cfg)
		if err == nil {
			return files
		}
		cfg.Logger.Warn("could not load a frontend", "version", cfg.Version, "err", err)
	}
	return nil
}

// Prepare downloads, verifies and unpacks a version without serving it. Its errors are for the instructor.
func (s *Switcher) Prepare(ctx context.Context, server, version string) error {
	if s.Fixed {
		return cluster.Errorf(cluster.Conflict, "The server %s was started with a specific frontend, so only your administrator can change it.", server)
	}
	switch _, err := s.load(ctx, version); {
	case wheels.IsNotListed(err):
		return cluster.Errorf(cluster.NotFound, "Frontend %s doesn't exist, or hasn't been published yet. Nothing was changed.", version)
	case err != nil:
		return cluster.Errorf(cluster.Conflict, "The server %s couldn't download and verify frontend %s. Nothing was changed. Check its internet connection and disk space, then try again.", server, version)
	}
	return nil
}

// loaded returns a version's files if they are ready to be served, or nil.
func (s *Switcher) loaded(version string) *frontend.Files {
	for _, files := range []*frontend.Files{s.Files, s.prepared.Load()} {
		if files != nil && files.Version() == version {
			return files
		}
	}
	return nil
}

func (s *Switcher) load(ctx context.Context, version string) (*frontend.Files, error) {
	s.loading.Lock()
	defer s.loading.Unlock()
	if files := s.loaded(version); files != nil {
		return files, nil
	}
	cfg := s.cfg
	cfg.Version = version
	files, err := frontend.Load(ctx, cfg)
	if err != nil {
		cfg.Logger.Warn("could not load a frontend", "version", version, "serving", s.Files.Version(), "err", err)
		return nil, err
	}
	s.prepared.Store(files)
	return files, nil
}

// Missing returns the instructor's choice if this gateway has failed to load it, or "".
func (s *Switcher) Missing() string {
	if version := s.missing.Load(); version != nil {
		return *version
	}
	return ""
}

// Run follows the instructor's choice, which is "" for the default. It only acts once caughtUp has
// succeeded, because a restarted server replays earlier choices.
func (s *Switcher) Run(ctx context.Context, choice func() string, caughtUp func(context.Context) error) error {
	var failed string
	var failedAt time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
		chosen := choice()
		version := cmp.Or(chosen, s.cfg.Version)
		switch {
		case s.Fixed || chosen == s.chosen && version == s.Files.Version():
			s.missing.Store(nil)
		case version == failed && time.Since(failedAt) < retryAfter && s.loaded(version) == nil:
			s.missing.Store(&chosen)
		case caughtUp(ctx) == nil && choice() == chosen:
			if files, err := s.load(ctx, version); err != nil {
				failed, failedAt = version, time.Now()
			} else if choice() == chosen { // A download can take minutes.
				s.serve(files, chosen)
			}
		}
	}
}

func (s *Switcher) serve(files *frontend.Files, chosen string) {
	if files != s.Files {
		s.Files.Switch(files)
		s.cfg.Logger.Info("switched the frontend", "version", files.Version())
	}
	s.chosen = chosen
	if err := os.WriteFile(s.choiceFile(), []byte(chosen), 0o600); err != nil {
		s.cfg.Logger.Warn("could not save the chosen frontend; after a restart, another may be served briefly", "err", err)
	}
}
