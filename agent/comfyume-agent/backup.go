package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/ui/screen"
	"github.com/dustin/go-humanize/english"
)

type backupCommands struct {
	Init    backupInit    `cmd:"" help:"Prepare the backup targets (--backup-to) for this workshop, once, and print the recovery kit."`
	Run     backupRun     `cmd:"" help:"Make a backup now."`
	Ls      backupList    `cmd:"" help:"List the backups, newest first."`
	Status  backupStatus  `cmd:"" help:"Show how each backup target is doing, and when a restore was last proven."`
	Verify  backupVerify  `cmd:"" help:"Read every byte of a backup and compare it with its checksum."`
	Drill   backupDrill   `cmd:"" help:"Prove a restore: restore everything into an empty folder with the recovery kit alone, and compare."`
	Restore backupRestore `cmd:"" help:"Restore the workshop from a backup; on an empty machine, restore the machine that was lost; or write files into a folder."`
}

// backupAsked is the body of the requests.
type backupAsked struct {
	Name    string `json:"name,omitempty"`
	Place   string `json:"place,omitempty"`
	Key     string `json:"key,omitempty"`
	NewKit  bool   `json:"new_kit,omitempty"`
	Confirm bool   `json:"confirm,omitempty"`
	User    string `json:"user,omitempty"`
	Path    string `json:"path,omitempty"`
}

type backupInit struct {
	Kit    string `placeholder:"FILE" help:"Write the recovery kit into this new file instead of printing it."`
	NewKit bool   `help:"Make a new key even if there is one: backups made from now on need the new kit."`
}

func (i *backupInit) Run(ctx context.Context, c *client) error {
	var file *os.File
	var err error
	if i.Kit != "" { // before the key is made: it is shown once
		if file, err = os.OpenFile(i.Kit, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return &exit{exitUsage, fmt.Sprintf("the recovery kit cannot be written: %v. Nothing was done; name a file that does not exist yet", err)}
		}
		defer file.Close()
	}
	var out backups.BackupInit
	if err := c.patient().post(ctx, "/api/backup/init", nil, backupAsked{NewKit: i.NewKit}, &out); err != nil {
		if file != nil {
			err = errors.Join(err, os.Remove(i.Kit))
		}
		return err
	}
	if out.Problem != "" {
		fmt.Fprintf(c.err, "Not prepared: %s. %s\n", out.Problem, cure.BackupInitAgain.Say())
	}
	switch {
	case out.Kit == "" && file != nil:
		if err := os.Remove(i.Kit); err != nil {
			return err
		}
		fmt.Fprintln(c.err, "No kit was written. "+cure.BackupLostKit.Say())
	case file != nil:
		_, err := file.WriteString(out.Kit)
		if err := errors.Join(err, file.Sync()); err != nil {
			return fmt.Errorf("write the kit: %w; make another with --new-kit", err)
		}
		out.Kit = ""
		fmt.Fprintf(c.err, "The recovery kit is in %s. Move it off this machine: anyone who has it can read every backup, and without it the secrets in them cannot be read.\n", i.Kit)
	case out.Kit != "" && !c.json:
		fmt.Fprintln(c.err, "Here is the recovery kit. It is shown only once. Keep it away from the workshop's machines: anyone who has it can read every backup.")
		fmt.Fprint(c.out, out.Kit)
		fmt.Fprintln(c.err, "Without it the secrets in the backups cannot be read.")
		return nil
	}
	return c.told(out, "%s: ready; %s", strings.Join(out.Places, ", "), cure.BackupFirst.Say())
}

type backupRun struct{}

func (*backupRun) Run(ctx context.Context, c *client) error {
	var out []backups.Backup
	if err := c.patient().post(ctx, "/api/backup/run", nil, backupAsked{}, &out); err != nil {
		return err
	}
	for _, b := range out {
		if err := c.told(b, "made %s (%s, %s) in %s", b.Name, english.Plural(b.Files, "file", "files"), screen.Size(b.Bytes), b.Place); err != nil {
			return err
		}
	}
	return nil
}

type backupList struct{}

