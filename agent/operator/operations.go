package operator

import (
	"context"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// The requests of POST /api/plan. Each has the fields of status.Order that its verbs read.
type (
	planRequest struct {
		Verb string `json:"verb"`
		Zone int    `json:"zone"` // seconds east of UTC; ignored if the workshop has a time zone
	}
	previewRequest struct {
		planRequest
		Renting *operations.RentingSettings `json:"renting"` // the reply has the offers for its volume
	}
	nameRequest struct {
		planRequest
		Name string `json:"name"`
	}
	rehearsalRequest struct {
		planRequest
		Templates []string `json:"names"` // empty for all templates
	}
	packRequest struct {
		nameRequest
		Nodes  []string     `json:"names"`  // the missing node classes, to find the pack by
		Commit string       `json:"commit"` // a commit, tag or branch
		User   cluster.User `json:"-"`
	}
	approveRequest struct {
		nameRequest
		Commit      string `json:"commit"` // the start of the commit that was reviewed
		Environment string `json:"into"`   // an environment
	}
	strictRequest struct {
		nameRequest
		On int64 `json:"n"` // 1 for on, 0 for off
	}
	stepRequest struct {
		planRequest
		Step int64 `json:"step"`
	}
	moveStepRequest struct {
		stepRequest
		At int64 `json:"at"`
	}
	addStepRequest struct {
		nameRequest
		At    int64 `json:"at"`
		Count int64 `json:"n"` // machines for warm-up, or jobs for sprint
	}
	dayRequest struct {
		planRequest
		At       int64 `json:"at"`
		Until    int64 `json:"until"`
		Machines int64 `json:"n"` // machines
	}
	daysRequest struct {
		planRequest
		Days     []status.ClassHours `json:"days"`
		Machines int64               `json:"n"`       // machines
		DryRun   bool                `json:"dry_run"` // only returns timetable_estimate
	}
	removeDayRequest struct {
		nameRequest
		DryRun bool `json:"dry_run"`
	}
	courseDaysRequest struct {
		planRequest
		Key    string `json:"name"`    // optional; from timetable_estimate, to refuse any other changes
		DryRun bool   `json:"dry_run"` // only returns timetable_estimate
	}
	moveDayRequest struct {
		dayRequest
		Day    string `json:"name"` // the day's key
		DryRun bool   `json:"dry_run"`
	}
	amountRequest struct {
		nameRequest
		Amount string `json:"amount"` // such as "200 EUR"
	}
	spendingRequest struct {
		planRequest
		Amount string `json:"amount"` // such as "200 EUR"
		From   int64  `json:"at"`     // when it starts counting
		Rate   string `json:"rate"`   // the value of one unit of the billing currency in the amount's
	}
	budgetRequest struct {
		spendingRequest
		Currency string `json:"name"` // the billing currency
	}
	rentingRequest struct {
		spendingRequest
		Renting *operations.RentingSettings `json:"renting"`
	}
	adoptRequest struct {
		nameRequest
		Until int64 `json:"until"`
	}
	replaceRequest struct {
		nameRequest
		Confirm bool `json:"confirm"` // deletes the machine first if there is no room for another
		DryRun  bool `json:"dry_run"`
	}
	offerRequest struct {
		planRequest
		Type  string `json:"name"` // an instance type; by default, one from the settings
		Spot  bool   `json:"spot"`
		Until int64  `json:"until"`
	}
	rentRequest struct {
		offerRequest
		Extra  bool `json:"extra"`   // releases it at the end of class
		DryRun bool `json:"dry_run"` // only lists the calls to Verda
	}
	checkRequest struct {
		offerRequest
		Render   bool `json:"render"`   // also renders the default template
		Rehearse bool `json:"rehearse"` // runs a rehearsal instead
		Confirm  bool `json:"confirm"`  // rents despite address_warning
	}
)

// orderFunc runs an order on the leader, and returns a message for the user.
type orderFunc func(context.Context, status.Order) (string, error)

func orderOf[In any](run orderFunc) api.Handler {
	return api.Narrow[In](func(ctx context.Context, a status.Order) (plan status.Plan, err error) {
		plan.Words, err = run(ctx, a)
		return plan, err
	})
}

// orders are the verbs of POST /api/plan, for the order with an ID. An order whose reply is late is sent again.
func (o *Operator) orders(id string) api.Table {
	once := func(desk string) orderFunc {
		return func(ctx context.Context, a status.Order) (string, error) {
			return o.once(ctx, o.desks[desk], order{Order: a, ID: id})
		}
	}
	comfyUI, rehearsals, pack, timetable, cost := once("comfyui"), once("rehearsal"), once("pack"), once("timetable"), once("cost")
	// These are harmless when repeated, and may wait for Verda or the registry, so they block no others.
	renting := func(ctx context.Context, a status.Order) (string, error) {
		return o.capacity.Do(capacity.WithOrderID(ctx, id), a)
	}
	startCheck := func(ctx context.Context, a status.Order) (string, error) { return o.rentCheck.Start(ctx, id, a) }
	estimateCheck := api.Narrow[checkRequest](func(ctx context.Context, a status.Order) (plan status.Plan, err error) {
		if plan.Words, err = o.rentCheck.Do(ctx, a); err == nil {
			plan.AddressFailure, plan.AddressWarning = o.rentCheck.CheckAddress(ctx)
		}
		return plan, err
	})
	requestPack := api.Narrow[packRequest](func(ctx context.Context, a status.Order) (plan status.Plan, err error) {
		plan.RequestedPack, plan.Words, err = o.packs.Ask(ctx, a)
		return plan, err
	})
	nothing := func(context.Context, status.Order) (string, error) { return "", nil }

	who := api.Spending
	software, steps, rented := &operations.SetSoftware{}, &operations.SetTimetable{}, &operations.PutRented{}
	budget := []cluster.Command{&operations.SetBudget{}, &operations.SetZeroBudget{}, &operations.SetDisplayRate{}}
	return api.Table{
		api.Op("plan.preview", "", who, orderOf[previewRequest](nothing), "Get the plan, with the offers for other renting settings."),

		api.Op("rehearsal.start", "rehearsal/begin", who, orderOf[rehearsalRequest](rehearsals), "Start a rehearsal.", &operations.SetRehearsal{}),
		api.Op("rehearsal.stop", "rehearsal/stop", who, orderOf[planRequest](rehearsals), "Stop the rehearsal.", &operations.SetRehearsal{}),
		api.Op("machines.test", status.VerbTestJob, who, orderOf[nameRequest](once("machine")),
			"Run one small job on the named machine. Repeat the request to follow the job.", &jobs.Submit{}),

		api.Op("comfyui.update", "comfyui/update", who, orderOf[nameRequest](comfyUI), "Install the named version, and switch if it passes a rehearsal.", software),
		api.Op("comfyui.switch", "comfyui/switch", who, orderOf[nameRequest](comfyUI), "Switch to the named version without a rehearsal.", software, &operations.UnpinRelease{}),
		api.Op("comfyui.roll-back", "comfyui/rollback", who, orderOf[planRequest](comfyUI), "Cancel an update, or return to the previous version, or else the tested one.", software),

		api.Op("packs.request", "pack/ask", who, requestPack, "Request a node pack by its name or link, which starts its review.", software),
		api.Op("packs.approve", "pack/approve", who, orderOf[approveRequest](pack), "Approve and install a reviewed node pack.", software),
		api.Op("packs.remove", "pack/remove", who, orderOf[nameRequest](pack), "Remove or decline a node pack.", software),
		api.Op("packs.set-strict", "pack/strict", who, orderOf[strictRequest](pack), "Turn strict isolation on or off for a node pack.", software),
		api.Op("packs.roll-back", "pack/rollback", who, orderOf[nameRequest](pack), "Undo the last change to the named environment.", software),

		api.Op("timetable.add-days", status.VerbAddDays, who, orderOf[daysRequest](timetable), "Plan class days.", steps),
		api.Op("timetable.add-day", "timetable/day", who, orderOf[dayRequest](timetable), "Plan one class day.", steps),
		api.Op("timetable.move-day", status.VerbMoveDay, who, orderOf[moveDayRequest](timetable), "Reschedule a class day.", steps),
		api.Op("timetable.remove-day", status.VerbRemoveDay, who, orderOf[removeDayRequest](timetable), "Remove the class day whose key is the name.", steps),
		api.Op("timetable.follow-course", status.VerbFollowCourse, who, orderOf[courseDaysRequest](timetable),
			"Move the class days to the course's dates and time zone, and remove those that don't fit.", steps, &dailies.SetNight{}),
		api.Op("timetable.remove-outside", status.VerbRemoveOutside, who, orderOf[courseDaysRequest](timetable),
			"Remove the class days outside the course's dates.", steps, &dailies.SetNight{}),
		api.Op("timetable.keep-times", status.VerbKeepTimes, who, orderOf[courseDaysRequest](timetable), "Keep the class days' times after a change of time zone or start date.", steps),
		api.Op("timetable.add-step", "timetable/add", who, orderOf[addStepRequest](timetable), "Add a step: warm-up, end or a class mode.", steps),
		api.Op("timetable.move-step", "timetable/move", who, orderOf[moveStepRequest](timetable), "Move a step.", steps),
		api.Op("timetable.skip-step", "timetable/skip", who, orderOf[stepRequest](timetable), "Skip a step.", steps),
		api.Op("timetable.unskip-step", "timetable/unskip", who, orderOf[stepRequest](timetable), "Stop skipping a step.", steps),
		api.Op("timetable.remove-step", "timetable/remove", who, orderOf[stepRequest](timetable), "Remove a step.", steps),

		api.Op("costs.set-budget", "cost/budget", who, orderOf[budgetRequest](cost), "Set the budget. An empty amount removes it.", budget...),
		api.Op("costs.set-price", "cost/price", who, orderOf[amountRequest](cost), "Set the named machine's hourly price.", &operations.Meter{}),
		api.Op("costs.set-rate", "cost/rate", who, orderOf[amountRequest](cost),
			"Set the display exchange rate. The name is the billing currency, and is optional.", &operations.SetDisplayRate{}),

		api.Op("renting.turn-on", "renting/on", who, orderOf[rentingRequest](renting),
			"Replace the renting settings, and the budget if there is an amount.", append(budget, &operations.SetRenting{})...),
		api.Op("renting.turn-off", "renting/off", who, orderOf[planRequest](renting), "Stop renting.", &operations.SetRenting{}),
		api.Op("renting.refresh", "renting/refresh", who, orderOf[planRequest](renting), "Read the Verda account now."),
		api.Op("renting.dry-run", capacity.VerbDryRun, who, orderOf[planRequest](renting), "List the calls to Verda that renting would make now."),
		api.Op("renting.rent", "renting/rent", who, orderOf[rentRequest](renting), "Rent one machine.", rented),
		api.Op("renting.adopt", "renting/adopt", who, orderOf[adoptRequest](renting), "Manage the Verda instance with this hostname.", rented),
		api.Op("renting.replace", capacity.VerbReplace, who, orderOf[replaceRequest](renting), "Replace a rented machine that isn't responding.", rented),
		api.Op("renting.release", "renting/release", who, orderOf[nameRequest](renting), "Delete a rented machine.", rented),

		api.Op("rental-check.estimate", status.VerbEstimateCheck, who, estimateCheck, "Get the rental check's cost, in check_estimate."),
		api.Op("rental-check.start", status.VerbStartCheck, who, orderOf[checkRequest](startCheck),
			"Start the rental check. Its report is in rent_check.", &operations.SetRentCheck{}, rented),
		api.Op("rental-check.cancel", status.VerbCancelCheck, who, orderOf[nameRequest](o.rentCheck.Do),
			"Cancel the rental check and delete its machine, whose name is optional.", &operations.SetRentCheck{}, rented),
	}
}

// checkIgnored refuses an order that would do more than was meant if one of its fields were ignored.
func checkIgnored(op api.Operation, a status.Order) error {
	switch {
	case a.DryRun && !op.Reads("dry_run") && len(op.Log) > 0:
		return cluster.Errorf(cluster.Invalid, "A dry run is only available when renting a machine or planning class days.")
	case a.Name != "" && (a.Verb == "rehearsal/begin" || a.Verb == "renting/off"):
		return cluster.Errorf(cluster.Invalid, "The action %q can't be limited by \"name\". Nothing was changed.", a.Verb)
	}
	return nil
}

// Operations returns the timetable, costs, renting, rehearsals and software.
func (o *Operator) Operations() api.Table {
	type request struct {
		Zone int `query:"zone"` // seconds east of UTC
	}
	get := func(ctx context.Context, in request) (status.Plan, error) {
		return o.Do(ctx, status.Order{Zone: in.Zone})
	}
	return append(api.Verbs("POST /api/plan", "verb", api.Read[status.Order], o.Do, o.orders("")),
		api.Op("plan.get", "GET /api/plan", api.Spending, api.JSON(get), "Get the timetable, costs, renting, rehearsal and software."))
}

// Room returns the dashboard's routes from Operations.
func (o *Operator) Room() ui.Room { return o.Operations().Room() }
