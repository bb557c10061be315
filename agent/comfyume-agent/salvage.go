package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/internal/salvage"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/ui/screen"
)

type raftSalvage struct {
	asking
	Name string `arg:"" optional:"" help:"Archive or backup to recover from. Each holds changes that a takeover or restore left out. Omit the name to list them."`

	EnvFile    string   `placeholder:"KIT" help:"Recovery kit, which is needed to open a backup."`
	SkipJobs   bool     `help:"Don't queue unfinished jobs again."`
	Older      bool     `help:"Also recover the items listed as being from before the copies parted."`
	SamePerson []string `placeholder:"USER" help:"Confirm that a username belongs to the same person in both copies."`
	Dismiss    bool     `help:"Clear the warning without recovering anything."`
}

func (s *raftSalvage) Run(ctx context.Context, c *client, g *grammar, zone cluster.TimeZone) error {
	c = c.patient()
	if s.Dismiss && s.Name != "" {
		return s.dismiss(ctx, c)
	}
	var list admin.LeftBehind
	if err := c.get(ctx, "/api/raft/salvage", nil, &list); err != nil {
		return err
	}
	if s.Name == "" {
		return s.list(c, list.Left, zone)
	}
	i := slices.IndexFunc(list.Left, func(l admin.Left) bool { return l.Name == s.Name })
	if i < 0 {
		return &exit{exitNotFound, fmt.Sprintf("there is no archive %q on this server; %s", s.Name, cure.SeeSalvage.Say())}
	}
	request := map[string]any{"name": s.Name, "queue_jobs": !s.SkipJobs, "older": s.Older, "same_people": s.SamePerson, "dry_run": true}
	if list.Left[i].Backup {
		kit, err := withKit{EnvFile: s.EnvFile}.values(c.terminal, g)
		if err != nil {
			return err
		}
		request["key"] = kit.RecoveryKey()
	}
	found, route, query := list.Left[i], "/api/recovery", url.Values(nil)
	if found.Server == "" { // The running agent is from an earlier release.
		route, query = "/api/raft/salvage", url.Values{"name": {s.Name}}
		if s.SkipJobs {
			return errors.New("--skip-jobs needs a newer agent: upgrade this server first")
		}
	} else if err := c.post(ctx, route, nil, request, &found); err != nil {
		return err
	}
	describeLeft(c.err, found, zone)
	if found.Report == nil || len(found.Report.Recovered) > 0 {
		fmt.Fprintln(c.err, "Both versions of anything that changed in both copies are kept. Accounts, sharing, money and settings are only listed. Unfinished jobs will run again, unless you use --skip-jobs.")
		if err := s.confirm(c.terminal, "Recover this work?"); err != nil {
			return err
		}
	}
	delete(request, "dry_run")
	var written admin.Left
	if err := c.post(ctx, route, query, request, &written); err != nil {
		return err
	}
	return reportRecovery(c, written)
}

func (s *raftSalvage) dismiss(ctx context.Context, c *client) error {
	if err := s.confirm(c.terminal, "Dismiss this work? Its files may then be deleted permanently."); err != nil {
		return err
	}
	var out admin.Left
	if err := c.post(ctx, "/api/recovery", nil, map[string]any{"name": s.Name, "dismiss": true}, &out); err != nil {
		return err
	}
	return c.told(out, "dismissed %s", s.Name)
}

func reportRecovery(c *client, l admin.Left) error {
	r := cmp.Or(l.Report, &salvage.Report{})
	renamed := slices.DeleteFunc(slices.Clone(r.Recovered), func(i salvage.Item) bool { return i.Note == "" || i.Kind == salvage.KindJob })
	for i, items := range [][]salvage.Item{r.Listed, renamed, r.Failed} {
		for _, item := range items {
			fmt.Fprintf(c.err, "%s: %s\n", []string{"not applied", "recovered", "failed"}[i], cluster.Plain(item.String(), 2000))
		}
	}
	counted := len(l.Jobs) + len(l.Docs) + l.Files
	if counted+len(r.Recovered)+len(r.Failed) == 0 {
		return c.told(l, "%s has nothing to restore", l.Name)
	}
	return errors.Join(c.told(l, "restored: %s, %s, %s, %s; %d not applied, %d failed", english.Plural(len(l.Jobs), "job", ""), english.Plural(len(l.Docs), "document", ""),
		english.Plural(l.Files, "file", ""), english.Plural(max(0, len(r.Recovered)-counted), "other item", ""), len(r.Listed), len(r.Failed)), r.Err())
}

