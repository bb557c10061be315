package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// The budget.
var (
	BudgetPartlySpent = declare(Kind{
		Code: "budget-partly-spent", Level: status.Warn, Notify: "budget#{value}",
		Title:   "{value}% of budget spent",
		Summary: "{Detail}",
		Advice:  "Raise the budget if the rest won't cover your classes.",
		Admin:   cure.RaiseBudget, Button: setBudget,
	})
	BudgetExhausted = declare(Kind{
		Code: "budget-exhausted", Level: status.Fail, Notify: "budget#100",
		Title:   "100% of budget spent",
		Summary: "{Detail}",
		Advice:  "Raise the budget to run more jobs on paid GPUs.",
		Admin:   cure.RaiseBudget, Button: action("set-budget", "costs.set-budget", "Raise budget"),
	})
	BudgetBelowTimetable = declare(Kind{
		Code: "budget-below-timetable", Level: status.Warn, Notify: "budget-forecast",
		Title:   "Budget won't cover the timetable",
		Summary: "{Detail}",
		Advice:  "Raise the budget, or plan fewer machines or hours.",
		Admin:   cure.RaiseBudget, Button: setBudget, Alternative: viewTimetable,
	})
	BudgetInOtherCurrency = declare(Kind{
		Code: "budget-in-other-currency", Level: status.Fail, Notify: "budget-currency",
		Title:   "Budget isn't limiting spending",
		Summary: "{Detail}",
		Advice:  "Set the budget again, and enter an exchange rate.",
		Admin:   cure.BudgetRate, Button: setBudget,
	})
	CostUncounted = declare(Kind{
		Code: "cost-uncounted", Level: status.Warn,
		Title:   "{node} isn't counted in the budget",
		Summary: "{Detail}",
		Advice:  "Enter its price in the budget's currency, or set the budget in the currency that you're billed in.",
		Button:  action("set-price", "costs.set-price", "Set price"), Alternative: setBudget,
	})
	ContainersUnpriced = declare(Kind{
		Code: "containers-unpriced", Level: status.Warn, Notify: "unpriced replicas",
		Title:   "Containers aren't counted in the budget",
		Summary: "Serverless containers are running without a price, so they aren't counted in the budget.",
		Advice:  "Ask your administrator to add an hourly price to the containers' settings.",
		Admin:   cure.PriceReplicas, NoButton: needsAdministrator,
	})
)

// Costs that the workshop can't stop by itself.
var (
	BilledWhileOffline = declare(Kind{
		Code: "billed-while-offline", Level: status.Warn, Notify: "billed {node}",
		Title:   "{node} is offline but still being billed",
		Summary: "{Detail}",
		Advice:  "Delete the machine in your provider's console. Verda keeps billing for machines that are only shut down.",
		Admin:   cure.DeleteMachine, Button: viewMachine,
	})
	MayBeBilled = declare(Kind{
		Code: "may-be-billed", Level: status.Warn, Notify: "billed {node}",
		Title:   "{node} has stopped but may still be billed",
		Summary: "{Detail}",
		Advice:  "Delete the machine in your provider's console, then choose Remove permanently from its menu.",
		Admin:   cure.DeleteMachine, Button: viewMachine,
	})
	BilledWhileStopped = declare(Kind{
		Code: "billed-while-stopped", Level: status.Warn, Notify: "still on {node}",
		Title:   "{node} is still being billed",
		Summary: "{Detail}",
		Advice:  "Delete the machine in your provider's console. Verda keeps billing for machines that are only shut down.",
		Admin:   cure.DeleteMachine, Button: viewMachine,
	})
	BilledWhileIdle = declare(Kind{
		Code: "billed-while-idle", Level: status.Warn, Notify: "idle {node}",
		Title:   "{node} is idle",
		Summary: "{Detail}",
		Advice:  "If you don't need the machine, pause new jobs on it, then delete it in your provider's console.",
		Admin:   cure.DrainGiveBack, AdminArg: "{node}", Button: viewMachine,
	})
	BilledAfterCourse = declare(Kind{
		Code: "billed-after-course", Level: status.Warn, Notify: "course-billing",
		Title:   "Still paying {value} a day",
		Summary: "{Detail}",
		Advice:  "Delete what you no longer need in your provider's console. A machine that is only shut down may still be billed.",
		Admin:   cure.StopBilling, Button: action("review-costs", "plan.get", "Review costs"),
	})
	DeploymentsAfterCourse = declare(Kind{
		Code: "deployments-after-course", Level: status.Warn, Notify: "course-deployments",
		Title:   "{value} not removed",
		Summary: "The course has ended, but you still have {value} at Verda.",
		Advice:  "Each deployment has a disk, whose price is unknown. You can remove deployments once their containers have stopped.",
		Button:  action("remove-deployments", "renting.remove-deployment", "Remove deployments"),
	})
)
