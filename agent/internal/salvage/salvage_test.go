package salvage

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// history is a table whose time is its number of entries.
type history struct {
	*state.Machine
	t      *testing.T
	refuse cluster.User // whose documents can't be saved
}

func (h *history) Propose(_ context.Context, cmds ...cluster.Command) (out cluster.Outcome, err error) {
	if put, ok := cmds[0].(*files.PutDoc); ok && put.User == h.refuse {
		return out, cluster.Errorf(cluster.NoSpace, "the disk is full")
	}
	raw, err := state.Encode(cmds[0], "", "admin")
	if err == nil {
		index, _ := h.Applied()
		out.Body, err = state.DecodeAnswer(h.Apply(index+1, int64(index+1), [][]byte{raw})[0])
	}
	return out, err
}

func (h *history) do(cmds ...cluster.Command) {
	h.t.Helper()
	for _, cmd := range cmds {
		if err := cluster.Commit(h.t.Context(), h, cmd); err != nil {
			h.t.Fatal(err)
		}
	}
}

func forkAfter(t *testing.T, shared ...cluster.Command) (here, there *history, _ Config) {
	here, there = &history{Machine: state.New(slog.Default()), t: t}, &history{Machine: state.New(slog.Default()), t: t}
	for _, h := range []*history{here, there} {
		h.do(&state.SetLevel{Level: state.Level})
		h.do(shared...)
	}
	index, at := here.Applied()
	return here, there, Config{Current: here.Machine, Other: there.Machine, Propose: here, Fork: cluster.Fork{Index: index, At: at, Rows: rows.Fingerprints(here.Machine, nil)}}
}

func save(u cluster.User, name, text string) cluster.Command {
	return &files.PutDoc{User: u, Path: name, Data: []byte(text), Size: int64(len(text))}
}

func want(t *testing.T, got any, text string) {
	t.Helper()
	if fmt.Sprint(got) != text {
		t.Errorf("got  %v\nwant %s", got, text)
	}
}

func frame(job string, n int) files.File {
	return files.File{
		Place: files.PlaceOf(files.Output, fmt.Sprintf("rain_%05d_.png", n)), Ref: cluster.Ref(strings.Repeat(fmt.Sprint(n), 64)),
		Created: 1, Prompt: job, Item: fmt.Sprint("9/images/", n), Origin: files.Origin{Role: files.RoleFrame, Series: "s"},
	}
}

func TestFilmFollowsAMovedSequence(t *testing.T) {
	film := func(f files.File) string {
		return fmt.Sprintf(`{"ids":[%q,%q],"value":"%s [output]","content":%q}`, takes.SequenceID(&f), takes.FileID(&f), f.Place.Path(), f.Ref)
	}
	here, there, cfg := forkAfter(t)
	here.do(&files.Adopt{User: "ann", Files: []files.File{frame("here", 1)}})
	there.do(&files.Adopt{User: "ann", Files: []files.File{frame("there", 1), frame("there", 2)}})
	there.do(save("ann", files.FilmsPath, film(frame("there", 2))), save("ann", "a.json", `"rain_00001_.png [output]"`))
	report := Run(t.Context(), cfg)
	ann := rows.Read(here.Machine).Of("ann")
	if len(ann.Files) != 3 || ann.Files[1].Place.Subfolder != ann.Files[2].Place.Subfolder {
		t.Fatalf("got %+v, want both frames in one folder", ann.Files)
	}
	want(t, string(ann.Docs[files.FilmsPath].Data), film(ann.Files[2]))
	want(t, report.Listed, "[document ann/a.json: loads rain_00001_.png, which is now "+ann.Files[1].Place.Path()+"]")
}

func TestUndoneDeletionIsRecoveredOnce(t *testing.T) {
	f := frame("job", 1)
	discard := &files.Discard{User: "ann", Files: []files.Picked{{Place: f.Place, Ref: f.Ref}}}
	here, there, cfg := forkAfter(t, &files.Adopt{User: "ann", Files: []files.File{f}}, discard)
	there.do(&files.Discard{User: "ann", Files: discard.Files, Undo: true})
	Run(t.Context(), cfg)
	want(t, len(rows.Read(here.Machine).Of("ann").Files), "1")
	here.do(discard)
	want(t, Run(t.Context(), cfg).Recovered, "[]")
}

func TestWithoutFingerprints(t *testing.T) {
	here, there, cfg := forkAfter(t, save("ann", "deleted", "1"), save("ann", "edited", "1"), &state.Noop{})
	here.do(&files.DeleteDoc{User: "ann", Path: "deleted"})
	there.do(save("ann", "edited", "2"))
	cfg.Propose, cfg.Fork.Rows = nil, nil
	report := Run(t.Context(), cfg)
	want(t, []any{report.Recovered, report.Older}, "[[document ann/edited: changed in both copies, so saved as edited (salvaged)] 1]")
	cfg.Older = true
	want(t, len(Run(t.Context(), cfg).Recovered), "2")
	cfg.Older, cfg.Fork = false, cluster.Fork{}
	report = Run(t.Context(), cfg)
	want(t, []any{report.Recovered, report.Uncertain}, "[[document ann/deleted document ann/edited: changed in both copies, so saved as edited (salvaged)] true]")
}

