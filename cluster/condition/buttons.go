package condition

import "github.com/ahelme/comfyume/cluster/status"

// action returns a button that leads to an operation of the admin API, or to none if that is "". name is
// the function in ui/assets/js/views/fixes.js that asks for any details and calls it on the subject.
func action(name, operation, label string) status.Button {
	return status.Button{Action: name, Operation: operation, Label: label}
}

// open returns a button that shows a page, scrolled to the card with a heading unless that is "".
func open(label, page, card string) status.Button {
	return status.Button{Action: "open", Label: label, Page: page, Card: card}
}

// Buttons that several kinds share.
var (
	viewMachine       = action("view-machine", "", "View machine")
	viewLog           = action("view-log", "gpus.log", "View log")
	addMachine        = action("add-machine", "machines.add", "Add a GPU")
	freeSpace         = open("Free up space", "storage", "")
	setBudget         = action("set-budget", "costs.set-budget", "Set budget")
	rehearse          = action("rehearse", "rehearsal.start", "Rehearse")
	openSettings      = action("settings", "settings.set", "Open settings")
	restartWorker     = action("restart-worker", "gpus.restart", "Restart")
	changeLimits      = action("settings", "settings.set", "Change limits")
	viewPeople        = open("View people", "people", "")
	reviewScripts     = open("Review scripts", "machines", "Node pack scripts")
	viewMachines      = open("View machines", "machines", "All machines")
	viewRented        = open("View machines", "machines", "All machines")
	viewRenting       = open("View renting", "plan", "Renting")
	viewModels        = open("View models", "templates", "Models")
	viewTemplates     = open("View templates", "templates", "Templates")
	viewInstallations = open("View software", "machines", "ComfyUI installations")
	viewTimetable     = open("View timetable", "plan", "Timetable")
	viewCourse        = open("View course", "plan", "Course")
	viewBackups       = open("View backups", "connections", "")
	openConnections   = open("Open Connections", "connections", "")
)

// Reasons for having no button.
const (
	clearsAutomatically = "it clears automatically"
	shownOnTile         = "it is shown in the person's panel, which has the buttons"
	needsAdministrator  = "it can only be fixed on the machine itself"
)
