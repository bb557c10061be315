package sharing_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
)

var (
	ann, bob, cat = sharing.Participant("ann"), sharing.Participant("bob"), sharing.Participant("cat")
	instructor    = sharing.Staff("admin")
	class         = sharing.Audience{Class: true}
)

type fixture struct {
	*testing.T
	table sharing.Table
	env   sharing.Env
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, env: sharing.Env{Files: files.New(), People: people.New(), Now: 1}}
	for _, u := range []cluster.User{"ann", "bob", "cat"} {
		change, err := f.env.People.Plan(&people.Put{Name: u, Hash: "h"}, 1)
		if err != nil {
			t.Fatal(err)
		}
		change()
	}
	return f
}

func (f *fixture) changeFiles(cmd cluster.Command) {
	f.Helper()
	change, u, err := f.env.Files.Plan(cmd, f.env.Now)
	if err != nil {
		f.Fatal(err)
	}
	change()
	f.table.FollowFiles(cmd, u, f.env.Files)
}

// want applies a command, checks its error code and returns the ID that it answered, if any.
func (f *fixture) want(code cluster.Code, cmd cluster.Command) (id int64) {
	f.Helper()
	change, err := f.table.Plan(cmd, f.env)
	if cluster.CodeOf(err) != code {
		f.Fatalf("%+v: %v, want code %q", cmd, err, code)
	}
	if err == nil {
		id, _ = change().(int64)
	}
	return id
}

func picked(name string) files.Picked {
	return files.Picked{Place: files.Place{Area: files.Output, Name: name}, Ref: cluster.Ref(strings.Repeat("ab", 32))}
}

// put gives ann a file, and returns the command that shares it.
func (f *fixture) put(name string, to sharing.Audience) *sharing.Put {
	p := picked(name)
	f.changeFiles(&files.Adopt{User: "ann", Files: []files.File{{Place: p.Place, Ref: p.Ref, Created: 1}}})
	return &sharing.Put{Owner: "ann", Take: name, File: p, Title: name, To: to}
}

func (f *fixture) comment(id int64, by sharing.Person, text string) int64 {
	f.Helper()
	return f.want("", &sharing.AddComment{Share: id, Author: by, Text: text, Private: text == "private"})
}

// sees checks the comments that viewer can read; "-" means that the share is hidden.
func (f *fixture) sees(id int64, viewer sharing.Person, want string) {
	f.Helper()
	s, ok := f.table.Share(id, viewer)
	var texts []string
	for _, c := range s.Comments {
		texts = append(texts, c.Text)
	}
	if !ok {
		texts = []string{"-"}
	}
	if got := strings.Join(texts, " "); got != want {
		f.Errorf("%s sees %q, want %q", viewer.Name, got, want)
	}
}

func TestAShareOnlyGetsAnEarlierIDThatIsFree(t *testing.T) {
	f := newFixture(t)
	first, second := f.want("", f.put("a", class)), f.want("", f.put("b", class))
	f.want("", &sharing.Withdraw{Share: first, By: ann})
	for i, tc := range []struct{ asked, want int64 }{{first, first}, {second, 3}, {99, 4}, {-1, 5}} {
		put := f.put(fmt.Sprint(i), class)
		put.ID = tc.asked
		if got := f.want("", put); got != tc.want {
			t.Errorf("asking for ID %d gives %d, want %d", tc.asked, got, tc.want)
		}
		f.sees(tc.want, bob, "")
	}
}

func TestWiderSharingDoesNotRevealEarlierComments(t *testing.T) {
	f := newFixture(t)
	id := f.want("", f.put("a", sharing.Audience{People: []cluster.User{"bob"}}))
	f.comment(id, bob, "pair")
	f.sees(id, instructor, "-")
	f.sees(id, sharing.Staff("bob"), "-")
	f.want("", f.put("a", sharing.Audience{Instructor: true}))
	f.comment(id, instructor, "critique")
	f.sees(id, bob, "-")
	f.sees(id, sharing.Participant("admin"), "-")
	f.want("", f.put("a", class))
	f.comment(id, cat, "public")
	f.comment(id, instructor, "private")

	f.sees(id, ann, "pair critique public private")
	f.sees(id, bob, "pair public")
	f.sees(id, cat, "public")
	f.sees(id, sharing.Staff("assistant"), "critique public private")
}

