package courses

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/backup"
)

var quiet = slog.New(slog.DiscardHandler)

// workshop is one server with a real log, tables, blob store and backup folder.
type workshop struct {
	t        *testing.T
	ctx      context.Context
	machine  *state.Machine
	log      *consensus.Log
	propose  cluster.Proposer
	config   *config.Config
	blobs    *blob.Dir
	api      *API
	archiver *Archiver
}

func open(t *testing.T) *workshop { return openAtLevel(t, state.Level) }

func openAtLevel(t *testing.T, level uint32) *workshop {
	w := &workshop{t: t, ctx: cluster.ActedBy(t.Context(), "admin"), machine: state.New(quiet)}
	var err error
	w.log, err = consensus.Open(consensus.Config{Dir: t.TempDir(), Node: "n1", Level: state.Level, Machine: w.machine, Logger: quiet})
	w.check(err)
	w.check(w.log.Form())
	stopped := make(chan error, 1)
	go func() { stopped <- w.log.Run(w.ctx) }()
	t.Cleanup(func() { w.check(<-stopped) })
	for !w.log.Leads() {
		<-w.log.Leading()
	}
	w.check(w.log.Barrier(w.ctx))
	w.propose = peer.Proposals{Log: w.log}
	w.do(&state.SetLevel{Level: level})

	target, err := backup.ParseTarget("dir:"+t.TempDir(), nil)
	w.check(err)
	w.config = &config.Config{StateDir: t.TempDir(), Logger: quiet, BackupTo: []backup.Target{target}, BackupEvery: time.Minute}
	w.loseBlobs()
	w.restart()
	_, err = backups.Prepare(w.ctx, w.archiver.Backups, backups.Asked{})
	w.check(err)
	w.api = &API{Machine: w.machine, Propose: w.propose, Server: onlyServer{w}, Instructor: "admin", Now: time.Now}
	return w
}

// restart forgets everything that the archiver and the backups keep in memory.
func (w *workshop) restart() {
	b, err := backups.New(w.config, "n1", "n1", backups.Workshop{
		Machine: w.machine, Log: w.log, Newest: w.log.Barrier,
		Open: func(ctx context.Context, ref cluster.Ref) (blob.File, error) {
			if w.machine.IsLost(ref) {
				return nil, blob.ErrLost
			}
			if _, ok := w.blobs.Has(ctx, ref); !ok { // as a server's mirror answers
				return nil, cluster.Errorf(cluster.Unavailable, "this file is stored on a machine that is offline")
			}
			return w.blobs.Open(ctx, ref)
		},
	})
	w.check(err)
	w.archiver = &Archiver{Machine: w.machine, Propose: w.propose, Server: onlyServer{w}, Backups: b, Blobs: w.blobs, Logger: quiet}
}

// loseBlobs leaves the server without files, as its clean-up does once no row refers to them.
func (w *workshop) loseBlobs() {
	var err error
	w.blobs, err = blob.OpenDir(blob.DirConfig{Path: w.t.TempDir(), Logger: quiet, Space: func(string) (int64, int64, error) { return 1 << 40, 1 << 41, nil }})
	w.check(err)
}

func (w *workshop) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workshop) must(info Info, err error) Info {
	w.t.Helper()
	w.check(err)
	return info
}

func (w *workshop) info() Info { return w.must(w.api.Edit(w.ctx, Changes{})) }

// do commits commands in one entry, and fails if any of them is refused.
func (w *workshop) do(cmds ...cluster.Command) {
	w.t.Helper()
	var entry [][]byte
	for _, cmd := range cmds {
		raw, err := state.Encode(cmd, "", "admin")
		w.check(err)
		entry = append(entry, raw)
	}
	answers, _, err := w.log.Propose(w.ctx, entry...)
	w.check(err)
	for i, answer := range answers {
		if _, err := state.DecodeAnswer(answer); err != nil {
			w.t.Fatalf("%T: %v", cmds[i], err)
		}
	}
}

func (w *workshop) put(content string) cluster.Ref {
	ref, _, err := w.blobs.Put(w.ctx, strings.NewReader(content), int64(len(content)))
	w.check(err)
	return ref
}

func (w *workshop) read(ref cluster.Ref) string {
	w.t.Helper()
	f, err := w.blobs.Open(w.ctx, ref)
	w.check(err)
	content, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
	w.check(err)
	w.check(f.Close())
	return string(content)
}

// work runs each task that is due once, and returns the last failure.
func (w *workshop) work() (err error) {
	for _, t := range append(w.archiver.dueArchive(), w.archiver.dueRestores()...) {
		if failed := t.run(w.ctx); failed != nil {
			err = failed
		}
	}
	return err
}

