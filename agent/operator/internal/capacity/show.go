package capacity

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// Show adds the renting settings, the machines and the account.
func (c *Controller) Show(p *status.Plan, order status.Order) {
	o, d := c.decide()
	s := c.snapshot()
	a, outlook := &s.account, c.Money.Outlook()
	r := status.Renting{
		RentingSettings: o.Renting, Connected: c.connected(), Checked: a.listedAt,
		Replicas: len(a.containers.replicas), Deployments: c.Deployments(), ManagedDeployment: o.table.Renting.Managed.Name,
		Wanted: []status.WantedMachine{}, Machines: []status.RentedMachine{}, Balance: status.Sums{},
		Offers: a.offers(o.Renting), Account: a.items(o.table.Renting.Machines), Problems: append([]status.Problem{}, c.problems(o, s, outlook)...),
	}
	for _, name := range r.Deployments {
		r.Account = append(r.Account, status.AccountItem{Kind: status.AccountDeployment, ID: name, Name: name})
	}
	for _, d := range a.managed {
		r.Replicas += len(d.replicas)
	}
	if order.Verb == "" && order.Renting != nil {
		r.Offers = a.offers(*order.Renting)
	}
	r.TargetNote, r.Extra = o.targetNote(outlook, c.TimeZone()), o.extraMachine(a, outlook)
	if rentsMachines(o.Renting) && o.Renting.TargetWait == 0 {
		r.Suggested = min(o.Renting.MaxMachines, a.workload.Sizing(a.choice(o.table.Renting).Offer(outlook.Type)).Machines())
	}
	if r.Extra != nil { // a busy machine stays until the end of class
		r.Extra.Shortfall = c.Money.ShortfallWith(r.Extra.Price, max(r.Extra.KeepUntil, o.ClassUntil))
	}
	if missing, _ := outlook.Expected().TopUp(); missing > 0 {
		r.TopUp = status.Sums{outlook.Balance.Currency: missing}
	}
	if order.Verb == "" && order.Until != 0 {
		if next, err := c.NextPlacement(orders.Offer{Type: order.Name, Spot: order.Spot}); err == nil {
			r.Shortfall = c.Money.ShortfallWith(next.Price, order.Until)
		}
	}
	a.markAdoptable(r.Account, c.Nodes())
	r.Types, r.Flags = append([]string{}, r.Types...), append([]string{}, r.Flags...)
	if a.balance.Currency != "" {
		r.Balance[a.balance.Currency] = a.balance.Amount
	}
	for _, w := range d.Wanted {
		verb := "Kept "
		if w.Name == "" {
			verb = "Needed "
		}
		r.Wanted = append(r.Wanted, status.WantedMachine{Name: w.Name, Reason: w.Reason, Words: verb + purpose(w.Reason)})
	}
	for _, row := range o.table.Renting.Machines {
		if row.Stage == operations.StageDeleted && o.Now-row.Released > 24*hour {
			continue
		}
		shown := status.RentedMachine{Rented: row, Words: describe(row)}
		if member, ok := o.member(row.Name); ok && row.Stage.Billable() {
			shown.Node = member.Name
		}
		switch failure := s.verdicts[row.Name].Failure; {
		case row.Stage == operations.StageDeleting && len(rowsIn(o.table.Renting, row.Instance)) > 1:
			shown.Words = "Released, but billed until the other containers of its deployment are released too"
		case !row.Stage.Active():
		case row.Adopted && failure != "":
			shown.Words = "Can't run jobs because " + Cause(failure)
			o.recordFailure(&shown.Rented, s)
		case o.unresponsive(row):
			shown.Words = "Not responding"
		case a.deployment(row.Instance).late(row, o.Now):
			o.recordFailure(&shown.Rented, s)
		}
		r.Machines = append(r.Machines, shown)
	}
	p.Renting = r
}

func purpose(why operations.Reason) string {
	switch why {
	case operations.ForClass:
		return "for the class"
	case operations.ForOvernight:
		return "for overnight renders"
	case operations.ForWait:
		return "to meet the target wait"
	case operations.ForAdmin:
		return "at your request"
	}
	return "for queued or recent jobs"
}

// describe says what a machine is doing, and why.
func describe(row operations.Rented) string {
	switch {
	case row.Stage == operations.StageRequested:
		return "Waiting for Verda to confirm the order"
	case row.Stage == operations.StageRunning && row.Joined == 0:
		return "Waiting for it to join the workshop"
	case row.Stage == operations.StageRunning && row.Ready == 0:
		return "Setting up"
	case row.Stage == operations.StageRunning:
		return "Ready"
	case row.Stage == operations.StageDraining && !health.TimedOut(row):
		return "Finishing its jobs. It will then be deleted because " + Cause(row.Reason)
	case row.Container && row.Stage == operations.StageDeleting:
		return "Stopping because " + Cause(row.Reason)
	case keepsOSVolume(row, world.Now()):
		return Cause(row.Reason) + ". Its OS volume is kept, and billed, until the time you chose"
	case row.Instance == "":
		return "Not rented because " + Cause(row.Reason)
	case row.Stage == operations.StageDeleted && row.Reason == operations.ReleasedByAdmin:
		return "Released on request"
	case row.Stage == operations.StageDeleted:
		return "Deleted because " + Cause(row.Reason)
	}
	return "Being deleted because " + Cause(row.Reason)
}

