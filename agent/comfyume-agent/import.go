package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/ahelme/comfyume/agent/importv1"
)

type importCommands struct {
	V1 importV1 `cmd:"" name:"v1" help:"Import files, accounts and settings from a ComfyuME v1 installation. Reports the result for each file and setting. Safe to run more than once."`
}

// importV1 are the fields of importv1.Sources as flags.
type importV1 struct {
	UserData string `placeholder:"DIR" help:"The v1 user_data folder, with a userNNN/ folder per participant. Imports workflows and settings."`
	Outputs  string `placeholder:"DIR" help:"The v1 outputs folder, with a userNNN/ folder per participant."`
	Inputs   string `placeholder:"DIR" help:"The v1 inputs folder, with a userNNN/ folder per participant."`
	Env      string `placeholder:"FILE" help:"The v1 .env file. Creates the accounts it defines and shows how the remaining settings map to this version."`
	Htpasswd string `placeholder:"FILE" help:"The v1 htpasswd file. Creates accounts with their existing passwords."`
	WriteEnv string `placeholder:"FILE" help:"Convert the settings in --env and save them to a new file for use with --env-file."`
	DryRun   bool   `help:"Show what would be imported without changing anything."`

	Workflows     string `placeholder:"DIR" help:"The v1 templates folder. Default: WORKFLOWS_PATH in --env, or v1's data/workflows."`
	ApplySettings bool   `help:"Also apply v1's templates, queue settings and connections. This never replaces yours, turns on renting or writes to a bucket."`
}

// Validate asks for something to import.
func (i *importV1) Validate() error {
	if i.UserData+i.Outputs+i.Inputs+i.Env+i.Htpasswd+i.Workflows == "" {
		return errors.New("specify at least one of --user-data, --outputs, --inputs, --workflows, --env or --htpasswd")
	}
	if i.WriteEnv != "" && i.Env == "" {
		return errors.New("--write-env requires --env")
	}
	return nil
}

// Run prints every line in a dry run, and for programs that read the output without --apply-settings.
func (i *importV1) Run(ctx context.Context, t *terminal, g *grammar) error {
	lines := t.out
	if f, ok := t.out.(*os.File); t.json || !i.DryRun && (i.ApplySettings || ok && term.IsTerminal(int(f.Fd()))) {
		lines = io.Discard
	}
	run, err := i.perform(ctx, t, g, lines)
	switch {
	case run.report == nil:
	case t.json:
		err = errors.Join(err, t.emit(run.report))
	default:
		run.summarise(t.err, "--apply-settings")
		if lines == io.Discard {
			figures := run.details[strings.LastIndex(run.details, "import v1: "):]
			_, _ = fmt.Fprint(t.out, figures)
		}
	}
	return err
}

// importRun is the result of an import.
type importRun struct {
	importer *importv1.Bringer
	report   *importv1.Report // nil if the import didn't begin
	details  string           // a line for each item, file and key
	stateDir string
}

func (i *importV1) perform(ctx context.Context, t *terminal, g *grammar, lines io.Writer) (run importRun, err error) {
	if run.importer, err = importv1.Open(importv1.Sources(*i)); err != nil {
		return run, &exit{exitUsage, err.Error()}
	}
	defer run.importer.Close()
	run.stateDir = whose(t, g)
	c, err := connectTo(t, g, run.stateDir)
	if err != nil {
		return run, err
	}
	var details strings.Builder
	run.report, err = run.importer.Run(ctx, c.patient().call, io.MultiWriter(&details, lines))
	run.details = details.String()
	return run, err
}

// summarise prints the summary, and saves the details unless this is a dry run.
func (r importRun) summarise(w io.Writer, applyFlag string) {
	text := r.importer.Summary(applyFlag) + "\n"
	if !r.report.Summary.DryRun {
		if path, err := saveImportReport(r.stateDir, text+"\n"+r.details); err == nil {
			text += "  Details: " + path + "\n"
		} else {
			text = fmt.Sprintf("%s%s  The details above could not be saved: %v\n", r.details, text, err)
		}
	}
	_, _ = fmt.Fprint(w, "\n", text)
}

// saveImportReport creates a file that only the state folder's owner can read.
func saveImportReport(stateDir, text string) (string, error) {
	info, err := os.Stat(stateDir)
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp(stateDir, "import-v1-"+time.Now().UTC().Format(time.DateOnly)+"-*.txt")
	if err != nil {
		return "", err
	}
	_, err = f.WriteString(text)
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 {
		err = errors.Join(err, f.Chown(int(owner.Uid), int(owner.Gid)))
	}
	return f.Name(), errors.Join(err, f.Close())
}
