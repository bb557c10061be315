package installer

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// listenAddresses returns the addresses without which the agent can't start, by flag.
func listenAddresses(cfg *config.Config) map[string]string {
	addresses := map[string]string{"probe-listen": cfg.ProbeListen}
	if cfg.SiteFixed {
		addresses["site-listen"] = cfg.SiteListen
	}
	if cfg.Has(cluster.Gateway) {
		addresses["gateway-listen"] = cfg.GatewayListen
		if cfg.RedirectListen != config.RedirectOff {
			addresses["redirect-listen"] = cfg.RedirectListen
		}
	}
	return addresses
}

// checkPorts listens on each address, except on the ports that the running service has now.
func checkPorts(cfg, running *config.Config) (problems []error) {
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	ours := map[string]bool{}
	if running != nil {
		for _, address := range listenAddresses(running) {
			ours[port(address)] = true
		}
		ours["80"] = ours["80"] || redirectsOnPort80(running)
		ours[port(running.SiteListen)] = true
	}
	for flag, address := range listenAddresses(cfg) {
		if address == "" || ours[port(address)] {
			continue
		}
		listener, err := net.Listen("tcp", address)
		if err == nil {
			err = listener.Close()
		}
		if errors.Is(err, syscall.EADDRINUSE) {
			problems = append(problems, refuse("another program is listening on %s (--%s). %s", address, flag, cure.FreePort.Say()))
		} else if err != nil {
			problems = append(problems, refuse("--%s=%s: %v", flag, address, err))
		}
	}
	return problems
}

// mayAccess tests a path as an OS user. test is an operator of test(1), such as -r.
func (in *Installer) mayAccess(ctx context.Context, user, test, path string) bool {
	if user == "root" {
		return exists(path)
	}
	_, err := in.System.Command(ctx, "runuser", "-u", user, "--", "test", test, path)
	return err == nil
}

// checkInputs tests that the service's user can read the files that the settings name.
func (in *Installer) checkInputs(ctx context.Context, p *plan) (problems []error) {
	cfg := &p.config
	inputs := map[string]string{"htpasswd": cfg.HTPasswd, "backup-ca": cfg.KeepKeys.CA, "frontend-wheel": cfg.FrontendWheel, "env-file": p.settings.flags["env-file"]}
	if cfg.ComfyUIDir != "" {
		inputs["comfyui-dir"] = filepath.Join(cfg.ComfyUIDir, "main.py")
	}
	if cfg.Templates != "" && exists(cfg.Templates) {
		inputs["templates"] = cfg.Templates
	} else if cfg.Templates != "" && !in.mayAccess(ctx, p.tester, "-x", existingParent(cfg.Templates)) {
		problems = append(problems, refuse("--templates: the user %s can't access %s. Choose another folder, such as /srv/templates", p.user, existingParent(cfg.Templates)))
	}
	for flag, path := range inputs {
		switch {
		case path == "" || flag == "env-file" && p.user == "root":
		case !exists(path):
			problems = append(problems, refuse("--%s: %s does not exist", flag, path))
		case !in.mayAccess(ctx, p.tester, "-r", path):
			problems = append(problems, refuse("--%s: the user %s can't read %s. Use chmod to make that path and its parent folders readable, or move it to a folder such as /srv", flag, p.user, path))
		}
	}
	if _, err := exec.LookPath("git"); err != nil && cfg.Installs() {
		problems = append(problems, refuse("git is required to install ComfyUI. Run: apt-get install git"))
	} else if err != nil && cfg.Has(cluster.Queue) {
		p.notes = append(p.notes, "git is not installed, so node packs can't be added. Run: apt-get install git")
	}
	return problems
}

func existingParent(path string) string {
	for !exists(path) && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	return path
}

// checkFolders finds the writable folders of the unit that must be created or given to its user. A
// folder that has content only changes its owner in a restore.
func (in *Installer) checkFolders(ctx context.Context, p *plan) (problems []error) {
	for _, d := range systemd.Directives(p.unit) {
		if d.Key != "ReadWritePaths" {
			continue
		}
		for _, dir := range systemd.Words(d.Value) {
			if strings.HasPrefix(dir, "-") { // It is optional, because it may be mounted later.
				continue
			}
			entries, err := os.ReadDir(dir)
			switch {
			case err != nil && !errors.Is(err, os.ErrNotExist):
				problems = append(problems, refuse("cannot use the folder %s: %v", dir, err))
			case !in.mayAccess(ctx, p.tester, "-x", existingParent(filepath.Dir(dir))):
				problems = append(problems, refuse("the user %s can't access %s, so it can't use %s. Choose another folder", p.user, existingParent(filepath.Dir(dir)), dir))
			case err == nil && in.mayAccess(ctx, p.tester, "-w", dir):
			case len(entries) == 0 || len(entries) == 1 && entries[0].Name() == "lost+found",
				slices.ContainsFunc(in.restoredFolders, func(own string) bool { return strings.HasPrefix(own+"/", dir+"/") }):
				p.ownFolders = append(p.ownFolders, dir)
			default:
				command := cure.OwnFolder.Say(p.user, dir)
				if p.tester != p.user {
					command = cure.CreateFolderUser.Say(p.user, p.user, dir)
				}
				problems = append(problems, refuse("the user %s can't write to %s, which is not empty. Use a new subfolder or, if it holds only this workshop's files, run this and try again: %s", p.user, dir, command))
			}
		}
	}
	return problems
}