// Cause says why a machine was released, as a clause.
func Cause(why operations.Reason) string {
	return cmp.Or(map[operations.Reason]string{
		operations.ReleasedIdle:         "it was idle",
		operations.ReleasedNotNeeded:    "it was no longer needed for the target wait",
		operations.ReleasedClassEnded:   "the class ended",
		operations.ReleasedBudget:       "the budget ran out",
		operations.ReleasedByAdmin:      "it was released",
		operations.ReleasedRentingOff:   "renting was turned off",
		operations.ReleasedOverLimit:    "the maximum number of machines was lowered",
		operations.ReleasedNotJoined:    fmt.Sprintf("it didn't join the workshop within %d minutes", health.JoinLimit/minute),
		operations.ReleasedNotReady:     fmt.Sprintf("its setup didn't finish within %d minutes", health.ReadyLimit/minute),
		operations.ReleasedGPUCheck:     "its GPU check failed",
		operations.ReleasedInterrupted:  "it didn't respond after the server was offline or restarted",
		operations.ReleasedFewerPlanned: "the timetable asks for fewer machines",
		operations.ReleasedDiskFull:     "a full disk kept it from working",
		releasedRecovered:               "the GPU that it replaced responded again",
		health.KeyExposed:               "it couldn't hide its Tailscale key from ComfyUI",
		releasedRestart:                 "it had to restart to renew its key",
		releasedNoDeployment:            "Verda refused another deployment",
		history.AccountLimit:            "your Verda quota didn't allow it",
		history.NoFunds:                 "your Verda balance didn't allow it",
		releasedBalance:                 string(spending.BalanceLow),
		releasedReserved:                "the remaining money is reserved for the timetable",
		health.MountFailed:              "it couldn't use the shared volume",
		health.SetupFailed:              "a setup step kept failing",
		health.DiskFull:                 "its own disk stayed full",
		operations.ReleasedSilent:       "it stopped responding",
		operations.ReleasedFailed:       "Verda couldn't start it",
		operations.ReleasedReclaimed:    "Verda reclaimed it or it was removed from your Verda account",
		operations.ReleasedNoStock:      "its GPU type was out of stock",
		operations.ReleasedRefused:      "Verda refused the order",
		operations.ReleasedNotCreated:   "the order didn't go through",
	}[why], string(why))
}

func (a *account) offers(s operations.RentingSettings) []status.Offer {
	out, location := []status.Offer{}, a.onlyLocation(s)
	for _, t := range a.typesFor(s) {
		if !t.Rentable() {
			continue
		}
		offer := status.Offer{
			Type: t.Name, GPU: t.Model, GPUs: t.GPUs, VRAMGB: t.VRAM, RAMGB: t.RAM,
			Price:     jobs.Price{Hour: t.Price(location, false), Currency: t.Currency},
			SpotPrice: jobs.Price{Hour: t.Price(location, true), Currency: t.Currency},
		}
		offer.Prices, offer.SpotPrices = map[string]int64{}, map[string]int64{}
		for place := range a.stockOf(s, false) {
			offer.Prices[place] = t.Price(place, false)
		}
		for place := range a.stockOf(s, true) {
			offer.SpotPrices[place] = t.Price(place, true)
		}
		offer.Stock, offer.StockElsewhere = a.locations(s, t.Name, false)
		offer.SpotStock, offer.SpotStockElsewhere = a.locations(s, t.Name, true)
		out = append(out, offer)
	}
	slices.SortStableFunc(out, func(x, y status.Offer) int { return cmp.Compare(x.Price.Hour, y.Price.Hour) })
	return out
}

func (a *account) items(rows []operations.Rented) []status.AccountItem {
	owner := func(matches func(operations.Rented) bool) string {
		if i := slices.IndexFunc(rows, matches); i >= 0 {
			return rows[i].Name
		}
		return ""
	}
	out := []status.AccountItem{}
	for _, in := range a.instances {
		if in.Gone() {
			continue
		}
		out = append(out, status.AccountItem{
			Kind: status.AccountInstance, ID: in.ID, Name: in.Hostname, Status: in.Status, Location: in.Location, Price: a.price(in.Instance),
			Machine: owner(func(r operations.Rented) bool { return r.Instance == in.ID || r.Name == in.Tags[tagKey] }),
		})
	}
	for _, v := range a.volumes {
		item := status.AccountItem{
			Kind: status.AccountVolume, ID: v.ID, Name: v.Name, Status: v.Status, Location: v.Location,
			Price:   jobs.Price{Hour: v.Price, Currency: cmp.Or(v.Currency, a.balance.Currency)},
			Machine: owner(func(r operations.Rented) bool { return r.OSVolume == v.ID || IsOSVolumeName(r, v.Name) }),
		}
		if v.Shared() {
			item.Kind, item.Machine = status.AccountSharedVolume, ""
		}
		out = append(out, item)
	}
	for _, script := range a.scripts {
		out = append(out, status.AccountItem{
			Kind: status.AccountScript, ID: script.ID, Name: script.Name,
			Machine: owner(func(r operations.Rented) bool { return !r.Adopted && r.Name == script.Name }),
		})
	}
	return out
}

// markAdoptable sets the instances' Server and Adoptable.
func (a *account) markAdoptable(items []status.AccountItem, nodes []state.Node) {
	for i := range items {
		if in, known := a.instance(items[i].ID); known {
			items[i].Server = serverOn(nodes, in.Hostname)
			items[i].Adoptable = in.GPUs > 0 && items[i].Server == "" && items[i].Machine == ""
		}
	}
}
