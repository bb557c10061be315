package models

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// AtGateway returns a gateway's part, which runs until ctx ends.
func (m *Models) AtGateway(now func() *templates.Set) func(context.Context) error {
	return func(ctx context.Context) error {
		var entered *templates.Set
		var enteredAt uint32 // the data format: a newer one may store more
		tried, asked := map[cluster.Ref]time.Time{}, map[notedLink]time.Time{}
		active := func(work func()) func() {
			return func() {
				if !m.node.StandingBy(m.node.Self.ID) {
					work()
				}
			}
		}
		m.rounds(ctx, func() {
			if m.node.StandingBy(m.node.Self.ID) {
				entered = nil
			} else if set, level := now(), m.node.Core.Machine.Level(); (set != entered || level != enteredAt) && m.enter(ctx, set) == nil {
				entered, enteredAt = set, level
			}
		}, active(func() { m.keepAll(ctx, tried) }), active(func() { m.linkFromNotes(ctx, now(), asked) }))
		return nil
	}
}

// enter writes into the catalogue the models of the templates, both required and optional.
func (m *Models) enter(ctx context.Context, set *templates.Set) error {
	users, sources := map[catalogue.ID][]string{}, map[catalogue.ID][]catalogue.Source{}
	for _, row := range m.node.Core.Machine.Catalogue().Models() {
		users[row.ID] = nil
	}
	note := func(entry, template string, model templates.Model) {
		id := catalogue.ID{Folder: model.Folder, Name: model.Name}
		if placeable(id) != nil {
			return
		}
		users[id] = append(users[id], entry)
		for _, s := range set.Sources(template, model) {
			link, _ := hub.Clean(s.Link) // else it has none
			sources[id] = addSource(sources[id], catalogue.Source{Template: template, Link: link, Declared: s.SHA256})
		}
	}
	set.Loads(func(template string, model templates.Model, _ string) { note(template, template, model) })
	set.OptionalModels(func(template string, model templates.Model, _ string) {
		note(catalogue.OptionalIn(template), template, model)
	})
	unread := m.unreadTemplates(set)
	for _, row := range m.node.Core.Machine.Catalogue().Models() {
		if slices.ContainsFunc(row.Templates, func(name string) bool { return unread[name] }) {
			delete(users, row.ID)
		}
	}
	for id, names := range users {
		err := m.edit(ctx, id, catalogue.Noted, func(row *catalogue.Model) {
			updateSources(row, sources[id], m.node.Core.Machine.Catalogue().Holdings())
			row.Templates = names
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// unreadTemplates returns the catalogue's names for other gateways' templates that this one hasn't loaded yet.
func (m *Models) unreadTemplates(set *templates.Set) map[string]bool {
	unread := map[string]bool{}
	m.node.Core.Machine.Classroom(func(t *classroom.Table) {
		for _, folder := range t.Folders() {
			for _, file := range folder.Templates {
				if name := strings.TrimSuffix(file.Name, ".json"); folder.Node != m.node.Self.ID && set.ByName[file.Name] == nil {
					unread[name], unread[catalogue.OptionalIn(name)] = true, true
				}
			}
		}
	})
	return unread
}

// keepAll brings models that are to be kept from a GPU machine to the workshop's files. From there they
// reach the other holders and the backups as every file does.
func (m *Models) keepAll(ctx context.Context, tried map[cluster.Ref]time.Time) {
	t := m.node.Core.Machine.Catalogue()
	for _, row := range t.Models() {
		wanted := row.Keep && !row.Kept || row.Kept && m.node.Core.Machine.IsLost(row.SHA256)
		if !wanted || row.SHA256 == "" || time.Since(tried[row.SHA256]) < 5*time.Minute {
			continue
		}
		if slices.ContainsFunc(m.node.Gateways(), func(id cluster.NodeID) bool { return id < m.node.Self.ID && !m.node.Gone(id) }) {
			return // that one does it
		}
		for _, h := range t.Holdings() {
			if c, _ := h.Copy(row.ID); c.SHA256 != row.SHA256 || c.Size != row.Size || c.Trouble != "" || h.Node == catalogue.SharedVolume || m.node.Gone(h.Node) {
				continue
			}
			err := m.keep(ctx, h.Node, row)
			if err == nil {
				break
			}
			tried[row.SHA256] = time.Now()
			m.log.Warn("could not back up a model; will retry", "model", row.String(), "err", err)
		}
	}
}

func (m *Models) keep(ctx context.Context, from cluster.NodeID, row catalogue.Model) error {
	if m.node.Blobs.Room(2*row.Size) != nil {
		return errors.New("the model would use more than half of the gateway's available storage")
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute+time.Duration(row.Size)*time.Microsecond) // 1 MB a second
	defer cancel()
	r, err := m.bytesOf(ctx, from, row.SHA256, 0, row.Size)
	if err != nil {
		return err
	}
	defer r.Close()
	sum, _, err := m.node.Blobs.Take(ctx, io.LimitReader(r, row.Size), row.Size)
	if err != nil {
		return err
	}
	if sum != row.SHA256 {
		return catalogue.WrongDigest
	}
	return m.edit(ctx, row.ID, catalogue.Noted, func(now *catalogue.Model) { now.Kept = now.Kept || now.Keep && now.SHA256 == sum })
}
