package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// CheckRehearsal is the check that every workshop's checkup has, and a single machine's doesn't.
const CheckRehearsal = "rehearsal"

var viewRehearsal = open("View rehearsal", "plan", "Rehearsal")

func declareUnrehearsed(k Kind) *Kind {
	k.Level, k.Steps, k.Check, k.Title = status.Warn, []string{"rehearsal"}, CheckRehearsal, "Not rehearsed"
	k.Admin, k.Button = cure.Rehearse, rehearse
	k.CausedBy = []*Kind{CourseEnded}
	return declare(k)
}

// Reasons why no rehearsal proves that templates work. Label lists their titles.
var (
	RehearsalMissing = declareUnrehearsed(Kind{
		Code:    "rehearsal-missing",
		Summary: "No rehearsal has been run yet.",
		Advice:  "Rehearse before class to check that every template works.",
	})
	RehearsalAborted = declareUnrehearsed(Kind{
		Code:    "rehearsal-aborted",
		Summary: "The last rehearsal failed before it could run a template.",
		Advice:  "The rehearsal report shows which step failed. Fix that, then rehearse again.", Alternative: viewRehearsal,
	})
	RehearsalIncomplete = declareUnrehearsed(Kind{
		Code:    "rehearsal-incomplete",
		Summary: "You haven't rehearsed {label} for this course.",
		Advice:  "Rehearse before class to check that every template works.",
	})
	RehearsalTemplateChanged = declareUnrehearsed(Kind{
		Code:    "rehearsal-template-changed",
		Summary: "You changed {label} after the last rehearsal.",
		Advice:  "Rehearse again to check the new version.",
	})
	RehearsalGPUChanged = declareUnrehearsed(Kind{
		Code:    "rehearsal-gpu-changed",
		Summary: "The GPU type has changed since you rehearsed {label}.",
		Advice:  "Rehearse again on the type of GPU that you'll use in class.", Alternative: viewMachines,
	})
	RehearsalComfyUIChanged = declareUnrehearsed(Kind{
		Code:    "rehearsal-comfyui-changed",
		Summary: "The ComfyUI version has changed since you rehearsed {label}.",
		Advice:  "Rehearse again with the current version.",
	})
	RehearsalPacksChanged = declareUnrehearsed(Kind{
		Code:    "rehearsal-packs-changed",
		Summary: "The node packs have changed since you rehearsed {label}.",
		Advice:  "Rehearse again with the current node packs.",
	})
	RehearsalOld = declareUnrehearsed(Kind{
		Code:    "rehearsal-old",
		Summary: "You last rehearsed {label} more than a week ago.",
		Advice:  "Rehearse again before your next class.",
	})
	RehearsalAllSkipped = declareUnrehearsed(Kind{
		Code:    "rehearsal-all-skipped",
		Summary: "The rehearsal had to skip every template.",
		Advice:  "The rehearsal report gives the reasons. Try the templates yourself in My ComfyUI.", Alternative: viewRehearsal,
	})
	RehearsalRunning = declare(Kind{
		Code: "rehearsal-running", Informational: true, Level: status.Warn, Steps: []string{"rehearsal"}, Check: CheckRehearsal, Title: "Rehearsing",
		Summary: "A rehearsal is in progress.",
		Advice:  "Keep the GPU machines running until the rehearsal has finished.",
		Admin:   cure.SeeRehearsal, Button: viewRehearsal,
	})
	RehearsalFlat = declare(Kind{
		Code: "rehearsal-flat", Level: status.Warn, Steps: []string{"rehearsal"}, Check: CheckRehearsal, Title: "Blank result",
		Summary: "The rehearsal of {label} produced one flat colour.",
		Advice:  "Likely causes are fp8 weights or fast attention on this GPU, the wrong VAE, or a corrupt model. Change the model or its settings, then rehearse again.",
		Button:  viewRehearsal, Alternative: rehearse, CausedBy: []*Kind{CourseEnded},
	})
	NoTemplates = declare(Kind{
		Code: "no-templates", Level: status.Warn, Check: CheckRehearsal, Title: "No templates",
		Summary: "You haven't added a template that participants can see.",
		Advice:  "Upload a workflow, or choose one from ComfyUI's catalogue. Then rehearse it.",
		Button:  viewTemplates, CausedBy: []*Kind{CourseEnded},
	})
	RehearsalFailed = declare(Kind{
		Code: "rehearsal-failed", Level: status.Fail, Steps: []string{"rehearsal"}, Check: CheckRehearsal, Title: "Failed rehearsal",
		Summary: "The last rehearsal of {label} failed.",
		Advice:  "Fix the cause and rehearse again, or hide the template from participants.",
		Admin:   cure.SeeRehearsal, Button: viewRehearsal, Alternative: rehearse,
	})
)
