package roster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/classlist"
	"github.com/ahelme/comfyume/cluster"
)

// Decisions about a name, in List.Returning and List.Choices.
const (
	ChoiceRestore = "restore" // give them the removed account and its files
	ChoiceNew     = "new"     // give them an empty account
	ChoiceSkip    = "skip"    // leave them out
	ChoiceAdd     = "add"     // add them although someone else has the same name
)

// Preview describes the result of adding a List, without changing anything.
type Preview struct {
	classlist.Report
	People []Planned      `json:"people"`
	Unused []cluster.User `json:"unused,omitempty"` // default accounts that would still be unused
}

// Planned describes the planned action for one person.
type Planned struct {
	Line     int          `json:"line,omitempty"`
	Title    string       `json:"title"`
	User     cluster.User `json:"user"`
	Reused   bool         `json:"reused,omitempty"`   // User is an unused default account
	Restored bool         `json:"restored,omitempty"` // User was removed, and gets their files back
	Skipped  bool         `json:"skipped,omitempty"`
	Removed  []Removed    `json:"removed,omitempty"` // accounts that may be theirs
	Error    string       `json:"error,omitempty"`
	Key      string       `json:"key,omitempty"` // in List.Choices
	// SameName says that they are only added with ChoiceAdd, because the name is taken.
	SameName bool `json:"same_name,omitempty"`

	detail    string // see classlist.List.Details
	namesakes int    // different people with this name earlier in the list
	repeats   bool   // the same person is earlier in the list
}

// titled is the display name in one line of text.
func titled(line string) string { return classlist.CleanSingle(line) }

// preview decides each person's account, and changes nothing.
func (r *Roster) preview(_ context.Context, in List) (Preview, error) {
	if !slices.Contains([]string{"", ChoiceRestore, ChoiceNew}, in.Returning) {
		return Preview{}, cluster.Errorf(cluster.Invalid, "returning must be %q or %q", ChoiceRestore, ChoiceNew)
	}
	if len(in.File) > 0 && in.Text != "" {
		return Preview{}, cluster.Errorf(cluster.Invalid, "Send either a file or text, not both.")
	}
	list, err := classlist.Read(append(in.File, in.Text...), in.Columns)
	if err != nil {
		return Preview{}, err
	}
	out := Preview{Report: list.Report, People: []Planned{}}
	for _, one := range in.People {
		if p := (Planned{User: cluster.User(strings.TrimSpace(string(one.Name))), Title: titled(one.Title)}); p.User != "" || p.Title != "" {
			out.People = append(out.People, p)
		}
	}
	for i, e := range list.Names {
		out.People = append(out.People, Planned{Line: e.Line, Title: e.Name, detail: list.Details[i]})
	}
	if n := len(out.People) + min(max(in.Count, 0), 1<<30); n > most {
		return Preview{}, tooMany(n)
	}
	out.People = append(out.People, make([]Planned, max(in.Count, 0))...)
	a := r.accounts()
	for i := range out.People {
		p := &out.People[i]
		earlier := withSameName(out.People[:i], *p)
		if p.Key = p.Title; len(earlier) > 0 {
			p.Key = fmt.Sprintf("%s #%d", p.Title, len(earlier)+1)
		}
		repeated := slices.IndexFunc(earlier, func(other Planned) bool { return strings.EqualFold(other.detail, p.detail) })
		if p.SameName = repeated >= 0 && p.User == ""; p.SameName && !addsNamesake(in.Choices[p.Key]) {
			p.repeats = true
			if first := earlier[repeated]; p.Line == 0 { // Each of List.People gets a card.
				p.Error = fmt.Sprintf("%s is already on this list as %s.", p.Title, cmp.Or(string(first.User), first.Title))
			} else {
				p.Skipped, out.Notes = true, append(out.Notes, repeatNote(first, *p))
			}
			continue
		}
		earlier = slices.DeleteFunc(earlier, func(other Planned) bool { return other.Skipped || other.repeats })
		p.namesakes = len(earlier)
		if r.plan(a, p, in); len(earlier) > 0 && p.Error == "" && !p.Skipped {
			out.Notes = append(out.Notes, namesakeNote(append(earlier, *p)))
		}
		if p.Restored && len(a.gone[lower(p.User)]) == 0 {
			out.Notes = append(out.Notes, fmt.Sprintf("The username %s already holds recovered work. Only give it to the person who made that work.", p.User))
		}
		if p.Error == "" && !p.Skipped && !p.Restored && len(a.gone[lower(p.User)]) > 0 {
			out.Notes = append(out.Notes, fmt.Sprintf("The username %s has been used before, so its new owner could inherit files on a GPU machine.", p.User))
		}
	}
	out.Unused = a.unused
	return out, nil
}

func tooMany(n int) error {
	return cluster.Errorf(cluster.Invalid, "This request is for %d people, but the limit is %d at a time.", n, most)
}

