package state

import (
	"fmt"
	"log/slog"
	"reflect"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

// everything is a snapshot in which each list has a row.
func everything() snapshot {
	return snapshot{
		Version: snapshotVersion, Index: 7, Now: 8, Level: 1, Checked: 2,
		Jobs: jobs.Snapshot{Seq: 1},
		Files: files.Snapshot{Homes: []files.Home{{
			User: "ann", Docs: []files.Doc{{Path: "a", Data: []byte("x")}}, Settings: []files.Setting{{Key: "k", Value: []byte("v")}},
			Files: []files.File{{Place: files.Place{Area: files.Input, Name: "n"}, Ref: "r"}}, Counters: []files.Counter{{Key: "c", N: 1}}, Items: []files.Item{{Key: "i"}},
		}}},
		People: people.Snapshot{
			Rows:   []people.Person{{Name: "ann"}},
			Passes: []people.Passes{{User: "ann", Given: []people.Pass{{ID: "l"}}, Ended: []people.Pass{{ID: "s"}}}},
			Gone:   []people.Person{{Name: "bob"}},

			Assistants: []people.Assistant{{Name: "sam"}},
		},
		Models:   models.Snapshot{Rows: []models.Worker{{ID: "w"}}, Numbers: []cluster.WorkerID{"w"}},
		Seen:     []memory{{ID: "id", At: 1, Answer: []byte("a")}},
		Audit:    []Audit{{At: 1, Actor: "a", What: "w", Kind: 301, Names: []string{"ann"}, Numbers: []int64{1}}},
		Nodes:    []Node{{Member: cluster.Member{ID: "n", Roles: []cluster.Role{"gpu"}}, Drain: &Drain{At: 1}, Key: []byte("k")}},
		Settings: Settings{Mode: "m", Pauses: []Pause{{Scope: "all"}}, Instructor: "h", Class: &Class{Mode: "sprint"}, Quotas: []Quota{{User: "ann", Queued: 1, Bytes: 1}}, Boosts: []Boost{{User: "ann"}}, Options: []Option{{Key: "k"}}, FreedAt: 1, Imported: []string{"i"}},
		Classroom: classroom.Snapshot{
			Handouts: []classroom.Handout{{Number: 1, Name: "n", To: []cluster.User{"ann"}, Inputs: []classroom.Input{{Name: "a"}}, Opened: []classroom.Opening{{User: "ann"}}}},
			Number:   1, Lesson: &classroom.Lesson{Name: "l"}, Said: []classroom.Said{{At: 1, To: []cluster.User{"ann"}}}, Hands: []classroom.Hand{{User: "ann"}},
			Listings: []classroom.Listing{{Name: "t", Form: &classroom.TemplateForm{Fields: []classroom.FormField{{}}}, Capture: &classroom.TemplateCapture{}, Settings: &classroom.TemplateForm{}}}, Stored: []classroom.StoredTemplate{{Name: "t", Origin: classroom.TemplateOrigin{Licences: []string{"l"}}}},
			Told: 1, Looks: []classroom.Looks{{User: "ann", Last: []classroom.Look{{At: 1}}}}, Folders: []classroom.Folder{{Node: "n", Templates: []classroom.Template{{Name: "t"}}}},
		},
		Operations: operations.Table{
			Software:  operations.Software{Packs: []operations.Pack{{}}, Environments: []operations.Environment{{Packs: []operations.Pin{{}}}}},
			Rehearsal: operations.Rehearsal{Runs: []operations.Run{{}}, Proofs: []operations.Proof{{}}, Timings: []operations.Timing{{}}}, Timetable: operations.Timetable{Steps: []operations.Step{{}}},
			Ledger:   operations.Ledger{Rentals: []operations.Rental{{}}, Charges: []operations.Charge{{}}},
			Releases: operations.Releases{Fallback: operations.Fallback{Lines: []string{"l"}}, Pins: []operations.Pinned{{Locks: []operations.Lock{{Libraries: []string{"a==1"}}}}}},
			Renting:  operations.Renting{Machines: []operations.Rented{{}}, Blocked: operations.BlockedJobs{Jobs: []operations.BlockedJob{{}}}},
		},
		Catalogue: catalogue.Snapshot{Models: []catalogue.Model{{Sources: []catalogue.Source{{}}}}, Holdings: []catalogue.Holding{{Copies: []catalogue.Copy{{}}}}},
		Dailies:   dailies.Snapshot{Rows: []dailies.Daily{{Wish: dailies.Wish{Changes: []dailies.Change{{}}}}}, Night: dailies.Night{Plan: dailies.Plan{Until: 1}, Shares: []dailies.Share{{}}}},
		Takes:     takes.Snapshot{Homes: []takes.Home{{User: "ann", Takes: []takes.Take{{Path: "a.png", Mark: takes.Star}}}}},
		Course: course.Table{
			FormerDefaults: []course.FormerDefaults{{Until: 1}},
			Ending:         course.Ending{At: 1, Staff: []cluster.User{"ann"}, Steps: []operations.Step{{}}},
			Archives:       []course.Archived{{People: []course.Participant{{}}}}, Restores: []course.Restoration{{}},
		},
		Connections: []Connection{{Name: "c", Public: []ConnectionValue{{}}, Sealed: []byte{1}}},
		Lost:        []LostFile{{Ref: "r"}},
		Histories:   Histories{Forks: []cluster.Fork{{Rows: []byte("r")}}, Settled: []SettledHistory{{}}, Recovered: []byte("r")},
		Offloaded:   []OffloadedFile{{Ref: "r"}},
		Sharing: sharing.Snapshot{Playlist: []int64{1}, LastID: 2, Removals: []sharing.Removal{{ID: 3}}, Shares: []sharing.Share{{
			ID: 1, To: sharing.Audience{People: []cluster.User{"bob"}}, Comments: []sharing.Comment{{ID: 2}},
		}}},
	}
}

func digestOf(s snapshot) uint64 {
	m := New(slog.New(slog.DiscardHandler))
	m.index, m.now, m.level = s.Index, s.Now, s.Level
	m.jobs, m.files, m.people, m.models, m.nodes = jobs.Restore(s.Jobs), files.Restore(s.Files), people.Restore(s.People), models.Restore(s.Models), restoreNodes(s.Nodes)
	m.seen, m.audit, m.settings = restoreRemembered(s.Seen), s.Audit, s.Settings
	m.class, m.takes = classroom.Restore(s.Classroom), takes.Restore(s.Takes)
	m.dailies, m.catalogue = dailies.Restore(s.Dailies), catalogue.Restore(s.Catalogue)
	m.operations, m.course = s.Operations, s.Course
	m.sharing, m.offloaded = sharing.Restore(s.Sharing), restoreOffloaded(s.Offloaded)
	m.connections = restoreConnections(s.Connections)
	m.lost.restore(s.Lost)
	m.histories = s.Histories
	return m.digest()
}

// TestDigestNoticesEveryField changes each field of all that is stored, one at
// a time: a field that the digest forgets is one in which replicas may differ
// unseen. The jobs' own rows are tried in their package.
func TestDigestNoticesEveryField(t *testing.T) {
	want := digestOf(everything())
	if want != digestOf(everything()) {
		t.Fatal("equal states have different digests")
	}
	tried := 0
	var walk func(path string, at func(*snapshot) reflect.Value)
	walk = func(path string, at func(*snapshot) reflect.Value) {
		probe := everything()
		v := at(&probe)
		switch v.Kind() {
		case reflect.Struct:
			for i := range v.NumField() {
				if v.Type().Field(i).Tag.Get("cbor") == "-" { // It is derived, and never stored.
					continue
				}
				walk(path+"."+v.Type().Field(i).Name, func(s *snapshot) reflect.Value { return at(s).Field(i) })
			}
			return
		case reflect.Slice:
			if v.Type().Elem().Kind() != reflect.Uint8 {
				for i := range v.Len() {
					walk(fmt.Sprint(path, "[", i, "]"), func(s *snapshot) reflect.Value { return at(s).Index(i) })
				}
				return
			}
			v.SetBytes(append(v.Bytes(), 'x'))
		case reflect.Pointer:
			walk(path, func(s *snapshot) reflect.Value { return at(s).Elem() })
			return
		case reflect.String:
			v.SetString(v.String() + "x")
		case reflect.Bool:
			v.SetBool(!v.Bool())
		case reflect.Int, reflect.Int64:
			v.SetInt(v.Int() + 1)
		case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
			v.SetUint(v.Uint() + 1)
		default:
			t.Errorf("%s: a %s is not tried", path, v.Kind())
		}
		tried++
		if path == ".Settings.RestoredAt" { // older builds drop it at any level
			if digestOf(probe) != want {
				t.Errorf("%s changes the digest", path)
			}
			return
		}
		if path != ".Version" && path != ".Checked" && digestOf(probe) == want { // they are of the file and of the comparing itself
			t.Errorf("%s changes and the digest does not", path)
		}
	}
	walk("", func(s *snapshot) reflect.Value { return reflect.ValueOf(s).Elem() })
	if tried < 50 {
		t.Errorf("only %d fields were tried", tried)
	}
}
