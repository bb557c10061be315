package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/internal/installer"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// installedService returns this machine's systemd service, or nil if it has none.
func (t *terminal) installedService() *systemd.Unit {
	if !t.systemd.Available() {
		return nil
	}
	unit, err := t.systemd.Installed()
	if err != nil {
		return nil
	}
	return unit
}

// checkup asks the agent for its findings and adds those about its service. If the agent doesn't
// answer, it checks this machine itself, with the given flags on top of the agent's own settings.
func checkup(ctx context.Context, t *terminal, g *grammar, given map[string]string) (status.Checkup, error) {
	dir := whose(t, g)
	var found status.Checkup
	c, silent := connectTo(t, g, dir)
	if silent == nil {
		silent = c.get(ctx, "/api/doctor", nil, &found)
	}
	if unit := t.installedService(); unit != nil && g.Addr == "" && unit.StateDir() == config.Absolute(dir) {
		if silent != nil {
			return checkSilentService(ctx, t, unit, given, silent), nil
		}
		for i, f := range found.Findings {
			if f.Code == condition.SignInUnavailable.Code && installer.ImportPending(t.systemd) {
				found.Findings[i].Cure = cure.ResumeImport.Say() // New accounts wouldn't get their v1 passwords.
			}
		}
		finding := t.systemd.Diagnose(ctx, unit, nil)
		finding.Node = doctor.ThisMachine
		return doctor.With(found, finding), nil
	}
	if silent == nil {
		return found, nil
	}
	_, err := os.Stat(filepath.Join(dir, site.AddressFile)) // An agent that was stopped normally removes it.
	if errors.Is(err, fs.ErrPermission) {
		return doctor.Local{Findings: []status.Finding{needsSudo(dir)}}.Check(ctx), nil
	}
	exists := err == nil || !away(silent) || g.Addr != ""
	cfg, err := doctor.Settings(dir, given, t.env)
	if err != nil {
		return found, &exit{exitUsage, err.Error()}
	}
	if last, installed := installer.LaunchdFailure(t.getenv("HOME"), config.Absolute(dir)); installed && runtime.GOOS == "darwin" {
		what := "the launchd job is not ready: " + cmp.Or(last, silent.Error())
		if !away(silent) {
			what = "the launchd job is not ready: " + silent.Error()
		}
		job := condition.ServiceDown.Finding("service", condition.Args{Node: doctor.ThisMachine, Detail: what, Cure: cure.FixLaunchd.Say()})
		return doctor.Local{Config: &cfg, Agent: doctor.Down, Findings: []status.Finding{job}}.Check(ctx), nil
	}
	return doctor.Alone(ctx, &cfg, silent.Error(), exists), nil
}

func needsSudo(stateDir string) status.Finding {
	return skippedWithoutSudo("agent", "checking the agent and the workshop requires sudo because you don't have permission to read "+stateDir)
}

func skippedWithoutSudo(check, detail string) status.Finding {
	return condition.CheckSkipped.Finding(check, condition.Args{Node: doctor.ThisMachine, Detail: detail, Cure: cure.SudoDoctor.Say()})
}

// checkSilentService checks a machine whose service gave no answer, or could not be asked.
func checkSilentService(ctx context.Context, t *terminal, unit *systemd.Unit, given map[string]string, silent error) status.Checkup {
	_, err := os.Stat(filepath.Join(unit.StateDir(), site.AddressFile))
	denied := errors.Is(err, fs.ErrPermission)
	if denied {
		silent = nil
	}
	finding := t.systemd.Diagnose(ctx, unit, silent)
	finding.Node = doctor.ThisMachine
	local := doctor.Local{User: unit.User, Agent: doctor.Down, Findings: []status.Finding{finding}}
	if denied {
		if finding.Level == status.OK { // A hung agent looks the same to systemd until its watchdog fires.
			local.Findings[0] = skippedWithoutSudo(finding.Check, "systemd reports that the service is running")
		}
		local.Findings = append(local.Findings, needsSudo(unit.StateDir()))
		return local.Check(ctx)
	}

	settings := *unit
	settings.Flags = maps.Clone(unit.Flags)
	maps.Copy(settings.Flags, given)
	settings.Flags["state-dir"] = unit.StateDir()
	values, err := t.systemd.Settings(&settings)
	if err == nil {
		var cfg config.Config
		if cfg, err = values.Config(); err == nil {
			local.Config = &cfg
			return local.Check(ctx)
		}
	}
	problem := condition.ServiceDown.Finding("settings", condition.Args{Node: doctor.ThisMachine, Detail: "the service's settings are invalid: " + err.Error()})
	if errors.Is(err, fs.ErrPermission) {
		problem = skippedWithoutSudo("settings", "this machine could not be checked because reading the service's settings requires sudo")
	}
	local.Findings = append(local.Findings, problem)
	return local.Check(ctx)
}
