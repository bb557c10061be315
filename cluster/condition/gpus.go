package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// GPUs, and the ComfyUI process of each.
var (
	NoGPU = declare(Kind{
		Code: "no-gpu", Level: status.Fail, Blocks: status.BlocksJobs, Check: "GPUs", Notify: "no-gpu",
		Title:   "No GPU available",
		Summary: "No GPUs are accepting jobs.",
		Advice:  "Jobs stay queued until you start or add a GPU.",
		Admin:   cure.AddGPU, Button: addMachine,
	})
	NoGPUYet = declare(Kind{
		Code: "no-gpu-yet", Level: status.Fail, NextStep: true, Blocks: status.BlocksJobs, Check: "GPUs",
		Title:   "No GPU yet",
		Summary: "The workshop doesn't have a GPU yet.",
		Advice:  "Rent GPUs from Verda, or connect a machine of your own.",
		Admin:   cure.AddGPU, Button: addMachine,
	})
	GPUOnDemand = declare(Kind{
		Code: "gpu-on-demand", Informational: true, Level: status.Warn, Check: "GPUs",
		Title:   "No GPU to check",
		Summary: "No GPU is online, so none could be checked.",
		Advice:  "A GPU is started automatically when it is needed.",
		Admin:   cure.RentsItself, Button: viewRenting, CausedBy: []*Kind{DryRunFailed},
	})
	GPUStarting = declare(Kind{
		Code: "gpu-starting", Informational: true, Level: status.Warn, Check: "ComfyUI",
		Title:   "{label} is starting",
		Summary: "{label} is still starting.",
		Advice:  "It will accept jobs as soon as it is ready.",
		Admin:   cure.SetupProgress, Button: viewInstallations, CausedBy: []*Kind{FirstGPUStarting, SetupFailed, ComfyUIUnreachable},
	})
	FirstGPUStarting = declare(Kind{
		Code: "first-gpu-starting", Informational: true, Level: status.Fail, Check: "GPUs",
		Title:   "No GPU is ready yet",
		Summary: "No GPU has finished starting yet.",
		Advice:  "Jobs will start as soon as one is ready.",
		Admin:   cure.SetupProgress, Button: viewInstallations, CausedBy: []*Kind{ComfyUIUnreachable},
	})
	GPUOverdue = declare(Kind{
		Code: "gpu-overdue", Level: status.Warn, Check: "GPUs", Notify: "no-gpu",
		Title:   "No GPU available",
		Summary: "Jobs have been waiting for a GPU to start for over {value}.",
		Advice:  "Check the machine's progress, or add another one.",
		Admin:   cure.Doctor, Button: viewInstallations, Alternative: addMachine,
	})
	GPUMachineOffline = declare(Kind{
		Code: "gpu-machine-offline", Level: status.Warn, Blocks: status.BlocksGPU,
		Title:   "{label} offline",
		Summary: "The GPU machine {node} isn't responding.",
		Advice:  "Check that it is switched on and connected. If you no longer use it, choose Remove permanently from its menu.",
		Admin:   cure.StartOrAddGPU, AdminArg: "{node}", Button: addMachine, Alternative: viewMachine, CausedBy: []*Kind{RentalNotResponding, RentalReplaced},
	})
	RentalNotResponding = declare(Kind{
		Code: "rental-not-responding", Level: status.Warn, Blocks: status.BlocksGPU,
		Title:   "{label} not responding",
		Summary: "The rented machine {node} isn't responding.",
		Advice:  "It is still being billed. Replace it now, or wait: during class it is usually replaced after two minutes, or ten if you're at your maximum number of machines or short of budget.",
		Button:  action("replace-machine", "renting.replace", "Replace"), Alternative: viewMachine,
	})
	RentalReplaced = declare(Kind{
		Code: "rental-replaced", Informational: true, Level: status.Warn, Blocks: status.BlocksGPU,
		Title:   "{label} not responding",
		Summary: "The rented machine {node} isn't responding, so {value} was rented to replace it.",
		Advice:  "Both are billed until one is deleted. Release it now if you don't expect it to reconnect.",
		Button:  viewMachine,
	})
	LastGPULost = declare(Kind{
		Code: "last-gpu-lost", Level: status.Fail, Blocks: status.BlocksJobs, Check: "GPUs", Notify: "no-gpu",
		Title:   "No GPU available",
		Summary: "The last GPU failed or went offline, and its replacement hasn't started yet.",
		Advice:  "Another machine will be started automatically. Jobs keep their positions in the queue.",
		Button:  viewMachines,
	})
	ReplacementStarting = declare(Kind{
		Code: "replacement-starting", Level: status.Fail, Blocks: status.BlocksJobs, Check: "GPUs", Notify: "no-gpu",
		Title:   "No GPU available",
		Summary: "The last GPU failed or went offline. A replacement is starting.",
		Advice:  "Jobs keep their positions in the queue, and will resume as soon as {node} is ready.",
		Button:  viewMachine,
	})
	GPUMissing = declare(Kind{
		Code: "gpu-missing", Level: status.Warn, Blocks: status.BlocksGPU, Notify: "no-gpu@{node}",
		Title:   "{node} has no usable GPU",
		Summary: "{node} has no usable GPU.",
		Advice:  "It is checked again every 30 seconds. If this continues, replace the machine.",
		Admin:   cure.GPUAgain, Button: viewMachine, CausedBy: []*Kind{DriverUnusable, KeyExposed},
	})
	GPUCheckFailed = declare(Kind{
		Code: "gpu-check-failed", Level: status.Fail, Blocks: status.BlocksGPU, Notify: "gpu-check@{node}",
		Title:   "{label} failed its GPU check",
		Summary: "{label} failed its check and isn't accepting jobs.",
		Advice:  "It is checked again automatically. Its log shows whether ComfyUI can't start, or the GPU is at fault and needs another type or system image.",
		Admin:   cure.GPUCheckFailed, Button: viewLog,
	})
	GPUCheckWarning = declare(Kind{
		Code: "gpu-check-warning", Level: status.Warn,
		Title:   "Some workflows may fail on {label}",
		Summary: "{label} passed its check with a warning.",
		Advice:  "Most workflows are unaffected. Rehearse the templates on it before class.",
		Admin:   cure.GPUCheckWarns, Button: rehearse,
	})
	GPUOutOfService = declare(Kind{
		Code: "gpu-out-of-service", Level: status.Fail, Blocks: status.BlocksGPU, Check: "ComfyUI",
		Title:   "{label} is out of service",
		Summary: "{label} is out of service.",
		Advice:  "Its row under Setup > Machines says why. Fix that, then return it to service if it doesn't return automatically.",
		Admin:   cure.WorkerRelease, AdminArg: "{worker}", Button: action("release-worker", "gpus.release", "Return to service"), CausedBy: []*Kind{IsolationFailed, GPUDiskFull, VolumeStalled},
	})
	GPUUnmeasured = declare(Kind{
		Code: "gpu-unmeasured", Informational: true, Level: status.Warn,
		Title:   "Can't read GPU usage on {node}",
		Summary: "GPU usage on {node} can't be measured.",
		Advice:  "Jobs still run. If this continues, ask your administrator to check the GPU driver.",
		Button:  viewMachine,
	})
	GPUInUse = declare(Kind{
		Code: "gpu-in-use", Level: status.Warn,
		Title:   "GPU in use on {node}",
		Summary: "Another program is using GPU memory on {node}.",
		Advice:  "Stop that program, or large jobs may run out of memory.",
		Admin:   cure.OtherUse, Button: viewMachine,
	})
	DriverUnusable = declare(Kind{
		Code: "driver-unusable", Level: status.Fail, Blocks: status.BlocksGPU,
		Title:   "GPU driver problem on {node}",
		Summary: "The GPU driver on {node} is missing or too old.",
		Advice:  "Use a machine whose system image includes the NVIDIA driver for CUDA 13.",
		Admin:   cure.Driver, Button: viewMachine,
	})
	FastKernelsOff = declare(Kind{
		Code: "fast-kernels-off", Level: status.Warn,
		Title:   "Renders are slower on {node}",
		Summary: "ComfyUI's fast kernels are off on {node}, so videos can take much longer.",
		Advice:  "Use a machine whose system image has CUDA 13, or ask your administrator to update its driver and PyTorch.",
		Admin:   cure.FastKernels, Button: viewMachine,
	})
	DriverSlow = declare(Kind{
		Code: "driver-slow", Level: status.Warn, Unchecked: true,
		Title:   "GPU driver not responding",
		Summary: "The GPU driver on {node} didn't respond in time.",
		Advice:  "Check again, and reboot that machine if it never responds.",
		Admin:   cure.PersistenceMode, Button: viewMachine,
	})
	MachineLeaving = declare(Kind{
		Code: "machine-leaving", Level: status.Warn, Blocks: status.BlocksGPU,
		Title:   "{node} isn't accepting new jobs",
		Summary: "{node} is shutting down and isn't accepting new jobs.",
		Advice:  "Add another GPU machine if the class still needs one.",
		Button:  viewMachine, CausedBy: []*Kind{MachinePaused},
	})
	GPUMachineIdle = declare(Kind{
		Code: "gpu-machine-idle", Level: status.Warn, Notify: "idle {node}",
		Title:   "{node} is idle and costing money",
		Summary: "{node} has been idle for {value}.",
		Advice:  "If you don't need it, pause its jobs and delete it in your provider's console.",
		Admin:   cure.DrainGiveBack, AdminArg: "{node}", Button: viewMachine,
	})
	ComfyUICrashing = declare(Kind{
		Code: "comfyui-crashing", Level: status.Fail, Blocks: status.BlocksGPU, Check: "ComfyUI", Notify: "loops@{node}",
		Title:   "{label} keeps crashing",
		Summary: "ComfyUI on {label} keeps crashing.",
		Advice:  "Check its log. If this began with an update or a new node pack, roll that back.",
		Admin:   cure.RestartWorker, AdminArg: "{worker}", Button: viewLog, Alternative: restartWorker, CausedBy: []*Kind{GPUCheckFailed, IsolationFailed},
	})
	ComfyUIStopped = declare(Kind{
		Code: "comfyui-stopped", Level: status.Fail, Blocks: status.BlocksGPU, Check: "ComfyUI",
		Title:   "ComfyUI is stopped on {label}",
		Summary: "ComfyUI on {label} is stopped.",
		Advice:  "Start it to run jobs on that GPU again.",
		Admin:   cure.RestartWorker, AdminArg: "{worker}", Button: action("start-worker", "gpus.start", "Start ComfyUI"),
	})
	ComfyUIUnresponsive = declare(Kind{
		Code: "comfyui-unresponsive", Level: status.Fail, Blocks: status.BlocksGPU, Check: "ComfyUI",
		Title:   "ComfyUI isn't responding on {label}",
		Summary: "ComfyUI on {label} isn't responding.",
		Advice:  "Check its log, then restart it.",
		Admin:   cure.RestartWorker, AdminArg: "{worker}", Button: viewLog, Alternative: restartWorker, CausedBy: []*Kind{VolumeStalled, GPUDiskFull},
	})
	ComfyUIUnreachable = declare(Kind{
		Code: "comfyui-unreachable", Level: status.Fail, Blocks: status.BlocksGPU, Check: "ComfyUI",
		Title:   "ComfyUI isn't running on {node}",
		Summary: "ComfyUI on {node} isn't responding.",
		Advice:  "The workshop doesn't start this ComfyUI, so start it on that machine.",
		Admin:   cure.StartComfyUI, Button: viewMachine,
	})
	ComfyUINotFound = declare(Kind{
		Code: "comfyui-not-found", Level: status.Fail, Blocks: status.BlocksGPU,
		Title:   "ComfyUI not found on {node}",
		Summary: "ComfyUI isn't installed in the expected folder on {node}.",
		Advice:  "Ask your administrator to correct that machine's ComfyUI folder.",
		Admin:   cure.RightComfyUI, Button: viewMachine,
	})
	ComfyUIShared = declare(Kind{
		Code: "comfyui-shared", Level: status.Fail, Check: "ComfyUI",
		Title:   "Two machines share one ComfyUI",
		Summary: "{name} and {node} are connected to the same ComfyUI.",
		Advice:  "Stop ComfyuME on one of them, or ask your administrator to give each its own ComfyUI.",
		Admin:   cure.OneAgent, Button: viewMachine,
	})
	ComfyUIDisconnects = declare(Kind{
		Code: "comfyui-disconnects", Informational: true, Level: status.Warn,
		Title:   "{label} missed progress updates",
		Summary: "Some progress updates from {label} were late or missing.",
		Advice:  "Jobs still finish. This can happen on a busy machine, and clears automatically.",
		Admin:   cure.OnePage, Button: viewMachine,
	})
	OutOfRAM = declare(Kind{
		Code: "out-of-ram", Level: status.Warn,
		Title:   "{label} ran out of system memory",
		Summary: "ComfyUI on {label} ran out of system memory and was restarted.",
		Advice:  "Use fewer frames, a lower resolution or a smaller model, or a machine with more RAM.",
		Admin:   cure.MoreRAM, Button: viewLog,
	})
	FramesUnlimited = declare(Kind{
		Code: "frames-unlimited", Level: status.Warn,
		Title:   "Models may reload more often on {label}",
		Summary: "With this ComfyUI, {label} keeps old takes in memory, so changing templates can be slower after many jobs.",
		Advice:  "For full speed, go back to the previous ComfyUI version or node packs.",
		Admin:   cure.RestoreFrameLimit, Button: viewInstallations,
	})
	ModelsUndetected = declare(Kind{
		Code: "models-undetected", Level: status.Warn, Blocks: status.BlocksSomeJobs,
		Title:   "Some models aren't detected on {label}",
		Summary: "Some model files on {label} don't appear in ComfyUI.",
		Advice:  "Check that each model is in the right folder.",
		Button:  viewModels,
	})
	NodeListInvalid = declare(Kind{
		Code: "node-list-invalid", Level: status.Warn,
		Title:   "Invalid ComfyUI node list from {label}",
		Summary: "The list of nodes and models from {label} can't be used.",
		Advice:  "Remove unused node packs and models from that machine. If you don't trust it, pause its jobs.",
		Admin:   cure.LessListed, AdminArg: "{node}", Button: viewMachine,
	})
	DynamicVRAMFailing = declare(Kind{
		Code: "dynamic-vram-failing", Level: status.Warn,
		Title:   "Dynamic VRAM keeps failing on {node}",
		Summary: "ComfyUI's dynamic VRAM has failed repeatedly on {node} in the last hour.",
		Advice:  "Turning off dynamic VRAM should stop this, but large models may run more slowly.",
		Admin:   cure.DynamicVRAMOff, Button: action("dynamic-vram-off", "settings.set", "Turn off dynamic VRAM"),
	})
	CompilerFailing = declare(Kind{
		Code: "compiler-failing", Level: status.Warn,
		Title:   "Dynamic VRAM keeps failing on {node}",
		Summary: "ComfyUI's dynamic VRAM has failed repeatedly on {node} in the last hour.",
		Advice:  "Turning off ComfyUI's compiler should stop this, but some models may run more slowly.",
		Admin:   cure.CompilerOff, Button: action("compiler-off", "settings.set", "Turn off the compiler"),
	})
	DynamicVRAMAttached = declare(Kind{
		Code: "dynamic-vram-attached", Level: status.Warn,
		Title:   "Dynamic VRAM keeps failing on {node}",
		Summary: "ComfyUI's dynamic VRAM has failed repeatedly on {node} in the last hour.",
		Advice:  "The workshop doesn't start this ComfyUI, so ask its administrator to turn off dynamic VRAM.",
		Admin:   cure.DynamicVRAMAttached, Button: viewMachine,
	})
	DynamicVRAMNeedsUpdate = declare(Kind{
		Code: "dynamic-vram-needs-update", Level: status.Warn,
		Title:   "Dynamic VRAM keeps failing on {node}",
		Summary: "ComfyUI's dynamic VRAM has failed repeatedly on {node} in the last hour.",
		Advice:  "Update ComfyUI, because this version can't turn dynamic VRAM off.",
		Admin:   cure.DynamicVRAMUpdate, Button: viewInstallations,
	})
)