func submit(u cluster.User, prompt string) *jobs.Submit {
	return &jobs.Submit{ID: jobs.ID{User: u, Prompt: prompt}, BodyHash: "h", Body: []byte(prompt), Priority: jobs.Normal, Form: "f", WorkflowID: prompt}
}

// enrol adds a participant with one of everything. All of it contains mark.
func (w *workshop) enrol(u cluster.User, mark string) {
	w.t.Helper()
	job := submit(u, mark)
	lease := jobs.Lease{Job: job.ID, Worker: "gpu/0", Epoch: 1}
	clip := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: mark + "_00001_.mp4", Ref: w.put(mark + " clip"), Size: 5}
	withPoster := clip
	withPoster.Proxies = files.Proxies{Poster: w.put(mark + " poster")}
	w.do(
		&people.Put{Name: u, Hash: mark}, &people.Call{Name: u, Title: "Person " + string(u)},
		&people.Give{Name: u, Pass: people.Pass{ID: mark, Kind: people.Token, Until: 1 << 50}},
		&files.PutDoc{User: u, Path: "workflows/" + mark + ".json", Data: []byte(mark)},
		&files.PutDoc{User: u, Path: "workflows/large.json", Ref: w.put(mark + " workflow"), Size: 9},
		&files.PutDoc{User: u, Path: "workflows/long.json", Data: make([]byte, files.MaxInline)}, // so that a restore has several parts
		&files.PutSettings{User: u, Settings: []files.Setting{{Key: "theme", Value: []byte(mark)}}},
		&files.PutInput{User: u, Place: files.Place{Area: files.Input, Name: mark + ".png"}, Ref: w.put(mark + " upload"), Size: 7},
		&catalogue.Put{Model: catalogue.Model{
			ID: catalogue.ID{Owner: u, Folder: "loras", Name: mark + ".safetensors"}, Facts: catalogue.Facts{SHA256: w.put(mark + " model"), Size: 6},
			AskedBy: u, Wanted: 1, Keep: true, Kept: true,
		}},
		job, &jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease, Price: jobs.Price{Hour: 1e6, Currency: "EUR"}},
		&files.PutOutputs{User: u, Prompt: mark, Worker: lease.Worker, Epoch: 1, Outputs: []files.NewOutput{clip, withPoster}},
		&jobs.Finish{Lease: lease, State: jobs.Done, History: w.put(historyOf(mark)), Outputs: 1, Previewable: 1, Preview: []byte(outputOf(mark))},
		&takes.SetMark{User: u, Paths: []string{clip.Name}, Mark: takes.Star}, &takes.SetNote{User: u, Path: clip.Name, Note: mark},
	)
}

// rowsOf reads a user's work straight from the tables, without anything that names its owner.
func (w *workshop) rowsOf(u cluster.User) (rows course.Work) {
	w.machine.Takes(func(t *takes.Table, f *files.Table) {
		for _, home := range f.Snapshot().Homes {
			if home.User == u {
				rows.Docs, rows.Settings, rows.Files, rows.Counters = home.Docs, home.Settings, home.Files, home.Counters
			}
		}
		for _, home := range t.Snapshot().Homes {
			if home.User == u {
				rows.Takes = home.Takes
			}
		}
	})
	w.machine.Jobs(func(t *jobs.Table) { rows.Jobs = t.Archive(u) })
	for _, m := range w.machine.Catalogue().Models() {
		if m.Owner == u && m.AskedBy == u {
			m.Owner, m.AskedBy = "", ""
			rows.Models = append(rows.Models, m)
		}
	}
	return rows
}

func (w *workshop) snapshot() []byte {
	var all bytes.Buffer
	w.check(w.machine.Snapshot()(&all))
	return all.Bytes()
}

func (w *workshop) hasAccount(u cluster.User) (ok bool) {
	w.machine.People(func(t *people.Table) { _, ok = t.Person(u) })
	return ok
}

// proposer lets a test intercept the archiver's commands.
type proposer func(cluster.Command) (cluster.Outcome, error)

func (p proposer) Propose(_ context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	return p(cmds[0])
}

// onlyServer is a Server with no others beside it.
type onlyServer struct{ w *workshop }

func (s onlyServer) Targets() []status.Backup                        { return s.OwnBackups().States() }
func (s onlyServer) OwnBackups() *backups.Backups                    { return s.w.archiver.Backups }
func (s onlyServer) Billed(context.Context) ([]status.Billed, error) { return nil, nil }
func (s onlyServer) CaughtUp(ctx context.Context) error              { return s.w.log.Barrier(ctx) }

// withTargets is a Server whose workshop reports these targets.
type withTargets struct {
	Server
	targets []status.Backup
}

func (s withTargets) Targets() []status.Backup { return s.targets }
