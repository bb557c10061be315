package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// A class that is running on the standby.
var (
	OnStandby = declare(Kind{
		Code: "on-standby", Level: status.Warn,
		Title:   "{node} has taken over",
		Summary: "The standby {node} has taken over from the main server.",
		Advice:  "Keep it plugged in and online, with its lid open. Restart or replace the main server, then hand the class back.",
		Button:  action("show-takeover", "recovery.status", "Next steps"),
	})
	ServerBack = declare(Kind{
		Code: "server-back", Level: status.Warn,
		Title:   "{name} is back online",
		Summary: "{name} is back online, but the standby {node} is still running the class.",
		Advice:  "Hand the class back during a break. Until then, keep the standby online, with its lid open.",
		Button:  action("hand-back", "recovery.hand-back", "Hand back"), Alternative: action("show-takeover", "recovery.status", "Show address"),
	})
)

// A leader whose backups show a later generation. The label is when that began.
var (
	Superseded = declare(Kind{
		Code: "superseded", Level: status.Fail, Blocks: status.BlocksJobs, Notify: "superseded",
		Title:   "{name} has newer work",
		Summary: "{name} took over on {label}, so {node} is read-only and can't rent or delete GPUs. These may still be billing: {value}.",
		Advice:  "Wake {name} and connect it to the internet. If you can't, choose Continue here, and check Verda's console for running GPUs.",
		Button:  continueHere,
	})
	OtherCopy = declare(Kind{
		Code: "other-copy", Level: status.Warn, Notify: "other-copy",
		Title:   "Another copy of the workshop was started",
		Summary: "The backups show that a server named {name} started another copy of this workshop on {label}. Both can rent GPUs, and that copy will replace this one if they meet. Its last backup is kept, and a restore uses whichever copy backed up last.",
		Advice:  "If it replaced this server, switch this one off or connect both to Tailscale. If it was a trial, delete it and choose Continue here.",
		Button:  continueHere,
	})
	continueHere = action("continue-here", "recovery.continue", "Continue here")
)

// LogWasMissing is reported by the only voter.
var LogWasMissing = declare(Kind{
	Code: "log-was-missing", Level: status.Warn,
	Title:    "Recent changes may be missing",
	Summary:  "{node} started with a missing or damaged log of recent changes, so work since its last backup may be missing.",
	Advice:   "Wake the standby, if you have one. Recover missing work appears if it has later work. Otherwise, ask everyone to check their latest work. This warning ends after a day, or when you restart the server.",
	NoButton: "Recover missing work has its own warning",
})

// WorkToSalvage is reported by a server that can read an abandoned history.
var WorkToSalvage = declare(Kind{
	Code: "work-to-salvage", Level: status.Warn, HealthCheck: "salvage",
	Title:   "{node} has work to recover",
	Summary: "{node} has found work that was left out by a takeover, a restore, or a server that started with older data.",
	Advice:  "Recover it before people continue, or dismiss it. Until then, it is kept, and deleting files may free no space.",
	Admin:   cure.SalvageWork, Button: action("recover-work", "recovery.recover-work", "Recover missing work"),
})
