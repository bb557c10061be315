package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

var downloadModels = action("download-models", "models.download-for-templates", "Download models")

// Reasons why templates can't run, apart from a problem with one model. Label lists their titles.
var (
	TemplateNodesMissing = declare(Kind{
		Code: "template-nodes-missing", Level: status.Fail, Blocks: status.BlocksSomeJobs, Steps: []string{"models"}, Check: "templates",
		Title:   "Template nodes missing",
		Summary: "No GPU has all the nodes needed for {label}.",
		Advice:  "Add a node pack that provides {value}, or replace the template.",
		Admin:   cure.AddPack, Button: action("add-pack", "packs.request", "Add a node pack"),
	})
	TemplateModelsMissing = declare(Kind{
		Code: "template-models-missing", Level: status.Fail, Blocks: status.BlocksSomeJobs, Steps: []string{"models"}, Check: "templates",
		Title:   "Template models missing",
		Summary: "No GPU has all the models needed for {label}.",
		Advice:  "Download the missing models before class.",
		Admin:   cure.FindModels, Button: downloadModels,
	})
	TemplateModelsQueued = declare(Kind{
		Code: "template-models-queued", Informational: true, Level: status.Fail, Steps: []string{"models"}, Check: "templates",
		Title:   "Waiting for models",
		Summary: "The models for {label} haven't finished downloading.",
		Advice:  "Downloads continue automatically while a GPU machine is online.", Button: viewModels,
	})
	TemplateOnSomeGPUs = declare(Kind{
		Code: "template-on-some-gpus", Level: status.Warn, Check: "templates",
		Title:   "Only on some GPUs",
		Summary: "Only some of the GPUs can run {label}, so jobs may wait longer.",
		Advice:  "Download the models to every machine, and check that each has the same node packs.",
		Admin:   cure.FindModels, Button: downloadModels,
	})
	TemplateNotPrepared = declare(Kind{
		Code: "template-not-prepared", Level: status.Warn, Steps: []string{"rehearsal"}, Check: "templates",
		Title:   "Not prepared",
		Summary: "Participants can't queue {label} from the Film page until your browser has prepared it.",
		Advice:  "Select Prepare, and leave the new tab open until it has finished. Then rehearse.", Button: action("prepare-templates", "people.link", "Prepare"),
	})
	TemplateScriptsBlocked = declare(Kind{
		Code: "template-scripts-blocked", Level: status.Warn, Steps: []string{"rehearsal"}, Check: "templates",
		Title:   "Scripts not allowed",
		Summary: "Preparing {label} for the Film page needs the browser scripts of a node pack.",
		Advice:  "Allow the pack's scripts if you trust it, or hide the template.", Button: reviewScripts,
	})
	TemplatesUnchecked = declare(Kind{
		Code: "templates-unchecked", Informational: true, Level: status.Warn, Unchecked: true, Steps: []string{"models"}, Check: "templates",
		Title:   "Waiting for a GPU",
		Summary: "Templates can't be checked for missing nodes and models until a GPU is online.",
		Advice:  "They are checked automatically when a GPU connects, such as for a rehearsal.", Button: viewMachines,
	})
	TemplateModelsUnproven = declare(Kind{
		Code: "template-models-unproven", Level: status.ToDo, Steps: []string{"models"},
		Title:   "Waiting for a GPU",
		Summary: "No GPU has confirmed that it has the models for {label}.",
		Advice:  "Download the models while a GPU machine is online.", Button: downloadModels,
	})
)