func (*backupList) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	var out backups.BackupList
	if err := c.patient().get(ctx, "/api/backup", nil, &out); err != nil {
		return err
	}
	return c.show(out, func(w io.Writer) {
		if out.Problem != "" {
			fmt.Fprintln(c.err, out.Problem)
		}
		if len(out.Backups) == 0 {
			fmt.Fprintf(c.err, "%s: %s\n", strings.Join(out.Places, ", "), cure.BackupNone.Say())
			return
		}
		fmt.Fprintln(w, "NAME\tMADE\tBY\tFILES\tSIZE\tMISSING\tPLACE")
		for _, b := range out.Backups {
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%d\t%s\n", b.Name, zone.Stamp(b.Made, time.DateTime), b.Node, b.Files, screen.Size(b.Bytes), b.Missing, b.Place)
		}
	})
}

type backupStatus struct{}

func (*backupStatus) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	var out backups.BackupStates
	if err := c.get(ctx, "/api/backup/status", nil, &out); err != nil {
		return err
	}
	if c.json {
		return c.emit(out)
	}
	bad := false
	for _, b := range out.Places {
		fmt.Fprintln(c.out, screen.BackupIn(zone, b))
		bad = bad || b.Problem != ""
	}
	for _, d := range out.Drills {
		fmt.Fprintln(c.out, d)
	}
	if bad {
		return &exit{code: exitDegraded}
	}
	return nil
}

type backupVerify struct {
	Name string `arg:"" optional:"" help:"Which one, as backup ls names it. Default: the newest."`
	At   string `name:"place" placeholder:"PLACE" help:"Which backup target, or a part of its name. Default: the first."`
}

func (v *backupVerify) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	v.Name = backups.ResolveTime(v.Name, zone)
	var out backups.BackupCheck
	if err := c.patient().post(ctx, "/api/backup/verify", nil, backupAsked{Name: v.Name, Place: v.At}, &out); err != nil {
		return err
	}
	if bad := len(out.Damaged) + out.Backup.Missing; bad > 0 {
		return fmt.Errorf("backup %s is incomplete: %d files are damaged or missing, %d could not be copied when it was made. %s", out.Backup.Name, len(out.Damaged), out.Backup.Missing, cure.BackupCopies.Say())
	}
	return c.told(out, "%s is complete: %s, %s, every byte read", out.Backup.Name, english.Plural(out.Backup.Files, "file", "files"), screen.Size(out.Backup.Bytes))
}

// withKit is part of commands that need what the kit holds.
type withKit struct {
	EnvFile string   `placeholder:"KIT" help:"The recovery kit, or another file of KEY=value lines."`
	To      []string `name:"backup-to" placeholder:"PLACE" help:"Where the backups are, if the kit does not say."`
	Keep    []string `hidden:""` // the old name
}

// values are the settings with the kit's.
func (k withKit) values(t *terminal, g *grammar) (*config.Values, error) {
	given := map[string]string{}
	if k.EnvFile != "" {
		given["env-file"] = k.EnvFile
	}
	for name, places := range map[string][]string{"backup-to": k.To, "keep": k.Keep} {
		if len(places) > 0 {
			given[name] = strings.Join(places, ",")
		}
	}
	if g.StateDir != nil {
		given["state-dir"] = *g.StateDir
	}
	return t.settings(given)
}

type backupDrill struct {
	withKit
	At string `name:"place" placeholder:"PLACE" help:"Which backup target, or a part of its name. Default: the first."`
}

func (d *backupDrill) Run(ctx context.Context, t *terminal, g *grammar) error {
	v, err := d.values(t, g)
	if err != nil {
		return err
	}
	c, err := connect(t, g)
	if err != nil {
		return err
	}
	var out backups.Drill
	if err := c.patient().post(ctx, "/api/backup/drill", nil, backupAsked{Place: d.At, Key: v.RecoveryKey()}, &out); err != nil {
		return err
	}
	if err := t.told(out, "%s", out.String()); err != nil {
		return err
	}
	if !out.Proven() {
		return errors.New("not everything was restored as it was: " + cure.BackupVerify.Say())
	}
	return nil
}
