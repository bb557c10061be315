// Package handouts gives workflows to the class: by a button, by a command, and each step of
// a lesson by itself. It promises that a workflow brings the files that it loads, under names
// that nobody else's have, and that no run waits for it. It refuses to touch what people have
// made: where a handout stands among their documents is userdata's to say.
//
//	desk.go    hands out, at a gateway           requests.go  what the dashboard asks of any node
//	parcel.go  a workflow and what it loads      lessons.go   the instructor's runs become steps
//	png.go     the workflow in a picture
package handouts

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// Desk hands out at a node with a gateway: only those read people's files.
type Desk struct {
	Own       cluster.User // as whom the instructor works in a ComfyUI
	Tables    Tables
	Propose   peer.Proposals
	Documents *userdata.Store
	// UserFile finds a person's file by a workflow's way of naming it.
	UserFile func(u cluster.User, value string) (files.File, bool)
	Runs     *jobview.Reader
	Watch    func() Changes
	Logger   *slog.Logger
}

// At opens a Desk at this node's gateway, for other nodes too. Run must follow.
func At(cfg *config.Config, n *node.Node, g *gateway.Gateway) *Desk {
	d := &Desk{
		Own: config.OwnName(cluster.User(cfg.AdminUsername)), Tables: n.Core.Machine, Propose: n.Core.Propose, Documents: g.Documents(), UserFile: g.Media().UserFile,
		Runs: jobview.NewReader(n.Core.Mirror), Watch: func() Changes { return n.Core.Machine.Watch() }, Logger: cfg.Logger.With("component", "handouts"),
	}
	serve(n.Server, d)
	return d
}

// Tables are this node's copy of the rows. Each function lets its argument read.
type Tables interface {
	Jobs(func(*jobs.Table))
	People(func(*people.Table))
	Classroom(func(*classroom.Table))
	Catalogue() *catalogue.Table
}

// Given is what was handed out.
type Given struct {
	Number  int64    `cbor:"1,keyasint" json:"number"`
	Missing []string `cbor:"2,keyasint" json:"missing"` // files that the workflow loads and the instructor does not have
	// Problems name the nodes that open with values in the wrong fields and could not be repaired.
	Problems []string `cbor:"3,keyasint,omitempty" json:"problems,omitempty"`
	// KeysRemoved reports that the workflow had API keys, which the recipients do not get.
	KeysRemoved bool `cbor:"4,keyasint,omitempty" json:"keys_removed,omitempty"`
	// PrivateModels are the instructor's personal models that the workflow names. Recipients can't run it without them.
	PrivateModels []string `cbor:"5,keyasint,omitempty" json:"private_models,omitempty"`
}

// ask is a workflow that somebody wants to hand out: one of the instructor's, or its text.
type ask struct {
	Name     string         `cbor:"1,keyasint"` // "" = as it is called there
	Note     string         `cbor:"2,keyasint"`
	Users    []cluster.User `cbor:"3,keyasint"` // empty = everybody
	From     string         `cbor:"4,keyasint"` // path in the instructor's ComfyUI
	Workflow []byte         `cbor:"5,keyasint"` // packed
	Actor    string         `cbor:"6,keyasint"`
}

// give hands out what was asked for.
func (d *Desk) give(ctx context.Context, in ask) (out Given, err error) {
	if err := d.known(in.Users); err != nil {
		return out, err
	}
	var raw []byte
	if in.From != "" {
		raw, err = d.Documents.Workflow(ctx, d.Own, in.From)
	} else {
		raw, err = comfy.Unpack(in.Workflow)
	}
	switch {
	case cluster.CodeOf(err) == cluster.NotFound:
		return out, cluster.Errorf(cluster.NotFound, "The workflow %q is no longer in your ComfyUI. Choose another one.", strings.TrimPrefix(in.From, "workflows/"))
	case err != nil:
		return out, err
	}
	p, err := d.pack(raw)
	if err != nil {
		return out, err
	}
	h := classroom.Handout{Name: nameOf(cmp.Or(in.Name, strings.TrimPrefix(in.From, "workflows/"))), Note: in.Note, To: in.Users, Data: p.packed, Size: p.size, Inputs: p.inputs}
	done, err := d.Propose.As(in.Actor).Propose(ctx, &classroom.HandOut{Handout: h})
	if err != nil {
		return out, err
	}
	out.Missing, out.KeysRemoved = append([]string{}, p.missing...), p.keysRemoved
	_, out.Problems = saved.Repair(p.workflow)
	out.PrivateModels = d.privateModels(p.workflow)
	return out, done.Decode(&out.Number)
}

// privateModels lists the models in a saved workflow that only the instructor has.
func (d *Desk) privateModels(workflow []byte) (names []string) {
	models := d.Tables.Catalogue()
	saved.RewriteWidgets(workflow, func(_, value string) string {
		if models.Loaded(d.Own, value).Owner != "" && models.Loaded("", value).Name == "" && !slices.Contains(names, value) {
			names = append(names, value)
		}
		return value
	})
	return names
}

// nameOf is how a workflow is called in everybody's folder: those of the instructor's may
// stand in folders of their own.
func nameOf(path string) string {
	name := strings.NewReplacer("/", " - ", `\`, " - ").Replace(strings.TrimSuffix(path, ".json"))
	return cmp.Or(strings.TrimSpace(cluster.Shorten(name, classroom.MaxName)), "Workflow")
}

// known corrects the letter case of the names in all, and refuses names that nobody has.
func (d *Desk) known(all []cluster.User) (err error) {
	d.Tables.People(func(t *people.Table) {
		for i, u := range all {
			all[i] = signin.Username(t, "", u)
			if _, ok := t.Person(all[i]); !ok {
				err = cluster.Errorf(cluster.NotFound, "there is no user %q: %s", u, cure.SeeUsers.Say())
			}
		}
	})
	return err
}

// pack makes a parcel of a workflow of the instructor's, without API keys. prompts are those it was queued with.
func (d *Desk) pack(raw []byte, prompts ...[]byte) (parcel, error) {
	raw, hadKeys := d.Documents.RemoveKeys(raw, prompts...)
	p, err := pack(raw, func(value string) (files.File, bool) { return d.UserFile(d.Own, value) })
	if err != nil {
		return p, err
	}
	p.keysRemoved = hadKeys
	if p.packed = comfy.Pack(p.workflow); len(p.packed) > classroom.MaxData {
		return p, cluster.Errorf(cluster.TooLarge, "This workflow is too large to send (%d kB compressed; the limit is %d kB). This is usually caused by images pasted into nodes. Upload those images as files instead.", len(p.packed)>>10, classroom.MaxData>>10)
	}
	return p, nil
}
