package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Keeping one participant's jobs and files from another's.
var (
	IsolationFailed = declare(Kind{
		Code: "isolation-failed", Level: status.Fail, Blocks: status.BlocksGPU, Check: "isolation",
		Title:   "{label} failed its privacy check",
		Summary: "{label} can't keep participants' files private, so it isn't running jobs.",
		Advice:  "Roll back ComfyUI or remove the newest node pack, then restart ComfyUI.",
		Admin:   cure.FixSelfCheck, AdminArg: "{worker}", Button: viewLog, Alternative: restartWorker,
	})
	IsolationPartial = declare(Kind{
		Code: "isolation-partial", Level: status.Warn, Check: "isolation",
		Title:   "Files aren't fully private on {node}",
		Summary: "A workflow on {node} could read other participants' files.",
		Advice:  "If their files must stay private, pause that machine's jobs and ask your administrator to isolate it.",
		Admin:   cure.GetLandlock, Button: viewMachine,
	})
	PacksUnisolated = declare(Kind{
		Code: "packs-unisolated", Level: status.Warn, Check: "isolation",
		Title:   "Node packs aren't isolated on {node}",
		Summary: "Node packs on {node} can expose one participant's files to another.",
		Advice:  "If you use node packs, ask your administrator to let the workshop start ComfyUI on that machine.",
		Admin:   cure.ManageComfyUI, Button: viewMachine,
	})
	CacheUnisolated = declare(Kind{
		Code: "cache-unisolated", Level: status.Warn,
		Title:   "Jobs are slower on {label}",
		Summary: "{label} restarts ComfyUI between participants to keep their results apart, so jobs are slower.",
		Advice:  "For full speed, go back to the previous ComfyUI version or node packs.",
		Admin:   cure.AvoidStrictMode, Button: viewInstallations,
	})
	RunsAsAgent = declare(Kind{
		Code: "runs-as-agent", Level: status.Warn,
		Title:   "Workflows can tamper with {node}",
		Summary: "A workflow on {node} could read the workshop's files there, or stop ComfyuME.",
		Advice:  "Ask your administrator to give ComfyUI its own system account on that machine.",
		Admin:   cure.OwnUser, Button: viewMachine,
	})
	KeyExposed = declare(Kind{
		Code: "key-exposed", Level: status.Fail, Blocks: status.BlocksGPU,
		Title:   "{node} can't run jobs safely",
		Summary: "{node} takes no jobs, because a workflow there could read the key that lets machines join the workshop.",
		Advice:  "Rent machines instead of containers.",
		Admin:   cure.OwnUser, Button: viewMachine,
	})
	SharedSystemUser = declare(Kind{
		Code: "shared-system-user", Level: status.Warn,
		Title:   "Workflows aren't isolated on {node}",
		Summary: "One person's workflow on {node} could watch or stop another's.",
		Advice:  "Ask your administrator to give each GPU its own system account on that machine.",
		Admin:   cure.EachUser, Button: viewMachine,
	})
	SharedFilesWritable = declare(Kind{
		Code: "shared-files-writable", Level: status.Warn,
		Title:   "Workflows can change models on {node}",
		Summary: "A workflow on {node} could change models and other shared files.",
		Advice:  "Ask your administrator to make those folders read-only for ComfyUI.",
		Admin:   cure.NotWritable, Button: viewMachine,
	})
	ScriptsUnreviewed = declare(Kind{
		Code: "scripts-unreviewed", Level: status.Warn,
		Title:   "{value} to review",
		Summary: "{Detail}",
		Advice:  "Allow the scripts only if you trust the node pack.",
		Admin:   cure.AllowPack, AdminArg: "{name}", Button: reviewScripts,
	})
	ScriptsChanged = declare(Kind{
		Code: "scripts-changed", Level: status.Warn,
		Title:   "Changed scripts on {label}",
		Summary: "A node pack's scripts on {label} differ from those you approved.",
		Advice:  "Participants still get the approved version. Allow the new one only if you trust it.",
		Admin:   cure.AllowPack, AdminArg: "{name}", Button: reviewScripts,
	})
)
