// Package roster is who is in the workshop, for an instructor without a terminal: people are
// added from a list, get sign-in cards, are renamed and removed. It promises that what cannot
// be done for one is said for them and the rest goes on, that a password or a link is told
// once, to whoever asked, and that who is new never gets what somebody removed had stored. It
// refuses to know how a card looks.
package roster

import (
	"context"
	"errors"
	"io"
	"net/http"
	"runtime"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/classlist"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/passphrase"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Config of a Roster.
type Config struct {
	Tables     *state.Machine // nil on a node that holds no table: it refuses all
	Propose    cluster.Proposer
	Door       func() (string, error) // how a gateway of the workshop is reached
	Instructor cluster.User           // whose name nobody else gets
	Prefix     string                 // of numbered names
	// Generated lists the default accounts that this machine created. Nil means none.
	Generated func() []cluster.User
}

// Roster answers the requests.
type Roster struct {
	cfg    Config
	adding sync.Mutex // keeps two lists from claiming the same unused account
}

// Operations returns those for participants' and assistants' accounts.
func Operations(cfg Config) api.Table {
	r, staff := &Roster{cfg: cfg}, api.Instructor("manage assistants")
	return api.Table{
		api.Op("people.add", "POST /api/people", api.Accounts, api.Decoded(readList, r.add),
			"Add participants, and return their sign-in cards.", &people.GiveCard{}, &people.Call{}, &people.Remove{}),
		api.Op("people.preview", "POST /api/people/preview", api.Accounts, api.Decoded(readList, r.preview), "Say what adding a class list would do."),
		api.Op("people.cards", "POST /api/cards", api.Passes, api.JSON(r.cards), "Create new sign-in cards, with new passwords unless keep is set.", &people.GiveCard{}),
		api.Op("people.rename", "POST /api/rename", api.Accounts, api.JSON(r.rename), "Change a display name.", &people.Call{}).Needs("user"),
		api.Op("people.remove", "POST /api/remove", api.Accounts, api.JSON(r.remove), "Remove a participant, and optionally their files.", &people.Remove{}, &state.SetPause{}).Needs("user"),
		api.Op("assistants.list", "GET /api/assistants", staff, api.JSON(r.assistants), "List the assistants."),
		api.Op("assistants.add", "POST /api/assistants", staff, api.JSON(r.addAssistant), "Add an assistant. The title, which is their display name, is required.", &people.PutAssistant{}),
		api.Op("assistants.reset", "POST /api/assistants/reset", staff, api.JSON(r.resetAssistant), "Give an assistant a new password and card.", &people.PutAssistant{}).Needs("name"),
		api.Op("assistants.remove", "POST /api/assistants/remove", staff, api.JSON(r.removeAssistant), "Remove an assistant.", &people.RemoveAssistant{}).Needs("name"),
	}.Requiring(func(context.Context) error {
		if cfg.Tables == nil {
			return cluster.Errorf(cluster.Forbidden, "this is a GPU-only machine, so it cannot change the workshop; use a server instead (%s)", cure.SeeNodes.Say())
		}
		return nil
	})
}

// most is how many people one request may be about: their passwords take a slow machine half
// a minute.
const most = 200

// MaxFile is the size limit of a class list, in bytes.
const MaxFile = classlist.MaxBytes

// Person is somebody to add. A title is read as people paste it; without a name they get the
// next free number.
type Person struct {
	Title string       `json:"title"`
	Name  cluster.User `json:"name"`
}

// List is the people to add, and how many more whose names are not known yet. Prefix is of
// their numbered names, "" = as usual.
type List struct {
	People []Person `json:"people"`
	Count  int      `json:"count,omitempty"`
	Prefix string   `json:"prefix,omitempty"`

	// A class list, as text or as the bytes of a file, and optionally the columns that make up a name.
	Text    string `json:"text,omitempty"`
	File    []byte `json:"file,omitempty"`
	Columns []int  `json:"columns,omitempty"`
	// Returning is "restore" or "new" for everyone who has a removed account's name.
	// Choices overrides it by display name, and also takes "skip", "add" and
	// "restore:USERNAME". For a name that is listed more than once, use its key from the preview.
	Returning string            `json:"returning,omitempty"`
	Choices   map[string]string `json:"choices,omitempty"`
	// Named people take over unused default accounts, unless KeepUnused is set.
	KeepUnused   bool `json:"keep_unused,omitempty"`
	RemoveUnused bool `json:"remove_unused,omitempty"` // remove those that are left
}

// Wish says who gets new cards, and whether their passwords stay.
type Wish struct {
	Users []cluster.User `json:"users"`
	Keep  bool           `json:"keep,omitempty"`
}

// Card is what a sign-in card says, or why there is none.
type Card struct {
	User     cluster.User `json:"user"`
	Title    string       `json:"title"` // how people call them
	Password string       `json:"password"`
	URL      string       `json:"url"` // signs them in, see signin.NewCard
	Error    string       `json:"error"`
	Restored bool         `json:"restored,omitempty"` // a removed account, with its files
	Course   string       `json:"course,omitempty"`   // its title
}

// Cards answers a List and a Wish, in their order.
type Cards struct {
	Cards []Card `json:"cards"`
	classlist.Report
	Removed []cluster.User `json:"removed,omitempty"` // unused default accounts
}

// readList has a higher limit than other requests, because a List can hold a file.
func readList(w http.ResponseWriter, req *http.Request) (in List, _ error) {
	raw, err := io.ReadAll(http.MaxBytesReader(w, req.Body, 2*MaxFile))
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return in, classlist.ErrTooLarge
	}
	if err != nil {
		return in, cluster.Errorf(cluster.Invalid, "invalid request: it is incomplete")
	}
	err = site.Unmarshal(raw, &in)
	return in, err
}