// addsNamesake reports whether a choice about one person adds them although their name is taken.
func addsNamesake(choice string) bool {
	return choice == ChoiceAdd || choice == ChoiceNew || strings.HasPrefix(choice, ChoiceRestore+":")
}

// plan gives p a username and claims it in a, or says why they can't be added.
func (r *Roster) plan(a *accounts, p *Planned, in List) {
	key, choice := classlist.Key(p.Title), cmp.Or(in.Choices[p.Key], in.Returning)
	// The first person with a name is taken to own the first account with it, and so on.
	exists := p.User == "" && p.namesakes < len(a.called[key])
	p.SameName = p.SameName || exists
	switch {
	case choice == ChoiceSkip:
		p.Skipped = true
		return
	case p.User != "":
		p.Error = a.planUsername(p, choice, r.cfg.Tables.HoldsWork(p.User))
	case choice == ChoiceAdd && p.SameName:
		p.Error = a.planReturn(p, ChoiceNew) // It lists the removed accounts that could be chosen instead.
	case p.SameName && addsNamesake(in.Choices[p.Key]):
		p.Error = a.planReturn(p, choice)
	case exists:
		p.Error = fmt.Sprintf("%s is already in the workshop as %s. If this is a different person, select them in the Add people dialog.", p.Title, a.called[key][p.namesakes])
	case p.Title != "":
		p.Error = a.planReturn(p, choice)
	}
	if p.Error != "" {
		return
	}
	prefix := cmp.Or(in.Prefix, r.cfg.Prefix)
	if p.User == "" && p.Title != "" && !in.KeepUnused && prefix == r.cfg.Prefix && len(a.unused) > 0 {
		p.User, p.Reused, a.unused = a.unused[0], true, a.unused[1:]
	}
	for n := 1; p.User == ""; n++ {
		u := cluster.User(fmt.Sprintf("%s%03d", prefix, n))
		if a.taken[lower(u)] == "" && a.gone[lower(u)] == nil && !a.archived[lower(u)] && lower(u) != lower(r.cfg.Instructor) && !r.cfg.Tables.HoldsWork(u) {
			p.User = u
		}
	}
	checked := p.User
	if !p.Restored && lower(checked) == lower(r.cfg.Instructor) {
		checked = r.cfg.Instructor
	}
	if err := config.CheckName(checked, r.cfg.Instructor); err != nil {
		p.Error = cluster.MessageOf(err)
		return
	}
	a.taken[lower(p.User)] = p.User
	a.removed = slices.DeleteFunc(a.removed, func(old Removed) bool { return old.User == p.User })
}

// planUsername checks a username that the instructor chose. The exact username of a removed
// account restores it, and one without an account gets any work that was recovered under it.
func (a *accounts) planUsername(p *Planned, choice string, holdsWork bool) (problem string) {
	u, gone := a.taken[lower(p.User)], a.gone[lower(p.User)]
	exact := false
	for _, old := range gone {
		exact = exact || old.Name == p.User
	}
	switch {
	case a.assistants[lower(p.User)]:
		return fmt.Sprintf("%s already exists as an assistant. Choose another username.", u)
	case u == p.User || u != "" && !exact:
		return fmt.Sprintf("%s already exists.", u)
	case len(gone) == 0 && holdsWork && choice == ChoiceNew:
		return fmt.Sprintf("%s holds someone's recovered work. Choose another username.", p.User)
	case len(gone) == 0:
		p.Restored = holdsWork
		return ""
	case choice == ChoiceNew:
		return fmt.Sprintf("%s belongs to a removed account. Choose another username.", gone[0].Name)
	case !exact && (choice != ChoiceRestore || len(gone) > 1):
		return fmt.Sprintf("%s was removed. Add that exact username to restore the account, or choose another.", gone[0].Name)
	case !exact:
		p.User = gone[0].Name
	}
	p.Restored = slices.ContainsFunc(a.removed, func(old Removed) bool { return old.User == p.User })
	return ""
}

// planReturn applies the instructor's decision about someone who has a removed account's name.
func (a *accounts) planReturn(p *Planned, choice string) (problem string) {
	var names []string
	for _, old := range a.removed {
		if classlist.Key(cmp.Or(old.Title, string(old.User))) == classlist.Key(p.Title) {
			p.Removed, names = append(p.Removed, old), append(names, string(old.User))
		}
	}
	if len(names) == 0 || choice == ChoiceNew {
		return ""
	}
	for _, old := range p.Removed {
		if choice == ChoiceRestore+":"+string(old.User) || choice == ChoiceRestore && len(names) == 1 {
			p.User, p.Restored = old.User, true
			return ""
		}
	}
	return fmt.Sprintf("Someone called %s was removed, and their files were kept (%s). Choose whether to restore that account or create a new one.", p.Title, strings.Join(names, ", "))
}
