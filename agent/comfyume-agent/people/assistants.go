package people

import (
	"context"
	"fmt"
	"io"

	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster"
)

// Reader is an Agent that can also make GET requests.
type Reader interface {
	Agent
	Get(ctx context.Context, path string, out any) error
}

// Assistants are the commands of user assistant.
type Assistants struct {
	Ls     listAssistants  `cmd:"" help:"List assistants."`
	Add    addAssistant    `cmd:"" help:"Add an assistant and print their sign-in card. The password is shown only once."`
	Reset  resetAssistant  `cmd:"" help:"Reset an assistant's password, sign them out and print a new sign-in card."`
	Remove removeAssistant `cmd:"" help:"Remove an assistant and sign them out immediately."`
}

type listAssistants struct{}

// Run prints one assistant per line.
func (listAssistants) Run(ctx context.Context, a Reader) error {
	var out roster.Assistants
	if err := a.Get(ctx, "/api/assistants", &out); err != nil {
		return err
	}
	if len(out.Assistants) == 0 {
		return a.Told(out, "no assistants")
	}
	return a.Show(out, func(w io.Writer) {
		_, _ = fmt.Fprintln(w, "USERNAME\tNAME")
		for _, one := range out.Assistants {
			_, _ = fmt.Fprintf(w, "%s\t%s\n", one.Name, one.Title)
		}
	})
}

type addAssistant struct {
	Title    string       `arg:"" name:"display-name" help:"The name that participants see, in quotes."`
	Username cluster.User `placeholder:"USERNAME" help:"Username. Default: their first name."`
}

// Run adds the assistant.
func (c *addAssistant) Run(ctx context.Context, a Agent) error {
	return cards(ctx, a, "/api/assistants", roster.Person{Name: c.Username, Title: c.Title})
}

type resetAssistant struct {
	Name cluster.User `arg:"" name:"assistant" help:"The assistant's username."`
}

// Run replaces the password and the card.
func (c *resetAssistant) Run(ctx context.Context, a Agent) error {
	return cards(ctx, a, "/api/assistants/reset", roster.Person{Name: c.Name})
}

type removeAssistant struct {
	Name cluster.User `arg:"" name:"assistant" help:"The assistant's username."`
}

// Run removes the assistant.
func (c *removeAssistant) Run(ctx context.Context, a Agent) error {
	who := map[string]any{"name": c.Name}
	if err := a.Ask(ctx, "/api/assistants/remove", who, nil); err != nil {
		return err
	}
	return a.Told(who, "removed the assistant %s", c.Name)
}
