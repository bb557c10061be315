// Package people is what the noun user of the command line has in common with the dashboard's
// page of people: they are added from a list, get sign-in cards, are renamed and removed. It
// promises to print each card, once, and to say who got none. It refuses to know how an agent
// is reached.
//
//	add.go  add and its preview    people.go  card, rename, remove    assistants.go  user assistant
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
	Add    add    `cmd:"" help:"Add users and print their sign-in cards. Passwords are shown only once."`
	Card   card   `cmd:"" aliases:"reset" help:"Reset users' passwords and print new sign-in cards. Passwords are shown only once."`
	Rename rename `cmd:"" help:"Change a user's display name. Their username stays the same."`
	Remove remove `cmd:"" help:"Remove a user and cancel their jobs. Their files are kept, and can be restored by adding them again."`
}

type card struct {
	Names []cluster.User `arg:"" optional:"" name:"username" help:"Usernames."`
	All   bool           `help:"Create new cards for every user who can sign in."`
	Keep  bool           `help:"Keep the current passwords and create only new sign-in links."`
}

// Validate asks for one of both.
func (u *card) Validate() error {
	if (len(u.Names) == 0) != u.All {
		return errors.New("specify either usernames or --all")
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
	printCard := screen.Card
	if _, assistant := in.(roster.Person); assistant {
		printCard = screen.AssistantCard
	}
	var wrong []error
	// In the first release, user add printed name and password at the top level, and scripts still read them.
	answer := struct {
		roster.Cards
		Name     cluster.User `json:"name,omitempty"`
		Password string       `json:"password,omitempty"`
	}{Cards: out}
	_, adding := in.(roster.List)
	if adding && len(out.Cards) == 1 && out.Cards[0].Error == "" {
		answer.Name, answer.Password = out.Cards[0].User, out.Cards[0].Password
	}
	err := a.Show(answer, func(w io.Writer) {
		for _, c := range out.Cards {
			if c.Error == "" {
				printCard(w, strings.TrimSuffix(c.Title+" · "+c.Course, " · "), string(c.User), c.Password, c.URL)
			}
		}
		for _, line := range remarks(out) {
			fmt.Fprintln(w, line)
		}
	})
	for _, c := range out.Cards {
		if c.Error != "" {
			wrong = append(wrong, errors.New(c.Error))
		}
	}
	if added := len(out.Cards) - len(wrong); adding && added > 0 && len(wrong) > 0 {
		wrong = append(wrong, fmt.Errorf("everyone else was added (%d of %d)", added, len(out.Cards)))
	}
	return errors.Join(append(wrong, err)...)
}

type rename struct {
	Name  cluster.User `arg:"" name:"username" help:"Username."`
	Title string       `arg:"" optional:"" name:"display-name" help:"New display name. Omit it to show the username instead."`
}

// Run renames them.
func (u *rename) Run(ctx context.Context, a Agent) error {
	said := map[string]any{"user": u.Name, "title": u.Title}
	if err := a.Ask(ctx, "/api/rename", said, nil); err != nil {
		return err
	}
	return a.Told(said, "%s is now shown as %s", u.Name, cmp.Or(u.Title, string(u.Name)))
}

type remove struct {
	Name  cluster.User `arg:"" name:"username" help:"Username."`
	Files bool         `help:"Also delete all their workflows, settings, uploads and results. This cannot be undone."`
	Yes   bool         `short:"y" help:"Skip the confirmation prompt for --files. Required with --files in scripts."`
}

// Run removes them. Only what cannot be undone is asked about.
func (u *remove) Run(ctx context.Context, a Agent) error {
	said, what := map[string]any{"user": u.Name, "files": u.Files}, "; their files are kept"
	if u.Files {
		what = " and all their files"
	}
	if u.Files && !u.Yes {
		if err := a.Sure(fmt.Sprintf("Permanently remove %s%s?", u.Name, what)); err != nil {
			return err
		}
	}
	if err := a.Ask(ctx, "/api/remove", said, nil); err != nil {
		return err
	}
	return a.Told(said, "removed %s%s", u.Name, what)
}
