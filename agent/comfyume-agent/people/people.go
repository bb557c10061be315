// Package people is what the noun user of the command line has in common with the dashboard's
// page of people: they are added from a list, get sign-in cards, are renamed and removed. It
// promises to print each card, once, and to say who got none. It refuses to know how an agent
// is reached.
//
//	people.go  add, card, rename, remove
package people

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

// Agent is the one that commands talk to, and the terminal that they answer at.
type Agent interface {
	// Ask posts in and reads the answer into out, for as long as that takes.
	Ask(ctx context.Context, path string, in, out any) error
	// Told answers with v as JSON, or with a sentence; Show with v, or with what write writes.
	Told(v any, format string, args ...any) error
	Show(v any, write func(io.Writer)) error
	// Sure asks whether to go on, and is an error if not.
	Sure(question string) error
}

// Commands of the noun.
type Commands struct {
	Add    add    `cmd:"" help:"Add people and print their sign-in cards, once."`
	Card   card   `cmd:"" aliases:"reset" help:"Make new passwords and sign-in cards for people and print them, once."`
	Rename rename `cmd:"" help:"Say how people call somebody. Their sign-in name stays."`
	Remove remove `cmd:"" help:"Remove a person: their jobs end, what they stored is kept until somebody of that name is added again."`
}

type add struct {
	Name   cluster.User `arg:"" optional:"" help:"Sign-in name of one person."`
	Count  int          `placeholder:"N" help:"Add this many, with the next free numbers."`
	File   []byte       `type:"filecontent" placeholder:"FILE" help:"Add everybody in this list, a name a line, as pasted from anywhere; - is standard input."`
	Prefix string       `help:"What the numbered names begin with, if not as usual."`
}

// Validate asks for somebody.
func (u *add) Validate() error {
	if u.Name == "" && u.Count <= 0 && u.File == nil {
		return errors.New("give a name, or --count, or --file")
	}
	return nil
}

// Run adds them.
func (u *add) Run(ctx context.Context, a Agent) error {
	in := roster.List{People: []roster.Person{{Name: u.Name}}, Count: u.Count, Prefix: u.Prefix}
	for line := range strings.Lines(string(u.File)) {
		in.People = append(in.People, roster.Person{Title: line})
	}
	return cards(ctx, a, "/api/people", in)
}

type card struct {
	Names []cluster.User `arg:"" optional:"" name:"name" help:"Whose."`
	All   bool           `help:"Of everybody who may sign in."`
	Keep  bool           `help:"Leave the passwords as they are and make new links only."`
}

// Validate asks for one of both.
func (u *card) Validate() error {
	if (len(u.Names) == 0) != u.All {
		return errors.New("give names, or --all")
	}
	return nil
}

// Run makes the cards.
func (u *card) Run(ctx context.Context, a Agent, v status.View) error {
	for _, p := range v.People {
		if u.All && !p.Disabled {
			u.Names = append(u.Names, p.Name)
		}
	}
	return cards(ctx, a, "/api/cards", roster.Wish{Users: u.Names, Keep: u.Keep})
}

// cards asks for sign-in cards and prints them. It fails if somebody got none.
func cards(ctx context.Context, a Agent, path string, in any) error {
	var out roster.Cards
	if err := a.Ask(ctx, path, in, &out); err != nil {
		return err
	}
	var wrong []error
	// In the first release, user add printed name and password at the top level, and scripts still read them.
	answer := struct {
		roster.Cards
		Name     cluster.User `json:"name,omitempty"`
		Password string       `json:"password,omitempty"`
	}{Cards: out}
	if _, adding := in.(roster.List); adding && len(out.Cards) == 1 && out.Cards[0].Error == "" {
		answer.Name, answer.Password = out.Cards[0].User, out.Cards[0].Password
	}
	err := a.Show(answer, func(w io.Writer) {
		for _, c := range out.Cards {
			if c.Error == "" {
				screen.Card(w, c.Title, string(c.User), c.Password, c.URL)
			}
		}
	})
	for _, c := range out.Cards {
		if c.Error != "" {
			wrong = append(wrong, errors.New(c.Error))
		}
	}
	return errors.Join(append(wrong, err)...)
}

type rename struct {
	Name  cluster.User `arg:"" help:"Whom."`
	Title string       `arg:"" optional:"" help:"How people call them; leave it out for their sign-in name."`
}

// Run renames them.
func (u *rename) Run(ctx context.Context, a Agent) error {
	said := map[string]any{"user": u.Name, "title": u.Title}
	if err := a.Ask(ctx, "/api/rename", said, nil); err != nil {
		return err
	}
	return a.Told(said, "%s is called %s", u.Name, cmp.Or(u.Title, string(u.Name)))
}

type remove struct {
	Name  cluster.User `arg:"" help:"Whom."`
	Files bool         `help:"Also remove everything that they stored: workflows, settings, uploads, results. This cannot be undone."`
	Yes   bool         `short:"y" help:"Do not ask before acting. Scripts need this."`
}

// Run removes them. Only what cannot be undone is asked about.
func (u *remove) Run(ctx context.Context, a Agent) error {
	said, what := map[string]any{"user": u.Name, "files": u.Files}, "; what they stored is kept"
	if u.Files {
		what = " and everything that they stored"
	}
	if u.Files && !u.Yes {
		if err := a.Sure(fmt.Sprintf("Remove %s%s, for good?", u.Name, what)); err != nil {
			return err
		}
	}
	if err := a.Ask(ctx, "/api/remove", said, nil); err != nil {
		return err
	}
	return a.Told(said, "removed %s%s", u.Name, what)
}
