package models

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

// World is what a core node's tables say of models and machines now.
func World(n *node.Node) dispatch.World {
	m := n.Core.Machine
	w := dispatch.World{Table: m.Catalogue(), Names: map[cluster.NodeID]string{}, Drained: map[cluster.NodeID]bool{}, Offline: map[cluster.NodeID]bool{}, Awaited: map[string]bool{}, TimeZone: m.TimeZone()}
	if hasToken := n.Core.HasHubToken.Load(); hasToken != nil {
		w.HasToken = func(l hub.Link) bool { return l.Tokens && (*hasToken)(l.URL) }
	}
	if site := n.Core.HubSite.Load(); site != nil {
		w.Site = *site
	}
	renting := m.Operations().Renting
	w.VolumeID, w.Rented, w.OldFormat = renting.Settings.Volume, map[cluster.NodeID]bool{}, m.Level() < catalogue.VolumeLevel
	for _, row := range m.Nodes() {
		if w.Drained[row.ID] = row.Drain != nil || row.Left > 0 || n.NoGPU(row); row.Left > 0 {
			continue
		}
		w.Offline[row.ID], w.Rented[row.ID] = n.Gone(row.ID), renting.TypeOf(row.Name) != ""
		if w.Names[row.ID] = row.Name; (slices.Contains(row.Roles, cluster.Gateway) || slices.Contains(row.Roles, cluster.Backup)) && !w.Offline[row.ID] {
			w.Keepers = append(w.Keepers, row.ID)
		}
	}
	m.Jobs(func(t *jobs.Table) {
		t.Lanes(func(l *jobs.Lane) {
			for _, name := range l.Models {
				w.Awaited[name] = true
			}
		})
	})
	return w
}

func (m *Models) leads() error {
	if !m.node.Core.Raft.Leads() {
		return cluster.Errorf(cluster.NoLeader, "this server is not the leader; send the request to the leader")
	}
	return nil
}

func (m *Models) hear(_ context.Context, who peer.Who, r library.Report) (library.Orders, error) {
	if err := m.leads(); err != nil {
		return library.Orders{}, err
	}
	if m.called.Store(true); m.current.Load() != m.node.Core.Raft.Status().Term {
		return library.Orders{Again: true}, nil
	}
	w := m.world()
	if w.Names[who.Node] == "" {
		return library.Orders{}, cluster.Errorf(cluster.Forbidden, "this machine is not part of the workshop")
	}
	orders, err := m.dispatcher.Hear(w, who.Node, r)
	for i, f := range orders.Fetch {
		orders.Fetch[i].Link = m.settings.Mirrored(f.Link)
	}
	return orders, err
}

// Run keeps the catalogue up to date while this node leads, until ctx ends.
func (m *Models) Run(ctx context.Context) error {
	var looked, compared, retried, checked backoff
	denied := map[catalogue.ID]bool{}
	m.rounds(ctx, func() {
		if m.leads() != nil {
			return
		}
		// A new leader's table may be behind, and files are deleted by what it says.
		if term := m.node.Core.Raft.Status().Term; m.called.Load() && m.current.Load() != term {
			if m.dispatcher.Reset(); m.node.Core.CaughtUp(ctx) == nil {
				m.current.Store(term)
			}
		}
		for _, cmd := range m.dispatcher.Tidy(m.world()) {
			if err := m.commit(ctx, cmd); err != nil {
				m.log.Debug("could not update the model catalogue; will retry", "err", err)
			}
		}
	}, func() { m.lookUp(ctx, &looked) }, func() { m.compareLinks(ctx, &compared) }, func() { m.retryGated(ctx, &retried, denied) },
		func() { m.checkTokens(ctx, m.node.Core.Machine.Catalogue(), &checked) }, func() { m.listBucket(ctx) })
	return nil
}

// rounds does each of some things once a second, none waiting for another, as soon as all nodes have a catalogue.
func (m *Models) rounds(ctx context.Context, all ...func()) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, do := range all {
		running.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-time.After(library.Beat):
				}
				if m.node.Core.Machine.Permits(catalogue.KindPut) == nil {
					do()
				}
			}
		})
	}
}

const (
	// lookAgain is when a link is asked again that told nothing.
	lookAgain = 10 * time.Minute
	// lookAgainSoon applies instead while a licence may be accepted at any moment, or a template is blocked.
	lookAgainSoon = time.Minute
)

// lookUp asks the links of models whose size is not known.
func (m *Models) lookUp(ctx context.Context, asked *backoff) {
	asked.refresh(m.accounts())
	for _, row := range m.node.Core.Machine.Catalogue().Models() {
		for _, link := range unanswered(row) {
			if asked.waits(link) || m.leads() != nil {
				continue
			}
			facts := m.look(ctx, row, link)
			err := m.edit(ctx, row.ID, catalogue.Noted, func(now *catalogue.Model) { learn(now, link, facts) })
			if err != nil || slices.Contains(unanswered(m.node.Core.Machine.Catalogue().Model(row.ID)), link) {
				wait := lookAgain
				if m.hub.HasToken(link) || len(row.UnprovenSources()) > 0 {
					wait = lookAgainSoon
				}
				asked.delay(link, wait)
			}
		}
	}
}

// edit changes a row, or makes it, also if others do so at the same moment.
func (m *Models) edit(ctx context.Context, id catalogue.ID, deed catalogue.Deed, change func(*catalogue.Model)) (err error) {
	for range 5 {
		was := m.node.Core.Machine.Catalogue().Model(id)
		row := was
		if change(&row); reflect.DeepEqual(row, was) {
			return nil
		}
		if err = m.commit(ctx, &catalogue.Put{Model: row, Deed: deed}); cluster.CodeOf(err) != cluster.Conflict {
			break
		}
	}
	return err
}

func (m *Models) commit(ctx context.Context, cmd cluster.Command) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	return cluster.Commit(ctx, m.node.Core.Propose, cmd)
}