func TestOnlyAProvenAncestorAllowsReplacing(t *testing.T) {
	for name, c := range map[string]struct {
		unproven, unrelated bool
		want                string
	}{"proven": {want: "there"}, "unproven": {unproven: true, want: "here"}, "unrelated": {unrelated: true, want: "here"}} {
		t.Run(name, func(t *testing.T) {
			here, there, cfg := forkAfter(t, save("ann", files.FilmsPath, "here"))
			there.do(save("ann", files.FilmsPath, "there"))
			cfg.Unproven, cfg.Unrelated = c.unproven, c.unrelated
			report := Run(t.Context(), cfg)
			docs := rows.Read(here.Machine).Of("ann").Docs
			want(t, []any{string(docs[files.FilmsPath].Data), len(docs), report.Uncertain}, fmt.Sprint([]any{c.want, 2, c.want == "here"}))
		})
	}
}

func TestOneFailureDoesNotStopTheRest(t *testing.T) {
	here, there, cfg := forkAfter(t)
	there.do(save("ann", "a", "1"), save("bob", "b", "1"))
	here.refuse = "ann"
	report := Run(t.Context(), cfg)
	want(t, []any{report.Recovered, report.Failed}, "[[document bob/b] [document ann/a: the disk is full]]")
	here.refuse = ""
	want(t, Run(t.Context(), cfg).Recovered, "[document ann/a]")
}

func TestDeletedTakeReturnsOnlyForANewClip(t *testing.T) {
	a, b := frame("a", 1), frame("b", 2)
	cut := fmt.Sprintf(`{"id":%q}`, takes.FileID(&a))
	here, there, cfg := forkAfter(t, &files.Adopt{User: "ann", Files: []files.File{a, b}}, save("ann", files.FilmsPath, cut))
	discard := &files.Discard{User: "ann", Files: []files.Picked{{Place: a.Place, Ref: a.Ref}, {Place: b.Place, Ref: b.Ref}}}
	here.do(discard)
	there.do(save("ann", files.FilmsPath, cut+fmt.Sprintf(`{"id":%q}`, takes.FileID(&b))))
	Run(t.Context(), cfg)
	if got := rows.Read(here.Machine).Of("ann").Files; len(got) != 1 || got[0].Place != b.Place {
		t.Errorf("got %+v, want only the second take", got)
	}
	here.do(discard)
	want(t, Run(t.Context(), cfg).Recovered, "[]")
}

func TestDeletedTakeReturnsForANewClipWithItsVersions(t *testing.T) {
	draft, full := frame("draft", 1), frame("full", 2)
	render := jobs.Job{ID: jobs.ID{User: "ann", Prompt: "full"}, State: jobs.Done, Created: 1, Ended: 1, History: frame("", 3).Ref}
	render.Recipe.Provenance = jobs.Provenance{FinalOf: takes.FileID(&draft), Version: true}
	here, there, cfg := forkAfter(t, &files.Adopt{User: "ann", Files: []files.File{draft, full}}, &jobs.Adopt{Rows: []jobs.Job{render}})
	here.do(&files.Discard{User: "ann", Files: []files.Picked{{Place: draft.Place, Ref: draft.Ref}, {Place: full.Place, Ref: full.Ref}}})
	there.do(save("ann", files.FilmsPath, fmt.Sprintf(`{"id":%q}`, takes.FileID(&draft))))
	Run(t.Context(), cfg)
	if got := rows.Read(here.Machine).Of("ann").Files; len(got) != 2 {
		t.Errorf("got %+v, want the draft and its full render", got)
	}
}

func TestLaterStateListsWhatItEnded(t *testing.T) {
	job := jobs.ID{User: "ann", Prompt: "job"}
	_, there, cfg := forkAfter(t, &jobs.Submit{ID: job, BodyHash: "h", Body: []byte("body")})
	there.do(save("ann", "a", "1"))
	Run(t.Context(), cfg)
	lease := jobs.Lease{Job: job, Worker: "gpu/0", Epoch: 1}
	there.do(&files.DeleteDoc{User: "ann", Path: "a"}, &jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease})
	there.do(&jobs.Finish{Lease: lease, State: jobs.Done, History: frame("", 1).Ref})
	want(t, Run(t.Context(), cfg).Listed, "[document ann/a: deleted or replaced in the other copy, and kept here "+
		"job ann/job: done in the other copy, but still queued here; cancel it to save GPU time]")
}

func TestWithoutFingerprintsACutDoesNotUndelete(t *testing.T) {
	f := frame("job", 1)
	f.Created = 1
	_, there, cfg := forkAfter(t, &state.Noop{})
	there.do(&files.Adopt{User: "ann", Files: []files.File{f}}, save("ann", files.FilmsPath, `{"id":"`+takes.FileID(&f)+`"}`))
	cfg.Propose, cfg.Fork.Rows = nil, nil
	report := Run(t.Context(), cfg)
	want(t, []any{report.Recovered, report.Older}, "[[document ann/.workshop/films.json] 1]")
}

func TestRecoveredCommentGainsNoReaders(t *testing.T) {
	here, there, _ := forkAfter(t, &people.Put{Name: "bob", Hash: "h"}, &people.Put{Name: "cat", Hash: "h"})
	here.do(&people.Remove{Name: "cat", Files: true}, &people.Put{Name: "cat", Hash: "someone else's"})
	r := recovery{here: rows.Read(here.Machine), there: rows.Read(there.Machine)}
	class, staff := sharing.Audience{Class: true}, sharing.Audience{Instructor: true}
	bob, both := sharing.Audience{People: []cluster.User{"bob"}}, sharing.Audience{People: []cluster.User{"bob", "cat"}}
	for name, c := range map[string]struct{ comment, share, want sharing.Audience }{
		"unchanged":       {class, class, class},
		"withdrawn share": {comment: class},
		"narrowed share":  {class, bob, bob},
		"widened share":   {staff, class, staff},
		"reused username": {both, both, bob},
	} {
		t.Run(name, func(t *testing.T) { want(t, r.narrow(c.comment, c.share), fmt.Sprint(c.want)) })
	}
}
