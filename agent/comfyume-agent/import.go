package main

import (
	"context"
	"errors"
	"io"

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
}

// Validate asks for something to import.
func (i *importV1) Validate() error {
	if i.UserData+i.Outputs+i.Inputs+i.Env+i.Htpasswd == "" {
		return errors.New("specify at least one of --user-data, --outputs, --inputs, --env or --htpasswd")
	}
	if i.WriteEnv != "" && i.Env == "" {
		return errors.New("--write-env requires --env")
	}
	return nil
}

func (i *importV1) Run(ctx context.Context, t *terminal, g *grammar) error {
	b, err := importv1.Open(importv1.Sources(*i))
	if err != nil {
		return &exit{exitUsage, err.Error()}
	}
	defer b.Close()
	c, err := connect(t, g)
	if err != nil {
		return err
	}
	lines := t.out
	if t.json {
		lines = io.Discard
	}
	report, err := b.Run(ctx, c.patient().call, lines)
	if t.json && report != nil {
		err = errors.Join(err, t.emit(report))
	}
	return err
}
