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
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/ui/screen"
	"github.com/dustin/go-humanize/english"
)

type backupCommands struct {
	Init    backupInit    `cmd:"" help:"Initialise the backup targets (--backup-to) and print the recovery kit. Run this once."`
	Run     backupRun     `cmd:"" help:"Back up now."`
	Ls      backupList    `cmd:"" help:"List backups, newest first."`
	Status  backupStatus  `cmd:"" help:"Show the status of each backup target and its last restore drill."`
	Verify  backupVerify  `cmd:"" help:"Verify every file in a backup against its checksum."`
	Drill   backupDrill   `cmd:"" help:"Test a restore: read and verify the whole latest backup, using only the recovery kit."`
	Restore backupRestore `cmd:"" help:"Restore the workshop from a backup, rebuild a lost server on a new machine, or extract files to a folder."`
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

	AbandonFiles int `json:"abandon_files,omitempty"`
}

type backupInit struct {
	Kit          string `placeholder:"FILE" help:"Save the recovery kit to this new file instead of printing it."`
	NewKit       bool   `help:"Replace the existing recovery key. Future backups will need the new recovery kit."`
	AbandonFiles int    `placeholder:"COUNT" help:"Give up the files whose only copy is in a backup bucket that is no longer connected. COUNT must be their number."`
}

func (i *backupInit) Run(ctx context.Context, c *client) error {
	var file *os.File
	var err error
	if i.Kit != "" { // before the key is made: it is shown once
		if file, err = os.OpenFile(i.Kit, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return &exit{exitUsage, fmt.Sprintf("cannot write the recovery kit: %v. No changes were made; --kit must be a new file in a folder you can write to", err)}
		}
		defer file.Close()
	}
	var out backups.BackupInit
	if err := c.patient().post(ctx, "/api/backup/init", nil, backupAsked{NewKit: i.NewKit, AbandonFiles: i.AbandonFiles}, &out); err != nil {
		if file != nil {
			err = errors.Join(err, os.Remove(i.Kit))
		}
		return err
	}
	if out.Problem != "" {
		fmt.Fprintf(c.err, "Backup setup is incomplete: %s. %s\n", out.Problem, cure.BackupInitAgain.Say())
	}
	fmt.Fprintln(c.err, "Participants' files in backups aren't encrypted, and are never deleted.")
	switch {
	case out.Kit == "" && file != nil:
		if err := os.Remove(i.Kit); err != nil {
			return err
		}
		fmt.Fprintln(c.err, "No new recovery kit was written. "+cure.BackupLostKit.Say())
	case file != nil:
		_, err := file.WriteString(out.Kit)
		if err := errors.Join(err, file.Sync()); err != nil {
			return fmt.Errorf("could not save the recovery kit: %w; run the command again with --new-kit to create a new one", err)
		}
		out.Kit = ""
		fmt.Fprintf(c.err, "Saved the recovery kit to %s. Move it off this machine and keep it safe: anyone who has it can read every backup, and you need it to restore the workshop.\n", i.Kit)
	case out.Kit != "" && !c.json:
		fmt.Fprintln(c.err, "This recovery kit is shown only once. Store it somewhere other than the workshop's machines: anyone who has it can read every backup.")
		fmt.Fprint(c.out, out.Kit)
		fmt.Fprintln(c.err, "You need this kit to restore the workshop from a backup.")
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
		listLost(c.err, b.Lost)
		if err := c.told(b, "created %s (%s, %s) in %s", b.Name, english.Plural(b.Files, "file", "files"), screen.Size(b.Bytes), b.Place); err != nil {
			return err
		}
	}
	return nil
}

func listLost(w io.Writer, paths []string) {
	if len(paths) > 0 {
		fmt.Fprintln(w, backup.DescribeLost(paths, len(paths)))
	}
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
		fmt.Fprintln(w, "NAME\tCREATED\tMACHINE\tFILES\tSIZE\tMISSING\tTARGET")
		for _, b := range out.Backups {
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%d\t%s\n", b.Name, zone.Stamp(b.Made, time.DateTime), b.Node, b.Files, screen.Size(b.Bytes), b.Missing, b.Place)
			if b.OtherCopy {
				fmt.Fprintf(c.err, "%s is from another copy of the workshop, and may have work that this one lacks.\n", b.Name)
			}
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
	Name string `arg:"" optional:"" help:"Backup name from 'backup ls'. Default: the latest."`
	At   string `name:"place" placeholder:"TARGET" help:"Backup target, or part of its name. Default: the first target."`
}

func (v *backupVerify) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	if err := backups.CheckTime(v.Name); err != nil {
		return err
	}
	v.Name = backups.ResolveTime(v.Name, zone)
	var out backups.BackupCheck
	if err := c.patient().post(ctx, "/api/backup/verify", nil, backupAsked{Name: v.Name, Place: v.At}, &out); err != nil {
		return err
	}
	listLost(c.err, out.Backup.Lost)
	var faults []string
	if n := len(out.Damaged); n > 0 {
		faults = append(faults, english.Plural(n, "file is", "files are")+" corrupt or missing")
	}
	if n := out.Backup.Missing; n > 0 {
		faults = append(faults, english.Plural(n, "file", "")+" could not be copied at backup time")
	}
	if len(faults) > 0 {
		return fmt.Errorf("backup %s is incomplete: %s. %s", out.Backup.Name, strings.Join(faults, ", and "), cure.BackupCopies.Say())
	}
	return c.told(out, "%s is complete: %s, %s, all checksums verified", out.Backup.Name, english.Plural(out.Backup.Files, "file", "files"), screen.Size(out.Backup.Bytes))
}

// withKit is part of commands that need what the kit holds.
type withKit struct {
	EnvFile string   `placeholder:"KIT" help:"Read the backup settings from this recovery kit, or from any file of KEY=value lines."`
	To      []string `name:"backup-to" placeholder:"TARGET" help:"Backup target to use, if the recovery kit does not include it."`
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
	At string `name:"place" placeholder:"TARGET" help:"Backup target, or part of its name. Default: the first target."`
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
	if out.Lost != "" {
		fmt.Fprintln(t.err, out.Lost)
	}
	if !out.Proven() {
		return errors.New("the restored data does not match the backup: " + cure.BackupVerify.Say())
	}
	return nil
}
