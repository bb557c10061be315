package node

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// lastWord is how long a description stays that is the last one there is: people go
// on editing at home when the rented GPUs are given back.
const lastWord = 30 * 24 * time.Hour

// outlived are the workers whose descriptions go with their machines, which have
// left. The newest one stays while nothing can replace it, but
// not for ever. A machine that a person forgets leaves nothing: see view.forget.
func outlived(workers []models.Worker, node func(cluster.NodeID) (state.Node, bool), now int64) (out []cluster.WorkerID) {
	isReserved := func(w models.Worker) bool {
		n, _ := node(w.Node)
		return slices.Contains(n.PaidOnly, w.ID)
	}
	var gone, present []models.Worker
	for _, w := range workers {
		if n, ok := node(w.Node); ok && n.Left > 0 || !ok && now-w.Changed > time.Hour.Milliseconds() { // its row may be on its way
			gone = append(gone, w)
		} else {
			present = append(present, w)
		}
	}
	candidates := slices.DeleteFunc(slices.Clone(gone), isReserved)
	if len(candidates) == 0 && len(present) == 0 {
		candidates = gone
	}
	if len(candidates) > 0 {
		last := slices.MaxFunc(candidates, func(a, b models.Worker) int { return int(a.Changed - b.Changed) })
		n, _ := node(last.Node)
		// A worker for paid services has no models or node packs, so it only replaces an outdated description.
		isOutdated := len(present) > 0 && !slices.ContainsFunc(present, func(w models.Worker) bool { return w.Version == last.Version })
		isReplaced := isOutdated || slices.ContainsFunc(present, func(w models.Worker) bool { return !isReserved(w) })
		if !isReplaced && now-max(n.Left, last.Changed) <= lastWord.Milliseconds() {
			gone = slices.DeleteFunc(gone, func(w models.Worker) bool { return w.ID == last.ID })
		}
	}
	for _, w := range gone {
		out = append(out, w.ID)
	}
	return out
}

// catalogueEvery is how often the leader looks for what has outlived its machine,
// beside each change of the table.
const catalogueEvery = time.Minute

// keepCatalogue forgets on the leader what has outlived its machine, until ctx ends.
func (c *Core) keepCatalogue(ctx context.Context) error {
	w := c.Machine.Watch()
	defer w.Close()
	for ctx.Err() == nil {
		wait, cancel := context.WithTimeout(ctx, catalogueEvery)
		ch, err := w.Next(wait)
		cancel()
		if err == nil && ch.Tables["nodes"]+ch.Tables["models"]+ch.Tables["all"] == 0 || !c.Raft.Leads() {
			continue
		}
		c.ForgetWorkers(ctx, c.Propose, func(all []models.Worker) []cluster.WorkerID {
			return outlived(all, c.Machine.Node, cluster.Now().UnixMilli())
		})
	}
	return nil
}

// ForgetWorkers forgets those that are chosen, with all that they said. What cannot be
// entered now is found again by keepCatalogue.
func (c *Core) ForgetWorkers(ctx context.Context, p cluster.Proposer, choose func([]models.Worker) []cluster.WorkerID) {
	var known []models.Worker
	c.Machine.Models(func(t *models.Table) { known = t.Workers() })
	for _, id := range choose(known) {
		if err := cluster.Commit(ctx, p, &models.ForgetWorker{ID: id}); err != nil && cluster.CodeOf(err) != cluster.NotFound {
			return
		}
	}
}

// WorkersOf chooses those of a machine.
func WorkersOf(id cluster.NodeID) func([]models.Worker) []cluster.WorkerID {
	return func(all []models.Worker) (out []cluster.WorkerID) {
		for _, w := range all {
			if w.Node == id {
				out = append(out, w.ID)
			}
		}
		return out
	}
}

// numbersEvery is how often the leader looks for GPUs that have no number yet.
const numbersEvery = 2 * time.Second

// Numbers are the workers as people call them: the first one is GPU 1. Who has just come
// has one here before it is in the table: all nodes hear the same.
func (s *Node) Numbers() []cluster.WorkerID {
	numbers, _ := s.numberWorkers(s.Core.Machine.Operations().Renting.Machines)
	return numbers
}

// numberWorkers also returns every current worker. A rental's number is reserved from its order on.
func (s *Node) numberWorkers(rentals []operations.Rented) (numbers, here []cluster.WorkerID) {
	machines := map[string]bool{}
	for _, n := range s.Core.Machine.Nodes() {
		machines[n.Name] = machines[n.Name] || n.Left == 0
	}
	paid := s.Core.Machine.PaidOnly()
	left := func(id cluster.WorkerID) bool {
		machine, _, _ := strings.Cut(string(id), "/")
		return !machines[machine] || models.EnvironmentOf(id) >= 0 || paid[id] != ""
	}
	var was []cluster.WorkerID
	for _, w := range s.Workers() {
		here = append(here, w.ID)
	}
	s.Core.Machine.Models(func(t *models.Table) {
		was = slices.Clone(t.Numbers())
		for _, w := range t.Workers() {
			here = append(here, w.ID)
		}
	})
	here = slices.DeleteFunc(here, left)
	slots := map[cluster.WorkerID]bool{}
	for _, row := range rentals {
		if !naming.HoldsNumber(row, cluster.Now().UnixMilli()) {
			continue
		}
		candidates := slices.Concat(here, was, []cluster.WorkerID{cluster.WorkerID(row.Name + "/0")})
		first := candidates[slices.IndexFunc(candidates, func(id cluster.WorkerID) bool { return row.Hosts(path.Dir(string(id))) })]
		was = append(was, make([]cluster.WorkerID, max(0, row.Number-len(was)))...)
		was[row.Number-1], slots[first] = first, true
	}
	rented := func(id cluster.WorkerID) bool { return naming.NumberOf(rentals, id) > 0 }
	unused := func(id cluster.WorkerID) bool { return !slots[id] && (left(id) || rented(id)) }
	return models.Numbered(was, slices.DeleteFunc(slices.Clone(here), rented), unused), here
}

// WorkerNames returns the name that pages use for each worker that has a number: "GPU 1".
func (s *Node) WorkerNames() map[cluster.WorkerID]string {
	names, rentals := map[cluster.WorkerID]string{}, s.Core.Machine.Operations().Renting.Machines
	numbers, here := s.numberWorkers(rentals)
	for i, id := range numbers {
		names[id] = fmt.Sprintf("GPU %d", i+1)
	}
	for _, id := range here {
		if number := naming.NumberOf(rentals, id); number > 0 {
			names[id] = fmt.Sprintf("GPU %d", number)
			host, index := path.Split(string(id))
			if card, err := strconv.Atoi(index); err == nil && slices.Contains(here, cluster.WorkerID(host+"1")) {
				names[id] += fmt.Sprintf(" card %d", card+1)
			}
		}
	}
	return names
}

// keepNumbers enters them on the leader until ctx ends.
func (s *Node) keepNumbers(ctx context.Context) error {
	tick := time.NewTicker(numbersEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if !s.Core.Raft.Leads() || s.Core.Machine.Permits(models.KindSetNumbers) != nil {
			continue
		}
		var was []cluster.WorkerID
		s.Core.Machine.Models(func(t *models.Table) { was = t.Numbers() })
		if now := s.Numbers(); !slices.Equal(was, now) {
			// What cannot be entered now is found again.
			if err := cluster.Commit(ctx, s.Core.Propose, &models.SetNumbers{Workers: now}); err != nil {
				s.log.Debug("could not save the GPU numbers", "err", err)
			}
		}
	}
}