func (r *Roster) add(ctx context.Context, in List) (Cards, error) {
	if err := CheckCourse(r.cfg.Tables); err != nil {
		return Cards{}, err
	}
	r.adding.Lock()
	defer r.adding.Unlock()
	plan, err := r.preview(ctx, in)
	switch {
	case err != nil:
		return Cards{}, err
	case plan.Question != "":
		return Cards{}, cluster.Errorf(cluster.Invalid, "%s No one was added.", plan.Question)
	case len(plan.People) == 0 && len(plan.Skipped) > 0:
		s := plan.Skipped[len(plan.Skipped)-1]
		return Cards{}, cluster.Errorf(cluster.Invalid, "No names were found in the list. Line %d was skipped (%s): %s", s.Line, s.Reason, s.Text)
	}
	var cards []Card
	reused := map[cluster.User]bool{}
	for _, p := range plan.People {
		if !p.Skipped {
			cards = append(cards, Card{User: p.User, Title: p.Title, Error: p.Error, Restored: p.Restored})
			reused[p.User] = reused[p.User] || p.Reused
		}
	}
	out, err := r.give(ctx, cards, func(c Card, hash string, link people.Pass) []cluster.Command {
		if reused[c.User] {
			return []cluster.Command{&people.Call{Name: c.User, Title: c.Title}, &people.GiveCard{Name: c.User, Hash: hash, Card: link}}
		}
		return []cluster.Command{&people.GiveCard{Name: c.User, New: true, Title: c.Title, Hash: hash, Card: link}}
	}, false)
	if err != nil {
		return Cards{}, err
	}
	out.Report = classlist.Report{Skipped: plan.Skipped, Notes: plan.Notes}
	if in.RemoveUnused {
		r.removeUnused(ctx, &out)
	}
	return out, nil
}

// removeUnused removes the unused default accounts. A failure is only a note, because the new
// passwords must still reach the instructor.
func (r *Roster) removeUnused(ctx context.Context, out *Cards) {
	for _, u := range r.accounts().unused {
		if _, err := r.remove(ctx, removal{User: u}); err != nil {
			out.Notes = append(out.Notes, "Some unused accounts couldn't be removed: "+cluster.MessageOf(err))
			return
		}
		out.Removed = append(out.Removed, u)
	}
}

func (r *Roster) cards(ctx context.Context, in Wish) (Cards, error) {
	if len(in.Users) > most {
		return Cards{}, tooMany(len(in.Users))
	}
	for i, u := range in.Users {
		in.Users[i] = r.username(u)
	}
	cards := make([]Card, len(in.Users))
	r.cfg.Tables.People(func(t *people.Table) {
		for i, u := range in.Users {
			p, known := t.Person(u)
			cards[i] = Card{User: u, Title: p.Called()}
			if !known {
				cards[i].Error = "No one in the workshop has this username."
			} else if p.Disabled {
				cards[i].Error = p.Called() + " is blocked. Unblock them first."
			}
		}
	})
	return r.give(ctx, cards, func(c Card, hash string, link people.Pass) []cluster.Command {
		return []cluster.Command{&people.GiveCard{Name: c.User, Hash: hash, Card: link}}
	}, in.Keep)
}

