package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Disks and shared volumes.
var (
	StorageFilling = declare(Kind{
		Code: "storage-filling", Level: status.Warn, Check: "disk", Notify: "disk@{node}",
		Title:   "Disk on {node} is {value} full",
		Summary: "The disk on {node} is filling up.",
		Advice:  "Free up space before the workshop starts refusing new jobs and uploads.",
		Admin:   cure.LargerDisk, Button: freeSpace,
	})
	StorageFull = declare(Kind{
		Code: "storage-full", Level: status.Fail, Blocks: status.BlocksSomeJobs, Check: "disk", Notify: "disk@{node}",
		Title:   "Disk on {node} is {value} full",
		Summary: "The disk on {node} is too full to accept new jobs and uploads.",
		Advice:  "Free up space, or ask your administrator for a larger disk.",
		Admin:   cure.LargerDisk, Button: freeSpace, CausedBy: []*Kind{QueueHeld, ReadOnlyDiskFull},
	})
	QueueHeld = declare(Kind{
		Code: "queue-held", Level: status.Fail, Blocks: status.BlocksJobs, Notify: "queue held",
		Title:   "Queue on hold: disk full",
		Summary: "{Detail}",
		Advice:  "Free up space, or ask your administrator for a larger disk.",
		Admin:   cure.LargerDisk, Button: freeSpace, CausedBy: []*Kind{ReadOnlyDiskFull},
	})
	ReadOnlyDiskFull = declare(Kind{
		Code: "read-only-disk-full", Level: status.Fail, Blocks: status.BlocksJobs, Notify: "read-only",
		Title:   "Workshop is read-only",
		Summary: "The disk on {node} is completely full, so nothing can be saved.",
		Advice:  "Free up space, and the workshop will resume automatically.",
		Admin:   cure.FreeDisk, Button: freeSpace, CausedBy: []*Kind{BilledWhileDiskFull},
	})
	BilledWhileDiskFull = declare(Kind{
		Code: "billed-while-disk-full", Level: status.Fail, Blocks: status.BlocksJobs, Notify: "renting blocked",
		Title:   "Rented GPUs can't be released",
		Summary: "{Detail}",
		Advice:  "Free up space, and the workshop will resume automatically.",
		Admin:   cure.FreeDisk, Button: freeSpace,
	})
	DiskFailing = declare(Kind{
		Code: "disk-failing", Level: status.Fail, Blocks: status.BlocksAccess, HealthCheck: "disk writes", Check: "disk", Notify: "disk-failing@{node}",
		Title:   "Disk error on {node}",
		Summary: "The disk on {node} is read-only or failing, so that machine can't save changes.",
		Advice:  "Restart that machine in your provider's console. If the error returns, switch it off, then take over on the standby or replace the server.",
		Admin:   cure.RepairDisk, Button: viewMachine,
	})
	DiskFilling = declare(Kind{
		Code: "disk-filling", Level: status.Warn, Check: "disk", Notify: "disk@{node}",
		Title:   "Disk on {node} is {value} full",
		Summary: "A disk on {node} is filling up.",
		Advice:  "Remove models that you don't need, or give that machine a larger disk.",
		Admin:   cure.MakeRoom, Button: viewModels, CausedBy: []*Kind{GPUDiskFull},
	})
	DiskFull = declare(Kind{
		Code: "disk-full", Level: status.Fail, Check: "disk", Notify: "disk@{node}",
		Title:   "Disk on {node} is {value} full",
		Summary: "A disk on {node} is almost full.",
		Advice:  "Remove models that you don't need, or give that machine a larger disk.",
		Admin:   cure.MakeRoom, Button: viewModels, CausedBy: []*Kind{GPUDiskFull},
	})
	DiskUnmeasured = declare(Kind{
		Code: "disk-unmeasured", Level: status.Warn, Check: "disk", Notify: "disk@{node}",
		Title:   "Can't read disk usage on {node}",
		Summary: "The free space on {node} can't be measured.",
		Advice:  "Ask your administrator to check that machine's disk.",
		Button:  viewMachine,
	})
	GPUDiskFull = declare(Kind{
		Code: "gpu-disk-full", Level: status.Fail, Blocks: status.BlocksGPU, Notify: "disk-full@{node}",
		Title:   "Disk full on GPU machine {node}",
		Summary: "The disk on the GPU machine {node} is full, so it isn't accepting jobs.",
		Advice:  "Remove models that you don't need, or give that machine a larger disk.",
		Admin:   cure.GPUDisk, Button: viewModels, Alternative: viewMachine,
	})
	ResultsWaiting = declare(Kind{
		Code: "results-waiting", Level: status.Warn,
		Title:   "Results on {node} are waiting for disk space",
		Summary: "Finished results on {node} are waiting for disk space.",
		Advice:  "Free up space, and they will be delivered. If that machine restarts first, those jobs must render again.",
		Button:  freeSpace,
	})
	ResultsExpiring = declare(Kind{
		Code: "results-expiring", Level: status.Fail, Notify: "results-expiring@{node}",
		Title:   "Results on {node} will be discarded soon",
		Summary: "Finished results on {node} are waiting for disk space, and will be discarded after {value} or when the budget runs out.",
		Advice:  "Free up space now, or those jobs must render again.",
		Admin:   cure.LargerDisk, Button: freeSpace,
	})
	ResultsNeedSecondCopy = declare(Kind{
		Code: "results-need-second-copy", Level: status.Warn,
		Title:   "Results on {node} are waiting for a server",
		Summary: "Results on {node} are waiting for a second server to store a copy.",
		Advice:  "Start the second server.",
		Button:  viewMachines,
	})
	VolumeStalled = declare(Kind{
		Code: "volume-stalled", Level: status.Fail, Blocks: status.BlocksGPU, Notify: "stalled-volume@{node}",
		Title:   "Shared volume not responding on {node}",
		Summary: "The shared volume isn't responding on {node}, so that machine isn't accepting jobs.",
		Advice:  "In your provider's console, check that the volume is running and attached. If it is, reboot the machine.",
		Admin:   cure.StalledVolume, Button: viewMachine,
	})
	VolumeUnmounted = declare(Kind{
		Code: "volume-unmounted", Level: status.Fail, Blocks: status.BlocksGPU,
		Title:   "No shared volume on {node}",
		Summary: "The shared volume isn't attached to {node}.",
		Advice:  "Attach it in your provider's console, and ComfyUI will start automatically.",
		Admin:   cure.MountShare, Button: viewMachine,
	})
	VolumeDiffers = declare(Kind{
		Code: "volume-differs", Level: status.Warn, Check: "share",
		Title:   "Different volume on {node}",
		Summary: "{node} has a different shared volume from the other machines or the last rehearsal.",
		Advice:  "Attach the volume that holds your models. If this is the right one, rehearse again.",
		Admin:   cure.RightVolume, Button: rehearse,
	})
	VolumeReadOnly = declare(Kind{
		Code: "volume-read-only", Level: status.Warn,
		Title:   "{node} can't store models on the shared volume",
		Summary: "{node} can't store models on the shared volume, so the next machine will have to download them again.",
		Advice:  "Jobs still run. Ask your administrator to make the volume writable.",
		Admin:   cure.LocalModels, Button: viewMachine,
	})
	ModelsFolderMissing = declare(Kind{
		Code: "models-folder-missing", Level: status.Fail, Blocks: status.BlocksSomeJobs,
		Title:   "No models folder on {node}",
		Summary: "The models folder on {node} is missing or unreadable.",
		Advice:  "Ask your administrator to attach the disk that holds the models.",
		Admin:   cure.MountModels, Button: viewMachine,
	})
	ModelsElsewhere = declare(Kind{
		Code: "models-elsewhere", Level: status.Fail, Blocks: status.BlocksSomeJobs,
		Title:   "Wrong models folder on {node}",
		Summary: "The models on {node} aren't in the folder that ComfyUI reads.",
		Advice:  "Ask your administrator to correct that machine's models folder.",
		Admin:   cure.RightFolder, Button: viewMachine,
	})
	ModelFileInvalid = declare(Kind{
		Code: "model-file-invalid", Level: status.Fail, Blocks: status.BlocksSomeJobs,
		Title:   "Corrupt model on {node}",
		Summary: "A model file on {node} is corrupt or incomplete.",
		Advice:  "Download that model again.",
		Admin:   cure.ReplaceModel, Button: viewModels,
	})
	ModelPlaceholder = declare(Kind{
		Code: "model-placeholder", Level: status.Fail, Blocks: status.BlocksSomeJobs,
		Title:   "{label} has placeholder model files",
		Summary: "A model file on {node} is only a placeholder, so jobs that load it will fail.",
		Advice:  "Download the actual model.",
		Admin:   cure.FetchLFS, Button: viewModels,
	})
	ModelFileUnreadable = declare(Kind{
		Code: "model-file-unreadable", Level: status.Fail, Blocks: status.BlocksSomeJobs,
		Title:   "Unreadable model on {node}",
		Summary: "ComfyUI isn't allowed to read a model file on {node}.",
		Advice:  "Ask your administrator to make the models folder readable.",
		Admin:   cure.ModelPermissions, Button: viewMachine,
	})
	PartialDownloads = declare(Kind{
		Code: "partial-downloads", Level: status.Warn,
		Title:   "Unfinished downloads on {node}",
		Summary: "Unfinished model downloads are taking up space on {node}.",
		Advice:  "Download those models again, or ask your administrator to delete the partial files.",
		Admin:   cure.Leftovers, Button: viewModels,
	})
)
