package condition

import "github.com/ahelme/comfyume/cluster/status"

var viewStandby = open("View standby", "machines", "All machines")

// The standby. These only affect readiness, because the class doesn't depend on it.
var (
	StandbyToDo = declare(Kind{
		Code: "standby-todo", Level: status.ToDo, Steps: []string{"standby"},
		Title:   "Add a standby",
		Summary: "No standby could continue the class if the server were lost.",
		Advice:  "Run one command on your Mac or a Linux computer.",
		Button:  action("add-standby", "standby.add", "Add a standby"),
	})
	StandbyOffline = declare(Kind{
		Code: "standby-offline", Level: status.Warn,
		Title:   "The standby is offline",
		Summary: "The standby, {node}, is offline or asleep, so it isn't copying new work.",
		Advice:  "Wake it before class, and keep it awake.",
		Button:  viewStandby,
	})
	StandbyIncomplete = declare(Kind{
		Code: "standby-incomplete", Level: status.Warn, Steps: []string{"standby"},
		Title:   "The standby isn't ready",
		Summary: "The standby, {node}, couldn't take over everything yet.",
		Advice:  "See Setup > Machines for what is missing.",
		Button:  viewStandby,
	})
	SpareAddressFailing = declare(Kind{
		Code: "spare-address-failing", Level: status.Warn, Steps: []string{"standby"},
		Title:   "The spare address isn't working",
		Summary: "Participants couldn't reach {node} at its spare address.",
		Advice:  "A new address can take ten minutes to work. See Setup > Machines for the cause.",
		Button:  viewStandby,
	})
)