func TestOtherRecipientsCannotDeleteComments(t *testing.T) {
	f := newFixture(t)
	id := f.want("", f.put("a", class))
	first, second, hidden := f.comment(id, bob, "1"), f.comment(id, bob, "2"), f.comment(id, instructor, "private")
	before := f.table.Snapshot()
	f.want(cluster.Forbidden, &sharing.RemoveComment{Share: id, Comment: first, By: cat})
	f.want(cluster.NotFound, &sharing.RemoveComment{Share: id, Comment: hidden, By: cat})
	f.want("", &sharing.RemoveComment{Share: id, Comment: first, By: bob})
	f.want("", &sharing.RemoveComment{Share: id, Comment: second, By: instructor})
	f.sees(id, ann, "private")
	if got := before.Shares[0].Comments; got[0].Text != "1" || got[1].Text != "2" {
		t.Errorf("an earlier snapshot changed: %+v", got)
	}
}

func TestOwnerDeletesClassmatesCommentsButNotTheInstructors(t *testing.T) {
	f := newFixture(t)
	id := f.want("", f.put("a", class))
	spam, critique := f.comment(id, bob, "spam"), f.comment(id, instructor, "critique")
	f.want("", &sharing.RemoveComment{Share: id, Comment: spam, By: ann})
	f.want(cluster.Forbidden, &sharing.RemoveComment{Share: id, Comment: critique, By: ann})
	f.sees(id, ann, "critique")
}

func TestUnarchivedCommentsAreForTheOwnerOnly(t *testing.T) {
	f := newFixture(t)
	id := f.want("", f.put("a", class))
	f.comment(id, bob, "classmate")
	f.comment(id, ann, "reply")
	critique := f.comment(id, instructor, "critique")
	for range 2 { // a restored participant is archived again with the next course
		archived := f.table.Archive(f.env)["ann"]
		f.want("", &sharing.Clear{})
		f.table.Unarchive("cat", archived, f.env) // who doesn't have the take
		f.table.Unarchive("ann", archived, f.env)
		f.table.Unarchive("ann", archived, f.env)
	}
	rows := f.table.Snapshot().Shares
	if len(rows) != 1 || rows[0].Comments[0].Author != (sharing.Person{Name: "bob", Archived: true}) || rows[0].Comments[1].Author != ann {
		t.Fatalf("unarchived: %+v", rows)
	}
	id = rows[0].ID
	f.sees(id, bob, "-")
	f.sees(id, instructor, "-")
	f.want("", f.put("a", class))
	f.sees(id, bob, "")
	f.sees(id, instructor, "")
	f.want("", &sharing.Clear{User: "bob"})
	f.sees(id, ann, "classmate reply critique")
	f.want("", &sharing.RemoveComment{Share: id, Comment: critique, By: ann})
}

func TestEveryWayOfWithdrawing(t *testing.T) {
	file := []files.Picked{picked("a")}
	for name, c := range map[string]struct {
		do        func(*fixture, int64)
		ownerSees string
	}{
		"owner":         {func(f *fixture, id int64) { f.want("", &sharing.Withdraw{Share: id, By: ann}) }, "note"},
		"instructor":    {func(f *fixture, id int64) { f.want("", &sharing.Withdraw{Share: id, By: instructor}) }, "note"},
		"owner removed": {func(f *fixture, _ int64) { f.table.FollowRemoval("ann") }, "note"},
		"deleted, then restored": {func(f *fixture, _ int64) {
			f.changeFiles(&files.Discard{User: "ann", Files: file})
			f.changeFiles(&files.Discard{User: "ann", Files: file, Undo: true})
		}, "note"},
		"deleted, then expired": {func(f *fixture, _ int64) {
			f.changeFiles(&files.Discard{User: "ann", Files: file})
			f.changeFiles(&files.Expire{User: "ann", Before: 2})
		}, "-"},
		"removed": {func(f *fixture, _ int64) { f.changeFiles(&files.Remove{User: "ann", Files: file}) }, "-"},
		"overwritten": {func(f *fixture, _ int64) {
			f.changeFiles(&files.PutInput{User: "ann", Place: file[0].Place, Ref: cluster.Ref(strings.Repeat("cd", 32)), Overwrite: true})
		}, "-"},
		"files cleared":    {func(f *fixture, _ int64) { f.changeFiles(&files.Clear{User: "ann"}) }, "-"},
		"owner cleared":    {func(f *fixture, _ int64) { f.want("", &sharing.Clear{User: "ann"}) }, "-"},
		"everyone cleared": {func(f *fixture, _ int64) { f.want("", &sharing.Clear{}) }, "-"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			id := f.want("", f.put("a", class))
			f.comment(id, bob, "note")
			f.want(cluster.Forbidden, &sharing.Withdraw{Share: id, By: bob})
			f.want("", &sharing.SetPlaylist{Shares: []int64{id, 99, id}})
			if got := f.table.Playlist(); !slices.Equal(got, []int64{id}) {
				t.Fatalf("playlist = %v", got)
			}
			c.do(f, id)
			f.sees(id, bob, "-")
			f.sees(id, instructor, "-")
			f.sees(id, ann, c.ownerSees)
			f.want(cluster.NotFound, &sharing.AddComment{Share: id, Author: bob, Text: "late"})
			if got := f.table.Playlist(); len(got) > 0 {
				t.Errorf("playlist = %v", got)
			}
			if next := f.want("", f.put("b", class)); next <= id {
				t.Errorf("ID %d was reused", next)
			}
		})
	}
}

