package shared

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// memoryTables applies commands directly to the real tables.
type memoryTables struct {
	shares  sharing.Table
	files   *files.Table
	people  *people.Table
	applied uint64
}

func (m *memoryTables) Sharing(read func(*sharing.Table, *files.Table)) { read(&m.shares, m.files) }
func (m *memoryTables) People(read func(*people.Table))                 { read(m.people) }
func (m *memoryTables) Applied() (uint64, int64)                        { return m.applied, 0 }

// do reports whether the command was accepted.
func (m *memoryTables) do(cmd cluster.Command) bool {
	m.applied++
	now := int64(m.applied)
	change, err := m.shares.Plan(cmd, sharing.Env{Files: m.files, People: m.people, Now: now})
	switch cmd.(type) {
	case *files.Adopt:
		change, _, err = m.files.Plan(cmd, now)
	case *people.Put, *people.Call:
		change, err = m.people.Plan(cmd, now)
	}
	if err == nil {
		change()
	}
	return err == nil
}

var testUsers = []cluster.User{"ann", "bob", "cat", "dan"}

const takesEach = 2

func testFile(n int) files.Picked {
	return files.Picked{Place: files.Place{Area: files.Output, Name: fmt.Sprintf("%d.mp4", n)}, Ref: cluster.Ref(strings.Repeat("a", 64))}
}

func newMemoryTables(t *testing.T) *memoryTables {
	t.Helper()
	m := &memoryTables{files: files.New(), people: people.New()}
	for _, u := range testUsers {
		for n := range takesEach {
			f := testFile(n)
			if !m.do(&people.Put{Name: u, Hash: "hash"}) || !m.do(&files.Adopt{User: u, Files: []files.File{{Place: f.Place, Ref: f.Ref}}}) {
				t.Fatalf("could not set up %s", u)
			}
		}
	}
	return m
}

func randomCommand(r *rand.Rand, m *memoryTables) cluster.Command {
	user := func() cluster.User { return testUsers[r.IntN(len(testUsers))] }
	shares := m.shares.Snapshot().Shares
	if len(shares) == 0 || r.IntN(4) == 0 {
		to := sharing.Audience{Class: r.IntN(3) == 0, Instructor: r.IntN(2) == 0, People: []cluster.User{user()}}
		return &sharing.Put{Owner: user(), Take: "take", File: testFile(r.IntN(takesEach)), Title: fmt.Sprint("Take ", r.IntN(2)), To: to}
	}
	s := shares[r.IntN(len(shares))]
	switch n := r.IntN(20); {
	case n == 0:
		return &sharing.Clear{User: user()}
	case n == 1:
		return &people.Call{Name: user(), Title: fmt.Sprint("Name ", r.IntN(3))}
	case n < 4:
		return &sharing.Withdraw{Share: s.ID, By: sharing.Participant(s.Owner)}
	case n < 6 && len(s.Comments) > 0:
		return &sharing.RemoveComment{Share: s.ID, Comment: s.Comments[0].ID, By: s.Comments[0].Author}
	case n < 8:
		return &sharing.MarkRead{Share: s.ID, Comment: 1 << 40, Owner: s.Owner}
	}
	return &sharing.AddComment{Share: s.ID, Author: sharing.Person{Name: string(user()), Staff: r.IntN(4) == 0}, Text: "Note", Private: r.IntN(2) == 0}
}

// directViews reads what v may see from the tables, without the index.
func directViews(s *Store, v viewer) (all, own map[string]View) {
	all, own = map[string]View{}, map[string]View{}
	for _, role := range slices.Backward(v.roles()) {
		for _, e := range s.entries(role) {
			view := s.view(&e)
			if all[view.ID] = view; view.Mine {
				own[view.ID] = view
			}
		}
	}
	return all, own
}

// Pages skip updates and move between two servers. They must end up with exactly what they may see, and
// neither a version nor a partial list may reveal any other change.
func TestPartialListsMatchTheTables(t *testing.T) {
	type page struct {
		viewer        viewer
		version       string
		views         map[string]View
		sums          versions
		lastAll, mine map[string]View
	}
	for seed := range uint64(3) {
		r, m := rand.New(rand.NewPCG(seed, 0)), newMemoryTables(t)
		servers := []*Store{NewStore(m, nil, nil), NewStore(m, nil, nil)}
		pages := []*page{{viewer: viewer{person: sharing.Staff("teacher")}}}
		for i, u := range testUsers {
			pages = append(pages, &page{viewer: viewer{person: sharing.Participant(u), alsoStaff: i == 0}})
		}
		partial := 0
		for step := range 300 {
			m.do(randomCommand(r, m))
			for _, p := range pages {
				all, own := directViews(servers[0], p.viewer)
				sums := servers[0].versions(p.viewer)
				if step > 0 && ((sums.all == p.sums.all) != reflect.DeepEqual(all, p.lastAll) || (sums.own == p.sums.own) != reflect.DeepEqual(own, p.mine)) {
					t.Fatalf("seed %d, step %d: the versions of %v don't follow what they see", seed, step, p.viewer)
				}
				if p.sums, p.lastAll, p.mine = sums, all, own; r.IntN(3) > 0 {
					continue
				}
				list := servers[r.IntN(2)].list(p.viewer, p.version)
				next := map[string]View{}
				if list.Partial {
					maps.Copy(next, p.views)
					partial++
				}
				for _, id := range list.Removed {
					if _, known := next[id]; !known {
						t.Fatalf("seed %d, step %d: %v learned of share %s", seed, step, p.viewer, id)
					}
					delete(next, id)
				}
				for _, v := range list.Shares {
					if reflect.DeepEqual(next[v.ID], v) {
						t.Fatalf("seed %d, step %d: %v was sent the unchanged share %s", seed, step, p.viewer, v.ID)
					}
					next[v.ID] = v
				}
				if p.version, p.views = list.Version, next; !reflect.DeepEqual(next, all) || list.Version != formatVersion(sums.all) {
					t.Fatalf("seed %d, step %d: %v has %+v, want %+v", seed, step, p.viewer, next, all)
				}
			}
		}
		if partial < 200 {
			t.Errorf("seed %d: only %d lists were partial", seed, partial)
		}
	}
}

func TestAPageBehindTheJournalGetsTheWholeList(t *testing.T) {
	m := newMemoryTables(t)
	s, bob := NewStore(m, nil, nil), sharing.Participant("bob")
	share := func(n int, title string) {
		m.do(&sharing.Put{Owner: "ann", Take: "take", File: testFile(n), Title: title, To: sharing.Audience{Class: true}})
		s.List(sharing.Participant("ann"), "")
	}
	share(0, "Unchanged")
	old := s.List(bob, "").Version
	for i := range maxJournal + 1 {
		share(1, fmt.Sprint("Title ", i))
	}
	want := NewStore(m, nil, nil).List(bob, "")
	for _, since := range []string{old, "not a version"} {
		if got := s.List(bob, since); len(got.Shares) != 2 || !reflect.DeepEqual(got, want) {
			t.Errorf("since %q: got %+v, want %+v", since, got, want)
		}
	}
}
