package dashboard

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	restartGrace  = 30 * time.Second // how long a server may be away before the class counts as stopped
	lossListedFor = 24 * time.Hour
)

// noServer reports whether every server of some kind has been away for longer than a restart takes.
// Without a leader, this server may be the one that is cut off.
func (v *Core) noServer(view *status.View, suitable func(status.Node) bool) bool {
	lastSeen := v.Node.Started().UnixMilli()
	for _, n := range view.Nodes {
		if !suitable(n) {
			continue
		}
		if n.State == reports.StateAlive || v.Node.Here(n.ID) {
			return false
		}
		lastSeen = max(lastSeen, cmp.Or(n.Seen, n.Since))
	}
	return view.Head.Leader != "" && view.Now-lastSeen >= restartGrace.Milliseconds()
}

func (v *Core) servesParticipants(n status.Node) bool {
	return slices.Contains(n.Roles, cluster.Gateway) && (!v.Node.IsStandby(n.ID) || n.Leader && v.Node.SpareAddress() != "")
}

func storesFiles(n status.Node) bool {
	return slices.Contains(n.Roles, cluster.Gateway) || slices.Contains(n.Roles, cluster.Backup)
}

// hourlyCost adds up the rentals, which are billed even while silent, and the other paid machines that are online.
func hourlyCost(view *status.View, renting operations.Renting) string {
	totals, rented := map[string]int64{}, map[cluster.NodeID]bool{}
	for _, row := range renting.Machines {
		if row.Stage.Billable() {
			totals[row.Price.Currency] += row.Price.Hour
		}
	}
	for _, m := range view.Machines {
		rented[m.Node] = m.Rental != nil
	}
	for _, n := range view.Nodes {
		if n.State == reports.StateAlive && !rented[n.ID] {
			totals[n.Currency] += n.Price
		}
	}
	var amounts []string
	for _, currency := range slices.Sorted(maps.Keys(totals)) {
		if totals[currency] > 0 {
			amounts = append(amounts, status.MoneyAt(totals[currency], currency, view.Display))
		}
	}
	return english.WordSeries(amounts, "and")
}

// addLostFiles says whose files are lost. The instructor can't clear the row, so it is only listed for a day.
func (v *Core) addLostFiles(view *status.View) {
	var owners []string
	var total int
	var latest int64
	for _, p := range slices.Concat(view.People, []status.Person{{}}) {
		if items := v.Node.Core.Machine.LostItems(p.Name); len(items) > 0 {
			owners = append(owners, fmt.Sprintf("%s (%d)", cmp.Or(p.Name, "the class's models"), len(items)))
			total, latest = total+len(items), max(latest, items[0].At)
		}
	}
	if total == 0 {
		return
	}
	count := english.Plural(total, "file", "")
	detail := fmt.Sprintf("no server or backup has a copy of %s. This affects %s", count, english.WordSeries(owners, "and"))
	row := condition.FilesLost.New(condition.Args{Value: count, Detail: detail, Since: latest})
	if view.Now-latest < lossListedFor.Milliseconds() {
		view.Attention = append(view.Attention, row)
	} else {
		view.Unlisted = append(view.Unlisted, row)
	}
}
