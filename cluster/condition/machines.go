package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Any machine, its agent and its network.
var (
	ServerOffline = declare(Kind{
		Code: "server-offline", Level: status.Warn,
		Title:   "{node} offline",
		Summary: "{node} is not responding.",
		Advice:  "Start the machine, or remove it from the workshop if it is permanently gone.",
		Admin:   cure.StartNode, AdminArg: "{node}", Button: viewMachine,
	})
	NotJoined = declare(Kind{
		Code: "not-joined", Level: status.Fail, Blocks: status.BlocksGPU, HealthCheck: "joined",
		Title:   "{node} can't reach the workshop",
		Summary: "{node} can't reach the workshop's server.",
		Advice:  "Check that both machines are switched on and connected to the internet.",
		Admin:   cure.StartQueue, Button: viewMachine,
	})
	NewerVersion = declare(Kind{
		Code: "newer-version", Level: status.Warn,
		Title:   "{node} has a newer version",
		Summary: "{node} runs a newer version of ComfyuME than the rest of the workshop.",
		Advice:  "Ask your administrator to upgrade the other machines. Until every server is upgraded, new features are unavailable.",
		Admin:   cure.UpgradeOthers, Button: viewMachines,
	})
	FilmsLocked = declare(Kind{
		Code: "films-locked", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Films can't be edited",
		Summary: "Films are locked until {value} upgraded or removed.",
		Advice:  "Switch each of those servers on and upgrade it, or choose Remove permanently from its menu.",
		Admin:   cure.UpgradeOthers, Button: viewMachines,
	})
	MixedVersions = declare(Kind{
		Code: "mixed-versions", Level: status.Warn,
		Title:   "Version mismatch",
		Summary: "The machines run different versions of ComfyuME.",
		Advice:  "Ask your administrator to upgrade the older ones.",
		Admin:   cure.UpgradeOlder, Button: viewMachines, CausedBy: []*Kind{NewerVersion, FilmsLocked},
	})
	TailscaleUnreachable = declare(Kind{
		Code: "tailscale-unreachable", Level: status.Fail, HealthCheck: "tailnet", Check: "tailnet",
		Title:   "{node} can't reach Tailscale",
		Summary: "{node} can't connect to Tailscale, which links the workshop's machines.",
		Advice:  "Check its internet connection, status.tailscale.com, and its entry in the Tailscale admin console.",
		Admin:   cure.ReachTailnet, Button: viewMachine,
	})
	TailscaleSecretRejected = declare(Kind{
		Code: "tailscale-secret-rejected", Level: status.Fail, Check: "tailnet",
		Title:   "Tailscale secret rejected",
		Summary: "Tailscale doesn't accept the secret on {node}, so new GPU machines can't join.",
		Advice:  "Ask your administrator to replace the Tailscale secret.",
		Admin:   cure.ReplaceClientSecret, Button: viewMachine,
	})
	Relayed = declare(Kind{
		Code: "relayed", Level: status.Warn, Check: "tailnet",
		Title:   "Slow connection to {node}",
		Summary: "{node} has no direct connection, so videos and models transfer slowly.",
		Advice:  "Ask your administrator to check that machine's firewall.",
		Admin:   cure.OpenOutgoing, Button: viewMachine,
	})
	ClockWrong = declare(Kind{
		Code: "clock-wrong", Level: status.Fail, Check: "clock",
		Title:   "Wrong time on {node}",
		Summary: "The clock on {node} is out of sync.",
		Advice:  "Turn on automatic time on that machine, or ask your administrator to.",
		Admin:   cure.SetClock, Button: viewMachine,
	})
	ClockJumped = declare(Kind{
		Code: "clock-jumped", Level: status.Warn, HealthCheck: "clock", Check: "clock", Notify: "clock@{node}",
		Title:   "Check the clock on {node}",
		Summary: "The clock on {node} has jumped, differs from another clock, or is earlier than the workshop's latest changes.",
		Advice:  "Turn on automatic time on every machine, and on your coordination server if you host your own. This clears once the clocks are right and no job is running.",
		Admin:   cure.SetClock, Button: viewMachine, CausedBy: []*Kind{ClockWrong},
	})
	StateUnreadable = declare(Kind{
		Code: "state-unreadable", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Data folder unreadable",
		Summary: "ComfyuME isn't allowed to open its data folder on {node}.",
		Advice:  "Ask your administrator to correct the folder's owner.",
		Admin:   cure.OwnStateFolder, Button: viewMachine,
	})
	FFmpegMissing = declare(Kind{
		Code: "ffmpeg-missing", Level: status.Warn,
		Title:   "ffmpeg missing on {node}",
		Summary: "The video tool ffmpeg isn't installed on {node}, so some previews, frames and renders are unavailable.",
		Advice:  "Ask your administrator to install ffmpeg on that machine.",
		Admin:   cure.InstallFFmpeg, Button: viewMachine,
	})
	FFmpegUnisolated = declare(Kind{
		Code: "ffmpeg-unisolated", Level: status.Warn,
		Title:   "ffmpeg isn't isolated on {node}",
		Summary: "The video tool ffmpeg can't be isolated from other people's files on {node}.",
		Advice:  "Ask your administrator to update that machine's operating system.",
		Admin:   cure.GetLandlock, Button: viewMachine,
	})
	PhotoDecodersMissing = declare(Kind{
		Code: "photo-decoders-missing", Level: status.Warn,
		Title:   "{node} can't read iPhone photos",
		Summary: "ComfyuME on {node} was built without its HEIC and AVIF decoders, so those photos can't be shown or used.",
		Advice:  "Ask your administrator to rebuild it. Until then, upload JPEG or PNG images.",
		Admin:   cure.BuildWithDecoders, Button: viewMachine,
	})
	ServiceDown = declare(Kind{
		Code: "service-down", Level: status.Fail, Check: "service", Blocks: status.BlocksAccess,
		Title:   "ComfyuME isn't working",
		Summary: "ComfyuME isn't running properly on {node}.",
		Advice:  "Ask your administrator to check its log and start it again.",
		Admin:   cure.FixService, NoButton: needsAdministrator,
	})
	ServiceUnreliable = declare(Kind{
		Code: "service-unreliable", Level: status.Warn, Check: "service",
		Title:   "ComfyuME may not stay running",
		Summary: "ComfyuME on {node} isn't set to start automatically, or has restarted unexpectedly.",
		Advice:  "Ask your administrator to check the service.",
		Admin:   cure.ServiceLog, NoButton: needsAdministrator,
	})
	CheckOverdue = declare(Kind{
		Code: "check-overdue", Informational: true, Level: status.Warn,
		Title:   "{node}: {name} check is overdue",
		Summary: "A routine check on {node} is taking too long.",
		Advice:  "The machine may be overloaded. This clears when the check next passes.",
		Admin:   cure.Overdue, Button: viewMachine,
	})
	CheckHangs = declare(Kind{
		Code: "check-hangs", Level: status.Fail,
		Title:   "{node}: {name} check is overdue",
		Summary: "An essential check on {node} isn't finishing.",
		Advice:  "The machine may be overloaded, or a disk may be disconnected. Reboot it if this continues.",
		Admin:   cure.Hangs, Button: viewMachine,
	})
	CheckSkipped = declare(Kind{
		Code: "check-skipped", Level: status.Warn, Unchecked: true,
		Title:   "Not checked on {node}",
		Summary: "A check on {node} couldn't be completed.",
		Advice:  "Check again once the machine is fully running.",
		Button:  viewMachine,
	})
	UnknownFault = declare(Kind{
		Code: "unknown-fault", Level: status.Warn,
		Title:   "Problem on {node}",
		Summary: "{node} reported a problem that this server doesn't recognise.",
		Advice:  "Ask your administrator to check that machine.",
		Admin:   cure.DoctorThere, Button: viewMachine,
	})
)
