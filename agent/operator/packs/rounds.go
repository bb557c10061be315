package packs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize/english"
)

// preview is what a machine resolves for a pack that waits: its requirements with those of its neighbours.
func preview(s operations.Software, p operations.Pack) (key string, needs []string) {
	needs = slices.Clone(p.Requirements)
	if e := cmp.Or(s.Home(p.Name), s.Environment(common)); e != nil {
		for _, pin := range operations.Without(e.Packs, p.Name) {
			needs = append(needs, cmp.Or(s.Pack(pin.Name), &operations.Pack{}).Requirements...)
		}
	}
	return fmt.Sprintf("preview %.8x", sha256.Sum256(fmt.Append(nil, needs))), needs
}

// Orders are the same for all machines.
func (d *Desk) Orders() operations.Orders {
	s := d.Operations().Software
	o := operations.Orders{Version: s.Version, Trial: s.Trial, Previews: map[string][]string{}}
	for _, e := range s.Environments {
		if e.Before = nil; len(e.Packs) > 0 {
			o.Environments = append(o.Environments, e)
		}
	}
	for _, p := range s.Packs {
		if key, needs := preview(s, p); p.State == operations.Asked && len(p.Requirements) > 0 {
			o.Previews[key] = needs
		}
	}
	return o
}

// builders are the machines that can have environments now.
func (d *Desk) builders() []world.Machine {
	return slices.DeleteFunc(d.Machines(), func(m world.Machine) bool { return m.Report.Tasks[operations.SetUp].Phase != operations.Ready })
}

// Round takes out what has broken its environment, and the nodes of empty environments out of pages.
func (d *Desk) Round(ctx context.Context) (err error) {
	all := d.Operations().Software.Environments
	for _, e := range all {
		if slices.ContainsFunc(d.builders(), func(m world.Machine) bool { return m.Report.Tasks[e.Key()].Phase == operations.Ready }) {
			d.worked[e.Number] = e.Revision // so a later failure is a machine's or a new ComfyUI's, and is shown
		}
		if lines := d.broken(e); lines != nil && d.worked[e.Number] != e.Revision {
			err = errors.Join(err, d.takeOut(ctx, e, lines))
		}
	}
	var rows []models.Worker
	d.Models(func(t *models.Table) { rows = t.Workers() })
	for _, w := range rows {
		if n := models.EnvironmentOf(w.ID); n >= 0 && n < len(all) && len(all[n].Packs) == 0 {
			err = errors.Join(err, d.Commit(ctx, &models.ForgetWorker{ID: w.ID}))
		}
	}
	return err
}

// broken is what was printed if every machine blames a pack. One machine alone may be at fault itself, or lie.
func (d *Desk) broken(e operations.Environment) (lines []string) {
	for _, m := range d.builders() {
		p := m.Report.Tasks[e.Key()]
		if p.Blames == "" || len(e.Packs) == 0 {
			return nil
		}
		lines = append([]string{p.Blames, m.Name + " says:"}, p.Lines[max(0, len(p.Lines)-6):]...)
	}
	return lines
}

// takeOut puts the commit before in the place of the blamed pack, or nothing.
func (d *Desk) takeOut(ctx context.Context, was operations.Environment, lines []string) error {
	bad := was.Packs[len(was.Packs)-1]
	if i := slices.IndexFunc(was.Packs, func(p operations.Pin) bool { return p.Name == lines[0] }); i >= 0 {
		bad = was.Packs[i]
	}
	return d.EditSoftware(cluster.ActedBy(ctx, "the workshop"), operations.DidRemove, bad.Name, func(s *operations.Software) error {
		e := s.Environment(was.Name)
		if e == nil || e.Revision != was.Revision {
			return nil
		}
		rest := operations.Without(e.Packs, bad.Name)
		for _, old := range e.Before {
			if old.Name == bad.Name && old != bad {
				rest = append(rest, old)
			}
		}
		set(s, e, rest)
		e.Before = rest // rolling back must not bring it again
		if p := s.Pack(bad.Name); p != nil {
			p.State, p.Said = operations.Broken, strings.Join(lines[1:], "\n")
		}
		return nil
	})
}

