package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/internal/trial"
	"github.com/ahelme/comfyume/agent/internal/upgrade"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/notify"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// Preflight reports why this build could not start with these settings. Another agent may be
// running on the state folder: nothing in it is changed, except that the frontend is unpacked.
// Ports are not checked, because that agent would be using them.
func Preflight(ctx context.Context, cfg *config.Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if _, err := inspectFolder(cfg); err != nil {
		return err
	}
	if err := checkSettings(*cfg); err != nil {
		return err
	}
	_, err := loadFrontend(ctx, cfg)
	return err
}

// inspectFolder refuses a state folder that a newer build wrote.
func inspectFolder(cfg *config.Config) (consensus.Formats, error) {
	if err := folder.CheckFormat(cfg.StateDir); err != nil || !cfg.Core() {
		return consensus.Formats{}, err
	}
	return consensus.Inspect(filepath.Join(cfg.StateDir, "raft"), state.Level)
}

// prepare runs before the log is opened, which converts it and lets the data format rise. A start
// that is going to fail must fail here, while the previous version can still open the folder.
func (a *storageStage) prepare(ctx context.Context) (*frontends.Switcher, error) {
	if stored := a.formats; stored.Legacy || stored.Level > 0 && stored.Level < state.Level {
		if err := checkSettings(a.cfg); err != nil {
			return nil, err
		}
		if err := checkPorts(&a.cfg); err != nil {
			return nil, err
		}
	}
	switcher, err := loadFrontend(ctx, &a.cfg)
	if err != nil {
		return nil, err
	}
	if err := folder.RecordFormat(a.cfg.StateDir); err != nil {
		a.log.Warn("could not record the state folder's format", "err", err)
	}
	return switcher, nil
}

// checkSettings builds and discards the parts that can reject a setting or a file that it names.
func checkSettings(cfg config.Config) error {
	cfg.Logger = slog.New(slog.DiscardHandler)
	if _, err := notify.New(&cfg, nil); err != nil {
		return err
	}
	if len(cfg.BackupTo) > 0 {
		if _, err := backups.New(&cfg, "", "", backups.Workshop{}); err != nil {
			return err
		}
	}
	if !cfg.Has(cluster.Gateway) {
		return nil
	}
	if _, err := accounts.New(&cfg, nil, nil, cfg.Logger); err != nil || cfg.TLSCert == "" {
		return err
	}
	_, err := certificate.Load(certificate.Config{Cert: cfg.TLSCert, Key: cfg.TLSKey, Logger: cfg.Logger})
	return err
}

// checkPorts opens and closes the ports that the agent listens on after it has opened the log.
func checkPorts(cfg *config.Config) error {
	ports := [][2]string{{"probe-listen", cfg.ProbeListen}}
	if cfg.Has(cluster.Gateway) {
		ports = append(ports, [2]string{"gateway-listen", cfg.GatewayListen})
		if cfg.ServesTLS() && cfg.RedirectListen != config.RedirectOff {
			ports = append(ports, [2]string{"redirect-listen", cfg.RedirectListen})
		}
	}
	for _, port := range ports {
		if port[1] == "" {
			continue
		}
		ln, err := listener.Open(cfg.Logger, port[0], port[1], listener.Usual())
		if err != nil {
			return err
		}
		if err := ln.Close(); err != nil {
			return err
		}
	}
	return nil
}

// wheelFolders are searched for a wheel before it is downloaded.
func wheelFolders(cfg *config.Config) ([]string, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("could not locate the agent binary: %w", err)
	}
	search := []string{filepath.Dir(binary), filepath.Join(filepath.Dir(binary), "wheels")}
	if cfg.WheelDir != "" {
		search = append([]string{cfg.WheelDir}, search...)
	}
	return search, nil
}

// loadFrontend returns nil on a machine without the gateway role.
func loadFrontend(ctx context.Context, cfg *config.Config) (*frontends.Switcher, error) {
	if !cfg.Has(cluster.Gateway) {
		return nil, nil
	}
	search, err := wheelFolders(cfg)
	if err != nil {
		return nil, err
	}
	return frontends.Open(ctx, frontend.Config{
		Version: frontends.ExplicitVersion(cfg), Wheel: cfg.FrontendWheel, SHA256: cfg.FrontendSHA256, Dir: filepath.Join(cfg.StateDir, "frontend"),
		Search: search, Index: cfg.PackageIndex, WithoutPip: wheels.PublicIndex(), Logger: cmp.Or(cfg.Logger, slog.Default()),
	}, frontends.IsFixed(cfg))
}

// upgradeChecks are warnings that only exist if an upgrade left something to do at this start.
func (a *clusterStage) upgradeChecks() (out []life.Check) {
	warnWhile := func(name, problem string, pending func() bool) {
		if !pending() {
			return
		}
		out = append(out, life.Check{
			Name: name, Every: 5 * time.Second, Fresh: time.Minute, Looks: true,
			Do: func(context.Context) (string, error) {
				if pending() {
					return "", cluster.Errorf(cluster.Unavailable, "%s", problem)
				}
				return "", nil
			},
		})
	}
	warnWhile("upgrade", "this machine's upgrade has not finished yet", func() bool { return trial.Active(a.cfg.StateDir) })
	if core := a.node.Core; core != nil {
		warnWhile(upgrade.CheckHistory, "some saved work was archived because an older release running on this server couldn't load it", core.Raft.Unreviewed)
	}
	return out
}
