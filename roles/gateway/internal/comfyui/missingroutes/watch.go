package missingroutes

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
)

const (
	// patience is how long a node may go without progress after a request to its pack was refused.
	patience = time.Minute
	// retryEvery is the pause between attempts to stop a job while there is no leader.
	retryEvery = 5 * time.Second

	maxAnnounced = 16 << 10 // bytes
)

// runningNode is the node that a job is running.
type runningNode struct {
	epoch   uint64
	id      string
	display string // the workflow's node that ComfyUI expanded into this one

	// Guarded by Monitor.mu.
	progress  []byte             // its latest progress message
	announced []byte             // the start of the latest message of its own kind
	explained bool               // FileMissing has reported it
	release   context.CancelFunc // ends the watch; nil without one
}

func (n *runningNode) endWatch() {
	if n != nil && n.release != nil {
		n.release()
		n.release = nil
	}
}

// Observe follows a job's events. Progress shows that a node is not waiting for the refused request, so
// it ends the watch. A pack's own messages are no progress: a waiting node may repeat its question.
func (m *Monitor) Observe(ev jobs.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.running[ev.Job]
	if n != nil && ev.Epoch < n.epoch {
		return
	}
	switch {
	case ev.Type == events.TypeExecuting:
		m.startNode(ev, n)
	case n == nil:
	case ev.Type == events.TypeProgress && !bytes.Equal(ev.Text, n.progress):
		n.progress = bytes.Clone(ev.Text)
		n.endWatch()
	case ev.Binary != nil && ev.Droppable: // a preview of a sampler's step
		n.endWatch()
	case ev.Text != nil && events.Message{Type: ev.Type}.Custom():
		n.announced = bytes.Clone(ev.Text[:min(len(ev.Text), maxAnnounced)])
	}
}

func (m *Monitor) startNode(ev jobs.Event, before *runningNode) {
	var data events.ExecutingData
	if message, err := events.ParseMessage(ev.Text); err != nil || message.Decode(&data) != nil || data.Node == nil {
		return
	}
	if before != nil && before.epoch == ev.Epoch && before.id == *data.Node {
		return // Events are repeated after a reconnect.
	}
	before.endWatch()
	if before == nil {
		m.sys.Tables.Jobs(func(t *jobs.Table) {
			maps.DeleteFunc(m.running, func(id jobs.ID, _ *runningNode) bool { j, ok := t.Job(id); return !ok || j.State.Ended() })
		})
	}
	n := &runningNode{epoch: ev.Epoch, id: *data.Node}
	if data.DisplayNode != nil {
		n.display = *data.DisplayNode
	}
	m.running[ev.Job] = n
}

// packNode is a node of a pack.
type packNode struct{ pack, title string }

// watch starts to watch the user's jobs that are running a node of one of packs. It returns those nodes,
// except the ones that it was watching already, and whether there are any of either kind.
func (m *Monitor) watch(ctx context.Context, user cluster.User, packs []string) (started []packNode, watched bool) {
	for j, n := range m.runningNodes(user) {
		node := m.identify(j, n)
		if !slices.ContainsFunc(packs, func(pack string) bool { return strings.EqualFold(pack, node.pack) }) {
			continue
		}
		watched = true
		m.mu.Lock()
		if m.running[j.ID] == n && n.release == nil {
			var watching context.Context
			watching, n.release = context.WithCancel(ctx)
			go m.stopLater(watching, jobs.Lease{Job: j.ID, Epoch: j.Epoch}, node)
			started = append(started, node)
		}
		m.mu.Unlock()
	}
	return started, watched
}

// runningNodes returns the node that each of a user's running jobs is at.
func (m *Monitor) runningNodes(user cluster.User) map[*jobs.Job]*runningNode {
	var open []jobs.Job
	m.sys.Tables.Jobs(func(t *jobs.Table) { open = t.Open(user) })
	m.mu.Lock()
	defer m.mu.Unlock()
	found := map[*jobs.Job]*runningNode{}
	for _, j := range open {
		if n := m.running[j.ID]; n != nil && j.State == jobs.Running && n.epoch == j.Epoch {
			found[&j] = n
		}
	}
	return found
}

// identify looks up a running node in its job's workflow.
func (m *Monitor) identify(j *jobs.Job, running *runningNode) packNode {
	request, err := m.jobs.Item(j)
	if err != nil {
		return packNode{}
	}
	graph, err := workflow.ParseGraph(request.Prompt)
	if err != nil {
		return packNode{}
	}
	for _, id := range []string{running.id, running.display} {
		if n, ok := graph.Node(id); ok {
			if class, known := m.packs.Info().Class(n.ClassType); known {
				return packNode{capabilities.PackOfClass(class), cluster.Plain(cmp.Or(class.DisplayName, class.Name), 100)}
			}
		}
	}
	return packNode{}
}

// stopLater cancels an attempt at a job once its patience is used up, unless ctx ends first.
func (m *Monitor) stopLater(ctx context.Context, attempt jobs.Lease, node packNode) {
	reason := jobs.Because(jobs.WhyMissingRoute, node.title, node.pack)
	for pause := patience; ; pause = retryEvery {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		var j jobs.Job
		m.sys.Tables.Jobs(func(t *jobs.Table) { j, _ = t.Job(attempt.Job) })
		if j.State != jobs.Running || j.Epoch != attempt.Epoch {
			return
		}
		if _, err := m.sys.Propose.Propose(ctx, &jobs.Cancel{IDs: []jobs.ID{j.ID}, Reason: reason}); err != nil {
			m.sys.Logger.Warn("could not stop a job that is waiting for a node pack's web route; will retry", "job", j.ID, "err", err)
			continue
		}
		m.sys.Logger.Info("stopped a job that was waiting for a node pack's web route", "job", j.ID, "pack", node.pack)
		m.add(j.ID.User, Notice{Kind: Job, Pack: node.pack, Text: reason.Say()})
		return
	}
}