// standing is how a pack stands, in words that suit a participant too.
func (d *Desk) standing(s operations.Software, p operations.Pack) string {
	words := map[operations.PackState]string{
		operations.Reading: "being checked before instructor review", operations.Unreadable: "the repository could not be read as a node pack", operations.Asked: "waiting for instructor approval",
		operations.Declined: "declined or removed by the instructor", operations.Broken: "disabled because ComfyUI failed to start with it",
	}[p.State]
	e := s.Home(p.Name)
	switch {
	case e == nil:
		return words
	case words != "":
		return "an earlier commit is installed; new commit: " + words
	}
	switch {
	case d.offered(*e):
		return "installed; reload ComfyUI to use its nodes"
	case len(d.builders()) > 0:
		return "approved; installing"
	}
	return "approved; waiting for a GPU machine that can install node packs"
}

func (d *Desk) shown(s operations.Software, p operations.Pack) status.AskedPack {
	out := status.AskedPack{Pack: p, Words: d.standing(s, p), Into: common}
	for _, sign := range signs() {
		if slices.Contains(p.Signs, sign.code) {
			out.Does = append(out.Does, sign.words)
		}
	}
	if key, _ := preview(s, p); p.State == operations.Asked && len(p.Requirements) > 0 {
		out.Changes = []string{"waiting for a GPU machine to check which Python libraries would change"}
		for _, m := range d.builders() {
			if t, ok := m.Report.Tasks[key]; ok {
				if out.Changes = append([]string{m.Name + " reports:"}, t.Lines...); len(t.Lines) == 0 {
					out.Changes = nil
				} else if t.Blames != "" || strings.HasPrefix(t.Lines[0], "changes") {
					out.Into = p.Name
				}
			}
		}
	}
	if e := s.Home(p.Name); e != nil {
		out.Into = e.Name
	}
	return out
}

// Show adds the packs and the environments.
func (d *Desk) Show(p *status.Plan, _ status.Order) {
	s := d.Operations().Software
	for _, one := range s.Packs {
		p.Packs = append(p.Packs, d.shown(s, one))
	}
	for _, e := range s.Environments {
		line := status.Environment{Environment: e, On: []status.Task{}}
		for _, m := range d.builders() {
			if len(e.Packs) > 0 {
				line.On = append(line.On, world.Task(m.Name, m.Report.Tasks[e.Key()]))
			}
		}
		if len(e.Packs)+len(e.Before) > 0 {
			p.Environments = append(p.Environments, line)
		}
	}
}

// Concerns are packs that wait for an answer or were taken out, and environments that a machine lacks.
func (d *Desk) Concerns() (out []status.Problem) {
	s := d.Operations().Software
	var asked []string
	for _, p := range s.Packs {
		switch p.State {
		case operations.Asked:
			asked = append(asked, p.Name)
		case operations.Broken:
			what := fmt.Sprintf("node pack %q was disabled because ComfyUI failed to start with it", p.Name)
			out = append(out, status.Problem{Level: status.Warn, Short: "A node pack was disabled", What: what, Cure: cure.BrokenPack.Say(p.Name, p.Name)})
		}
	}
	if asked != nil {
		what := "node packs waiting for your review: " + cluster.Clip(strings.Join(asked, ", "), 200)
		out = append(out, status.Problem{Level: status.Warn, Short: english.Plural(len(asked), "node pack", "") + " requested", What: what, Cure: cure.AnswerPack.Say(asked[0])})
	}
	for _, m := range d.builders() {
		if i := slices.IndexFunc(s.Environments, func(e operations.Environment) bool { return m.Report.Tasks[e.Key()].Failed }); i >= 0 {
			what := fmt.Sprintf("machine %s could not install the node packs in the %s environment", m.Name, s.Environments[i].Name)
			out = append(out, status.Problem{Level: status.Warn, Short: m.Name + " is missing node packs", What: what, Cure: cure.CheckPacks.Say()})
		}
	}
	return out
}