// give makes the cards that nothing speaks against. Whoever was faster with another change
// of the same person wins, and the card says so.
func (r *Roster) give(ctx context.Context, cards []Card, command func(Card, string, people.Pass) []cluster.Command, keep bool) (Cards, error) {
	door, err := r.cfg.Door()
	if err != nil {
		return Cards{}, err
	}
	passwords := make([]string, len(cards))
	for i, c := range cards {
		if c.Error == "" && !keep {
			passwords[i] = passphrase.New()
		}
	}
	hashes, err := signin.HashAll(ctx, passwords, runtime.GOMAXPROCS(0)/2) // the gateway goes on beside it
	if err != nil {
		return Cards{}, err
	}
	var cmds []cluster.Command
	links := make([]people.Pass, len(cards))
	for i := range cards {
		if c := &cards[i]; c.Error == "" {
			var text string
			text, links[i] = signin.NewCard(time.Now())
			c.Password, c.URL, c.Course = passwords[i], door+"/s/"+text, r.cfg.Tables.Course().Title
			cmds = append(cmds, command(*c, hashes[i], links[i])...)
		}
	}
	if len(cmds) == 0 {
		return Cards{Cards: cards}, nil
	}
	if out, err := r.cfg.Propose.Propose(ctx, cmds...); err != nil && out.Index == 0 { // else an entry was made, and the last of it was refused
		return Cards{}, err
	}
	r.cfg.Tables.People(func(t *people.Table) {
		for i, c := range cards {
			if p, _ := t.Person(c.User); c.Error == "" {
				cards[i].Title = p.Called()
			}
			if _, _, given := t.Card(links[i].ID); c.Error == "" && !given {
				cards[i] = Card{User: c.User, Title: c.Title, Error: "Someone else just changed this account. Try again."}
			}
		}
	})
	return Cards{Cards: cards}, nil
}

type renaming struct {
	User  cluster.User `json:"user"`
	Title string       `json:"title"`
}

func (r *Roster) rename(ctx context.Context, in renaming) (struct{}, error) {
	return struct{}{}, cluster.Commit(ctx, r.cfg.Propose, &people.Call{Name: r.username(in.User), Title: titled(in.Title)})
}

type removal struct {
	User  cluster.User `json:"user"`
	Files bool         `json:"files"`
}

// remove takes somebody out in one entry: what they had queued ends, nothing waits for them
// or speaks of them any more, and with Files nothing of theirs is left.
func (r *Roster) remove(ctx context.Context, in removal) (struct{}, error) {
	u, known, assistant := r.username(in.User), false, false
	r.cfg.Tables.People(func(t *people.Table) {
		_, known = t.Person(u)
		known = known || in.Files && t.Gone(u)
		_, assistant = t.Assistant(u)
	})
	if !known && assistant {
		return struct{}{}, cluster.Errorf(cluster.NotFound, "%s is an assistant, not a participant. Remove them from the list of assistants instead.", u)
	}
	if !known {
		return struct{}{}, cluster.Errorf(cluster.NotFound, "there is no user %q: %s", u, cure.SeeUsers.Say())
	}
	cmds := []cluster.Command{&jobs.Clear{User: u, All: in.Files, Reason: jobs.Because(jobs.WhyCancelled, cluster.Actor(ctx))}}
	if _, held := r.cfg.Tables.Settings().Paused(state.PauseUser(u)); held {
		cmds = append(cmds, &state.SetPause{Scope: state.PauseUser(u), Undo: true})
	}
	r.cfg.Tables.Classroom(func(t *classroom.Table) {
		if _, up := t.Hand(u); up {
			cmds = append(cmds, &classroom.RaiseHand{User: u, Undo: true})
		}
	})
	if in.Files {
		cmds = append(cmds, &files.Clear{User: u})
	}
	_, err := r.cfg.Propose.Propose(ctx, append(cmds, &people.Remove{Name: u, Files: in.Files})...)
	return struct{}{}, err
}
