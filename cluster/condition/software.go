package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

var viewNodePacks = open("View node packs", "machines", "Node packs")

// Installing ComfyUI and node packs.
var (
	SetupFailed = declare(Kind{
		Code: "setup-failed", Level: status.Fail, Blocks: status.BlocksGPU, Notify: "set-up@{node}", Title: "{node} setup failed",
		Summary: "ComfyUI couldn't be set up on {node}.",
		Advice:  "Machines > Software shows which step failed, and how to fix it.",
		Button:  viewInstallations,
	})
	ComfyUIFallback = declare(Kind{
		Code: "comfyui-fallback", Level: status.Warn, Notify: "comfyui-fallback", Title: "Using an older ComfyUI version",
		Summary: "This workshop uses ComfyUI {value}, because the newest release couldn't be installed or failed its self-check.",
		Advice:  "Machines > Software gives the reason, lists any templates that need a newer version, and lets you change the version.",
		Button:  viewInstallations,
	})
	ComfyUIUntested = declare(Kind{
		Code: "comfyui-untested", Level: status.Warn, Title: "Untested ComfyUI version",
		Summary: "The rehearsal failed on ComfyUI {value}, which is newer than the tested version, {name}.",
		Advice:  "If the report shows no other cause, switch to the tested version and rehearse again.",
		Admin:   cure.UseTested, Button: action("use-tested-comfyui", "comfyui.switch", "Use tested version"),
	})
	LibrariesDiffer = declare(Kind{
		Code: "libraries-differ", Level: status.Warn, Title: "{node} has different libraries",
		Summary: "The Python libraries on {node} differ from those that ComfyUI {value} was first installed with.",
		Advice:  "Run a rehearsal before class to check that the templates still work.",
		Admin:   cure.RehearseAgain, Button: rehearse,
	})
	PackDisabled = declare(Kind{
		Code: "pack-disabled", Level: status.Warn, Title: "A node pack was disabled",
		Summary: "The node pack {name} was disabled because it failed to install or load.",
		Advice:  "Other node packs are not affected. You can read the error or dismiss this warning under Machines > Software.",
		Admin:   cure.BrokenPack, AdminArg: "{name}", Button: viewNodePacks,
	})
	PacksRequested = declare(Kind{
		Code: "packs-requested", Level: status.Warn, Title: "{value} requested",
		Summary: "You have {value} to review: {label}.",
		Advice:  "Approve or decline each request under Machines > Software.",
		Admin:   cure.AnswerPack, AdminArg: "{name}", Button: viewNodePacks,
	})
	PacksNotInstalled = declare(Kind{
		Code: "packs-not-installed", Level: status.Warn, Title: "{node} is missing node packs",
		Summary: "Some node packs couldn't be installed on {node}, so workflows that use them can't run there.",
		Advice:  "Machines > Software shows the error, and lets you roll back the last change.",
		Admin:   cure.CheckPacks, Button: viewNodePacks,
	})
)