func (s *raftSalvage) list(c *client, all []admin.Left, zone cluster.TimeZone) error {
	return c.show(admin.LeftBehind{Schema: 1, Left: all}, func(w io.Writer) {
		if len(all) == 0 {
			fmt.Fprintln(c.err, "there is no archive on this server; check the other servers too")
			return
		}
		fmt.Fprintln(w, "NAME\tGENERATION\tARCHIVED\tJOBS\tDOCUMENTS\tFILES\tPASSWORDS")
		for _, l := range all {
			if l.Backup {
				fmt.Fprintf(w, "%s\t%s\t%s\t?\t?\t?\t?\n", l.Name, l.Lineage.Generation, zone.Stamp(l.Left, time.DateTime))
				fmt.Fprintf(c.err, "%s is a backup, so it needs --env-file=KIT.\n", l.Name)
				continue
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%d\n", l.Name, l.Lineage.Generation, zone.Stamp(l.Left, time.DateTime), len(l.Jobs), len(l.Docs), l.Files, len(l.Accounts))
		}
		fmt.Fprintln(c.err, cure.SalvageOne.Say("NAME"))
	})
}

// maxListed bounds the jobs and documents that are named one by one.
const maxListed = 20

func describeLeft(out io.Writer, l admin.Left, zone cluster.TimeZone) {
	fmt.Fprintf(out, "%s (generation %s, archived %s) contains data missing from the workshop: %s, %s, %s\n", l.Name, l.Lineage.Generation, zone.Stamp(l.Left, time.DateTime),
		english.Plural(len(l.Jobs), "job", "jobs"), english.Plural(len(l.Docs), "document", "documents"), english.Plural(l.Files, "file", "files"))
	for _, part := range []struct {
		noun string
		all  []string
	}{{"job", l.Jobs}, {"document", l.Docs}} {
		for i, name := range part.all {
			if i == maxListed {
				fmt.Fprintf(out, "  and %d more\n", len(part.all)-i)
				break
			}
			fmt.Fprintf(out, "  %s %s\n", part.noun, name)
		}
	}
	if l.Report != nil && l.Report.Uncertain {
		fmt.Fprintln(out, "  it isn't known when the copies parted, so items that were deleted since may return")
	}
	if len(l.MissingAccounts) > 0 {
		fmt.Fprintf(out, "  accounts not restored: %s; to give someone access to their work, %s\n", screen.Short(l.MissingAccounts, maxListed), cure.AddUser.Say("NAME"))
	}
	changed := slices.DeleteFunc(slices.Clone(l.Accounts), func(name string) bool { return slices.Contains(l.MissingAccounts, name) })
	if len(changed) > 0 {
		fmt.Fprintf(out, "  passwords not restored for %s; if a password no longer works, %s\n", screen.Short(changed, maxListed), cure.NewPassword.Say("NAME"))
	}
}

type snapshotCommands struct {
	Save    snapshotSave    `cmd:"" help:"Save the workshop's data to a file. Media files and models are not included."`
	Restore snapshotRestore `cmd:"" help:"Restore the workshop's data from a file. Shows what will be lost before asking you to confirm."`
}

type snapshotSave struct {
	File string `arg:"" type:"path" completion-predictor:"file" help:"File to create. It must not already exist."`
}

func (s *snapshotSave) Run(ctx context.Context, t *terminal, g *grammar) error {
	if _, err := os.Lstat(s.File); err == nil {
		return fmt.Errorf("%s already exists: choose another file name", s.File)
	}
	c, err := connect(t, g)
	if err != nil {
		return err
	}
	r, err := c.patient().open(ctx, http.MethodGet, "/api/raft/snapshot", nil, nil)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		raw, err := io.ReadAll(io.LimitReader(r.Body, maxAnswer))
		if err != nil {
			return c.silent(http.MethodGet, err)
		}
		return refusal(r.StatusCode, raw)
	}
	n, err := writeWhole(s.File, r.Body)
	if err != nil {
		return fmt.Errorf("cannot save the snapshot: %w", err)
	}
	if !t.json {
		fmt.Fprintln(t.err, "Keep this snapshot private: it contains jobs, workflows, accounts, password hashes and file names. It does not contain the files themselves.")
	}
	return t.told(map[string]any{"file": s.File, "bytes": n}, "saved %s (%s)", s.File, humanize.Bytes(uint64(n)))
}

// writeWhole writes beside the file, and gives it its name when all is on disk.
func writeWhole(path string, body io.Reader) (n int64, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), ".comfyume-snapshot-*") // readable by its owner only
	if err != nil {
		return 0, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	n, err = io.Copy(f, body)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return n, err
	}
	return n, os.Rename(f.Name(), path)
}

type snapshotRestore struct {
	asking
	File string `arg:"" type:"path" completion-predictor:"file" help:"A file created by 'raft snapshot save'."`
}

// beginning is enough of a snapshot to tell what it is, in bytes.
const beginning = 2 << 20

func (s *snapshotRestore) Run(ctx context.Context, t *terminal, g *grammar) error {
	f, err := os.Open(s.File)
	if err != nil {
		return fmt.Errorf("cannot read the snapshot: %w", err)
	}
	defer f.Close()
	c, err := connect(t, g)
	if err != nil {
		return err
	}
	c = c.patient()
	text, err := s.send(ctx, c, nil, io.LimitReader(f, beginning))
	if err != nil {
		return err
	}
	fmt.Fprintln(t.err, text)
	if err := s.confirm(t, "Restore the workshop's data on all machines?"); err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("could not reread the snapshot: %w", err)
	}
	if text, err = s.send(ctx, c, url.Values{"confirm": {"true"}}, f); err != nil {
		return err
	}
	return t.told(map[string]string{"text": text}, "%s", text)
}

func (*snapshotRestore) send(ctx context.Context, c *client, q url.Values, body io.Reader) (string, error) {
	var said struct {
		Text string `json:"text"`
	}
	err := c.call(ctx, http.MethodPost, "/api/raft/snapshot", q, body, &said)
	return said.Text, err
}
