package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/ui/screen"
	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

type backupRestore struct {
	asking
	withKit
	Name  string `arg:"" optional:"" help:"Backup name from 'backup ls', or a time (\"2026-03-01 14:30\") to use the last backup before it. Default: the latest."`
	User  string `placeholder:"NAME" help:"Restore only this user's files. Existing files are not overwritten."`
	File  string `placeholder:"PATH" help:"Restore only one of the user's files or folders, e.g. output/clip.mp4 or documents/workflows."`
	Plain string `placeholder:"FOLDER" help:"Extract the files to this folder under their original names, without changing the workshop. Works without a running agent or the recovery key."`
	At    string `name:"place" placeholder:"TARGET" help:"Backup target to restore from (part of its name is enough). Default: the first target."`
}

// Run restores into a folder, into the running workshop, or prepares an empty
// machine to be the one that was lost.
func (r *backupRestore) Run(ctx context.Context, t *terminal, g *grammar) error {
	v, err := r.values(t, g)
	if err != nil {
		return err
	}
	if err := backups.CheckTime(r.Name); err != nil {
		return err
	}
	c, err := connect(t, g)
	r.resolveTime(ctx, t, c)
	if r.Plain != "" {
		return r.plain(ctx, t, v)
	}
	whole := r.User == "" && r.File == ""
	switch {
	case away(err) && whole:
		return r.machine(ctx, t, v)
	case err != nil:
		return err
	case !whole:
		return r.person(ctx, c)
	}
	c = c.patient()
	var said struct {
		Text string `json:"text"`
	}
	ask := backupAsked{Name: r.Name, Place: r.At, Key: v.RecoveryKey()}
	if err := c.post(ctx, "/api/backup/restore", nil, ask, &said); err != nil {
		return err
	}
	fmt.Fprintln(t.err, said.Text)
	if err := r.confirm(t, "Restore the workshop on all machines?"); err != nil {
		return err
	}
	ask.Confirm = true
	if err := c.post(ctx, "/api/backup/restore", nil, ask, &said); err != nil {
		return err
	}
	return t.told(said, "%s Files are being copied to this machine in the background. Until that finishes, they are served from the backup.", said.Text)
}

// resolveTime fixes the zone of a time that was given in place of a backup's name, and says which
// zone that is. c is nil if no agent is running; the workshop's zone is unknown then.
func (r *backupRestore) resolveTime(ctx context.Context, t *terminal, c *client) {
	var zone cluster.TimeZone
	if backups.ResolveTime(r.Name, zone) == r.Name {
		return
	}
	if c != nil {
		zone = c.timeZone(ctx)
	}
	r.Name = backups.ResolveTime(r.Name, zone)
	fmt.Fprintf(t.err, "using the last backup made at or before %s\n", r.Name)
}

// person brings files of one person back into the running workshop.
func (r *backupRestore) person(ctx context.Context, c *client) error {
	var out backups.BackupFiles
	if err := c.patient().post(ctx, "/api/backup/files", nil, backupAsked{Name: r.Name, Place: r.At, User: r.User, Path: r.File}, &out); err != nil {
		return err
	}
	for _, one := range out.Renamed {
		fmt.Fprintln(c.err, "restored under a different name:", one)
	}
	if out.Already > 0 && r.File == "" {
		fmt.Fprintln(c.err, "a backup's films are merged only once; a shot that was deleted again is under Earlier versions on the Cut page")
	}
	listLost(c.err, out.Lost)
	for _, one := range out.Failed {
		fmt.Fprintln(c.err, "not restored:", one)
	}
	if err := c.told(out, "backup %s: restored %s for %s; %d already existed", out.Backup, english.Plural(out.Taken, "file", "files"), r.User, out.Already); err != nil {
		return err
	}
	if len(out.Failed) > 0 {
		return &exit{exitFailed, english.Plural(len(out.Failed), "file was", "files were") + " not restored (see above); try an older backup"}
	}
	return nil
}

// machine makes an empty state folder that of the machine that made the backup.
func (r *backupRestore) machine(ctx context.Context, t *terminal, v *config.Values) error {
	out, err := backups.RestoreMachine(ctx, v, r.Name)
	if err != nil {
		return &exit{exitFailed, err.Error()}
	}
	if out.Warning != "" {
		fmt.Fprintln(t.err, out.Warning)
	}
	if out.Offloaded > 0 {
		fmt.Fprintf(t.err, "%s in the backup bucket and will be streamed from there. Keep the bucket connected.\n", english.Plural(out.Offloaded, "older file stays", "older files stay"))
	}
	return t.told(out, "%s", restoredMessage(out, t.systemd.Available() && os.Geteuid() == 0))
}

// restoredMessage reports a restored machine and says how to start it.
func restoredMessage(out backups.Prepared, asService bool) string {
	lines := []string{fmt.Sprintf("Restored this machine as %s, with data from %s (backup %s, %s).", out.Node, humanize.Time(out.Made), out.Backup, english.Plural(out.Jobs, "job", "jobs"))}
	switch {
	case out.Env == "":
		lines = append(lines, "Start the agent with its original settings.")
	case asService:
		lines = append(lines, cure.InstallRestored.Say(out.Env))
	default:
		lines = append(lines, "Start the agent with its original settings: "+cure.StartWithEnv.Say(out.Env))
	}
	if out.Certificate {
		lines = append(lines, cure.RenewRestored.Say())
	}
	lines = append(lines, "If another server has newer data, the agent uses that instead. It waits for any that are offline; "+cure.SeeStatus.Say()+".")
	if !out.NewIdentity {
		lines = append(lines, "If you recover the old machine, move the tailnet folder out of its state folder before starting its agent.")
	}
	return strings.Join(lines, "\n")
}

func (r *backupRestore) plain(ctx context.Context, t *terminal, v *config.Values) error {
	begin := time.Now()
	name, tally, err := backups.RestorePlain(ctx, v, r.Name, r.User, r.File, r.Plain)
	if err != nil {
		return &exit{exitFailed, err.Error()}
	}
	listLost(t.err, tally.Lost)
	if n := len(tally.Mismatched); n > 0 {
		for _, p := range tally.Mismatched {
			fmt.Fprintln(t.err, "not restored:", p)
		}
		return fmt.Errorf("could not restore %d of %d files from backup %s: they are corrupt, or the folder already has different files with those names. Try an older backup or an empty folder", n, tally.Files, name)
	}
	return t.told(tally, "extracted %s from backup %s to %s (%s, all verified, %s)", english.Plural(tally.Restored, "file", "files"), name, r.Plain, screen.Size(tally.Bytes), time.Since(begin).Round(time.Millisecond))
}
