package roster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/passphrase"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Assistants is the list of assistants.
type Assistants struct {
	Assistants []people.Assistant `json:"assistants"`
}

func (r *Roster) assistants(context.Context, struct{}) (Assistants, error) {
	out := Assistants{[]people.Assistant{}}
	r.cfg.Tables.People(func(t *people.Table) { out.Assistants = append(out.Assistants, t.Assistants()...) })
	return out, nil
}

func (r *Roster) addAssistant(ctx context.Context, in Person) (Cards, error) {
	title := titled(in.Title)
	name := cmp.Or(in.Name, r.suggestUsername(title))
	if err := r.checkAssistantName(name); err != nil {
		return Cards{}, err
	}
	return r.assistantCard(ctx, &people.PutAssistant{Name: name, Title: title, New: true})
}

func (r *Roster) resetAssistant(ctx context.Context, in Person) (Cards, error) {
	return r.assistantCard(ctx, &people.PutAssistant{Name: in.Name})
}

func (r *Roster) removeAssistant(ctx context.Context, in Person) (struct{}, error) {
	return struct{}{}, cluster.Commit(ctx, r.cfg.Propose, &people.RemoveAssistant{Name: in.Name})
}

// checkAssistantName refuses the usernames that the table can't know are reserved.
func (r *Roster) checkAssistantName(u cluster.User) error {
	if lower(u) == lower(r.cfg.Instructor) || lower(u) == lower(config.OwnName(r.cfg.Instructor)) {
		return cluster.Errorf(cluster.Invalid, "The username %s is reserved for the instructor. Choose another one.", u)
	}
	if !r.isTaken(u) && r.cfg.Tables.HoldsWork(u) {
		return cluster.Errorf(cluster.Conflict, "The username %s holds a participant's recovered work. Choose another one.", u)
	}
	return config.CheckName(u, r.cfg.Instructor)
}

// suggestUsername returns the first name in lower case, numbered if it is taken.
func (r *Roster) suggestUsername(title string) (u cluster.User) {
	const maxFirstName = 32
	first, _, _ := strings.Cut(strings.ToLower(title), " ")
	if !cluster.User(first).Valid() || len(first) > maxFirstName {
		first = "assistant"
	}
	u = cluster.User(first)
	for n := 2; r.isTaken(u) || r.checkAssistantName(u) != nil; n++ {
		u = cluster.User(fmt.Sprint(first, n))
	}
	return u
}

func (r *Roster) isTaken(u cluster.User) (taken bool) {
	r.cfg.Tables.People(func(t *people.Table) { taken = t.Taken(u) })
	return taken
}

// assistantCard commits put with a new password and card.
func (r *Roster) assistantCard(ctx context.Context, put *people.PutAssistant) (Cards, error) {
	address, err := r.cfg.Door()
	if err != nil {
		return Cards{}, err
	}
	card := Card{Password: passphrase.New()}
	if put.Hash, err = signin.HashPassword(card.Password); err != nil {
		return Cards{}, err
	}
	var link string
	link, put.Card = signin.NewCard(time.Now())
	if err := cluster.Commit(ctx, r.cfg.Propose, put); err != nil {
		return Cards{}, err
	}
	r.cfg.Tables.People(func(t *people.Table) {
		a, _ := t.Assistant(put.Name)
		card.User, card.Title, card.URL = cmp.Or(a.Name, put.Name), a.Title, address+"/s/"+link
	})
	return Cards{Cards: []Card{card}}, nil
}
