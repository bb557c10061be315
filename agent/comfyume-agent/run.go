package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/agent"
	"github.com/ahelme/comfyume/agent/comfyume-agent/internal/localsetup"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"golang.org/x/term"
)

type runCommand struct {
	settingFlags `embed:""`
}

func (c *runCommand) Run(ctx context.Context, t *terminal, g *grammar) error {
	rotateLaunchdLog(ctx, t)
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	context.AfterFunc(ctx, stop)
	notify, watchdog, managerErr := life.ServiceManager()
	values, err := config.Load(c.given(g), t.env)
	if err != nil {
		return invalidSettings(ctx, t, notify, err)
	}
	cfg, err := values.Config()
	if err != nil {
		return invalidSettings(ctx, t, notify, err)
	}
	if err := values.ExportEnvFile(); err != nil {
		return &exit{exitUsage, err.Error()}
	}
	cfg.Version = version
	cfg.Logger = agent.NewLogger(&cfg, t.err)
	if err := abortOnCrash(); err != nil {
		cfg.Logger.Warn("cannot disable core dumps", "err", err)
	}
	for _, note := range values.Notes {
		cfg.Logger.Info(note)
	}
	cfg.Notify, cfg.Watchdog = notify, watchdog
	if managerErr != nil {
		cfg.Logger.Warn("cannot report status to the service manager", "err", managerErr)
	}
	if err := agent.Conceal(); err != nil {
		cfg.Logger.Warn("other users on this machine may be able to read the agent's environment; pass secrets in files (..._FILE)", "err", err)
	}
	a, err := startAgent(ctx, t, cfg)
	if err != nil {
		return err
	}
	out, isFile := t.out.(*os.File)
	interactive := isFile && term.IsTerminal(int(out.Fd()))
	if !interactive {
		welcome(t, a.Welcome(ctx, false))
	}
	ended := make(chan error, 1)
	running, finish := context.WithCancel(ctx)
	go func() {
		defer finish()
		ended <- a.Run(ctx)
	}()
	if interactive {
		welcome(t, a.Welcome(ctx, true))
	}
	if cfg.Dev && cfg.Installs() {
		addr, token := a.Site()
		site := &client{terminal: t, base: "http://" + addr.String(), token: string(token), http: &http.Client{Timeout: time.Minute}}
		localsetup.Follow(running, t.out, asked{site}, &cfg)
	}
	return <-ended
}

// welcome says where to go, and how to sign in: on a terminal by links that work
// once, in a file or a journal by the command that makes one.
func welcome(t *terminal, w agent.Welcome) {
	command := func(words string) string {
		return fmt.Sprintf("%s %s --state-dir=%s", cure.Word(os.Args[0]), words, cure.Word(filepath.Dir(w.TokenFile)))
	}
	fmt.Fprintf(t.out, "\nComfyuME %s is running on %s (%s)\n  ComfyUI       %s\n", version, w.Node, w.Roles, w.ComfyUI)
	if w.Credentials != "" {
		fmt.Fprintf(t.out, "  Passwords     saved in %s\n", w.Credentials)
	}
	if w.Participants != "" {
		fmt.Fprintf(t.out, "  Participants  %s\n  Instructor    %s\n", w.Participants, w.Instructor)
	}
	fmt.Fprintf(t.out, "  This machine  %s (token file: %s)\n", w.Site, w.TokenFile)
	if w.Participants != "" && w.FirstLink == "" {
		for _, who := range []cluster.User{w.First, w.Admin} {
			fmt.Fprintf(t.out, "  Get a sign-in link: %s\n", command("user link "+string(who)))
		}
	}
	if w.SiteLink != "" {
		fmt.Fprintln(t.out, "Sign in with one of these single-use links:")
	}
	for _, l := range []struct{ who, link string }{{"Participant", w.FirstLink}, {"Instructor", w.AdminLink}, {"This machine", w.SiteLink}} {
		if l.link != "" {
			fmt.Fprintf(t.out, "  %-12s  %s\n", l.who, l.link)
		}
	}
	fmt.Fprintf(t.out, "Check the status: %s\n", command("status"))
}

type versionCommand struct{}

func (*versionCommand) Run(t *terminal) error {
	if !t.json {
		fmt.Fprintf(t.out, "comfyume-agent %s %s/%s %s\n", version, runtime.GOOS, runtime.GOARCH, runtime.Version())
		return nil
	}
	return t.emit(map[string]any{"version": version, "os": runtime.GOOS, "arch": runtime.GOARCH, "go": runtime.Version()})
}