func TestAReusedUsernameInheritsNothing(t *testing.T) {
	f := newFixture(t)
	id := f.want("", f.put("a", sharing.Audience{People: []cluster.User{"bob", "cat"}}))
	f.comment(id, cat, "pair")
	f.table.FollowRemoval("bob")
	f.sees(id, bob, "-")
	f.want("", f.put("a", class))
	f.sees(id, bob, "")
	f.want("", &sharing.Clear{User: "cat"})
	f.sees(id, ann, "")
}

func TestUnreadComments(t *testing.T) {
	f := newFixture(t)
	id := f.want("", f.put("a", class))
	f.comment(id, bob, "1")
	f.want(cluster.NotFound, &sharing.MarkRead{Share: id, Owner: "bob", Comment: 99})
	f.want("", &sharing.MarkRead{Share: id, Owner: "ann", Comment: 99})
	f.comment(id, ann, "own")
	f.comment(id, bob, "2")
	if s, _ := f.table.Share(id, ann); len(s.Unread()) != 1 || s.Unread()[0].Text != "2" {
		t.Errorf("unread = %+v", s.Unread())
	}
}

func TestLimits(t *testing.T) {
	f := newFixture(t)
	f.want(cluster.Invalid, f.put("a", sharing.Audience{People: []cluster.User{"ann"}}))
	f.want(cluster.Invalid, f.put("a", sharing.Audience{People: []cluster.User{"nobody"}}))
	f.want(cluster.NotFound, &sharing.Put{Owner: "bob", Take: "a", File: picked("a"), Title: "a", To: class})
	f.want(cluster.Invalid, &sharing.Put{Owner: "ann", Take: "a", File: picked("a"), Title: strings.Repeat("é", sharing.MaxTitle+1), To: class})
	f.want(cluster.Invalid, &sharing.SetPlaylist{Shares: make([]int64, sharing.MaxPlaylist+1)})

	var ids []int64
	for i := range sharing.MaxShares {
		ids = append(ids, f.want("", f.put(fmt.Sprint(i), class)))
	}
	f.want(cluster.Quota, f.put("more", class))
	f.want("", f.put("0", class))

	f.want(cluster.Invalid, &sharing.AddComment{Share: ids[9], Author: cat})
	f.want(cluster.Invalid, &sharing.AddComment{Share: ids[9], Author: cat, Text: "x", Millis: -2})
	f.want(cluster.Invalid, &sharing.AddComment{Share: ids[9], Author: cat, Text: strings.Repeat("é", sharing.MaxCommentLength+1)})
	f.comment(ids[9], cat, strings.Repeat("é", sharing.MaxCommentLength))
	for i := range sharing.MaxCommentsPerUser {
		f.comment(ids[i/sharing.MaxCommentsPerTake], bob, "x")
	}
	f.want(cluster.Quota, &sharing.AddComment{Share: ids[0], Author: instructor, Text: "x"})
	f.want(cluster.Quota, &sharing.AddComment{Share: ids[9], Author: bob, Text: "x"})

	full := f.table.Snapshot()
	full.Shares[0].Comments = make([]sharing.Comment, sharing.MaxComments)
	f.table = *sharing.Restore(full)
	f.want(cluster.Quota, &sharing.AddComment{Share: ids[9], Author: instructor, Text: "x"})
}

func TestDigestSurvivesASnapshotAfterTheLastRecipientIsRemoved(t *testing.T) {
	f := newFixture(t)
	f.comment(f.want("", f.put("a", sharing.Audience{People: []cluster.User{"bob"}})), ann, "for bob")
	f.table.FollowRemoval("bob")
	raw, err := cluster.Marshal(f.table.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	var snapshot sharing.Snapshot
	if err := cluster.Unmarshal(raw, &snapshot); err != nil {
		t.Fatal(err)
	}
	var live, restored cluster.Digest
	f.table.Digest(&live)
	sharing.Restore(snapshot).Digest(&restored)
	if live.Sum() != restored.Sum() {
		t.Error("a server that restored the snapshot disagrees with one that applied the log")
	}
}
