package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

const frontendGap = "ComfyUI asks for frontend {name}, and participants are using {value}."

// The version of ComfyUI's frontend. The subject's name is the version that isn't being served.
var (
	FrontendBehind = declare(Kind{
		Code: "frontend-behind", Level: status.Warn, Title: "ComfyUI asks for a newer frontend",
		Summary: frontendGap,
		Advice:  "Jobs still run, but the newest nodes may not display correctly. You can switch now and roll back later.",
		Admin:   cure.SwitchFrontend, AdminArg: "{name}", Button: action("switch-frontend", "settings.set", "Switch frontend"),
	})
	FixedFrontendBehind = declare(Kind{
		Code: "fixed-frontend-behind", Level: status.Warn, Title: "ComfyUI asks for a newer frontend",
		Summary:  frontendGap,
		Advice:   "Jobs still run, but the newest nodes may not display correctly. Your administrator chose this version, so ask them to change it.",
		NoButton: needsAdministrator,
	})
	FrontendNotDownloaded = declare(Kind{
		Code: "frontend-not-downloaded", Level: status.Warn, Title: "{node} can't download the frontend",
		Summary: "The server {node} couldn't download frontend {name}, so it is still serving {value}.",
		Advice:  "Check that server's internet connection and disk space. The download is retried every 10 minutes.",
		Button:  viewMachine,
	})
)
