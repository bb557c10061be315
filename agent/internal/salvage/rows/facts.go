package rows

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// The kinds and values of Fact that recovery treats specially.
const (
	Account   = "account"
	Share     = "share"
	Budget    = "budget"
	Active    = "active"
	Off       = "off"
	WithClass = "shared with the class"
)

// Fact is something that recovery only lists, such as an account, money or a setting.
type Fact struct {
	Kind        string
	User        cluster.User
	Name, Value string // for the instructor, and never secret
	Key         Key
}

// Facts holds a history's facts, by a key that ignores their values.
type Facts map[Key]Fact

// add records a fact. hidden is compared, but never shown.
func (all Facts) add(kind string, user cluster.User, name, value string, hidden ...any) {
	id := KeyOf(kind, user, name)
	raw, _ := cluster.Marshal(hidden)                                                   // Every row of the tables can be encoded.
	all[id] = Fact{kind, user, name, value, KeyOf(id, value, string(raw), all[id].Key)} // Facts with one name are combined.
}

func utc(ms int64) string { return time.UnixMilli(ms).UTC().Format("2 January 2006, 15:04 UTC") }

// ReadFacts leaves out what changes without anyone asking, apart from costs.
func ReadFacts(m *state.Machine) Facts {
	all := Facts{}
	m.People(all.addAccounts)
	m.Sharing(all.addShares)
	m.Classroom(all.addClassroom)
	all.addSettings(m.Settings())
	all.addOperations(m.Operations())
	m.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		for _, d := range t.Snapshot().Rows {
			all.add("overnight render", d.Job.ID.User, d.Draft, "requested", d.Job.ID)
		}
	})
	for _, model := range m.Catalogue().Models() {
		if model.Owner == "" && (model.Link != "" || model.Kept) || model.Owner != "" && !model.Kept {
			all.add("model request", model.AskedBy, model.Name, "listed", model.Link)
		}
	}
	for _, c := range m.Connections() {
		all.add("connection", "", c.Name, "connected", c.Public, c.Sealed)
	}
	for _, n := range m.Nodes() {
		if n.Drain != nil && n.Left == 0 {
			all.add("machine", "", n.Name, "paused")
		}
	}
	course := m.Course()
	all.add("course", "", "", strings.TrimSpace(course.Title+" "+course.Start+" "+course.End), course.Ending)
	all.add("class defaults", "", "", "set", course.Defaults)
	for _, a := range course.Archives {
		all.add("archived course", "", a.Backup, "archived")
	}
	return all
}

func (all Facts) addAccounts(t *people.Table) {
	s := t.Snapshot()
	for _, p := range s.Rows {
		all.add(Account, p.Name, "", map[bool]string{false: Active, true: "blocked"}[p.Disabled])
		all.add("password", p.Name, "", "set", p.Hash)
		if p.Title != "" {
			all.add("display name", p.Name, "", p.Title)
		}
	}
	for _, a := range s.Assistants {
		all.add(Account, a.Name, "assistant", Active, a.Hash, a.Title)
	}
	for _, p := range s.Passes {
		all.add("cards, tokens and sign-outs", p.User, "", "set", p)
	}
}

func (all Facts) addShares(t *sharing.Table, _ *files.Table) {
	for _, s := range t.Snapshot().Shares {
		var with []string
		if s.To.Class {
			with = append(with, "the class")
		} else if s.To.Instructor {
			with = append(with, "the instructor")
		}
		if n := len(s.To.People); n > 0 {
			with = append(with, english.Plural(n, "classmate", ""))
		}
		if with != nil {
			all.add(Share, s.Owner, s.File.Place.Path(), "shared with "+english.WordSeries(with, "and"), s.File.Ref, s.To, s.Title, s.Workflow, s.AllowUncleaned)
		}
	}
	all.add("screening playlist", "", "", english.Plural(len(t.Playlist()), "take", ""), fmt.Sprint(t.Playlist()))
}

func (all Facts) addClassroom(t *classroom.Table) {
	s := t.Snapshot()
	for _, h := range s.Handouts {
		all.add("handout", "", h.Name, "handed out", h.At)
	}
	if s.Lesson != nil {
		all.add("lesson", "", "", "set", s.Lesson)
	}
	for _, said := range s.Said {
		all.add("message", "", said.Text, "sent", said.At)
	}
	for _, h := range s.Hands {
		all.add("raised hand", h.User, "", "raised", h.At)
	}
	for _, l := range s.Looks {
		value := Off
		if l.Until > 0 {
			value = "allowed until " + utc(l.Until)
		}
		all.add("workspace viewing", l.User, "", value, len(l.Last))
	}
	for _, stored := range s.Stored {
		all.add("template", "", stored.Name, "added", stored.Changed)
	}
	for _, l := range s.Listings {
		all.add("template settings", "", l.Name, "set", l.Title, l.Position, l.Hidden, l.Form, l.Purpose, l.Settings)
	}
}

func (all Facts) addSettings(s state.Settings) {
	all.add("instructor's password", "", "", "set", s.Instructor)
	all.add("queue order", "", "", cmp.Or(s.Mode, "default"))
	if s.Class != nil {
		all.add("class mode", "", "", s.Class.Mode, s.Class.N)
	}
	for _, o := range s.Options {
		all.add("setting", "", o.Key, o.Value)
	}
	for _, q := range s.Quotas {
		all.add("limits", q.User, "", fmt.Sprintf("%d waiting, %d running, %d minutes, %s (0 is no limit)", q.Queued, q.Running, q.Minutes, humanize.Bytes(uint64(q.Bytes))), q.Bytes)
	}
	for _, b := range s.Boosts {
		all.add("priority", b.User, "", "until "+utc(b.Until))
	}
	for _, p := range s.Pauses {
		all.add("pause", "", string(p.Scope), "paused")
	}
}

func (all Facts) addOperations(t operations.Table) {
	if b := t.Ledger.Budget; b.IsSet() {
		all.add(Budget, "", "", status.Money(b.Amount, b.Currency), b.From)
	}
	costs := map[string]int64{}
	for _, r := range t.Ledger.Rentals {
		costs[r.Price.Currency] += r.Cost(r.From, r.Until)
	}
	for currency, sum := range costs {
		all.add("costs", "", currency, status.Money(sum, currency))
	}
	all.add("renting", "", "", map[bool]string{false: Off, true: "on"}[t.Renting.Settings.On], t.Renting.Settings)
	for _, r := range t.Renting.Machines {
		if r.Stage.Billable() {
			all.add("rented machine", "", r.Name, "billing")
		}
	}
	for _, step := range t.Timetable.Steps {
		all.add("timetable", "", step.Do+" on "+utc(step.At), map[bool]string{false: "planned", true: "skipped"}[step.Skipped], step.N)
	}
	all.add("ComfyUI version", "", "", cmp.Or(t.Software.Version, "default"))
	for _, p := range t.Software.Packs {
		all.add("node pack", "", p.Name, string(p.State), p.Commit, len(p.AskedBy))
	}
}
