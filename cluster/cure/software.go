package cure

// Installing and pinning ComfyUI.
const (
	SetupProgress Cure = "For setup progress, see `comfyume-agent comfyui ls`"
	InstallTool   Cure = "Install it (on Debian or Ubuntu: apt-get install %s), and setup will continue."
	TryNewest     Cure = "To try the newest release again, choose *Update* under Machines > Software and enter latest, or run: `comfyume-agent comfyui update latest`"
	UpdateComfyUI Cure = "That node requires a newer version of ComfyUI. Choose *Update* under Machines > Software, or use another workflow."
	Unpin         Cure = "To accept the tag's current commit, update ComfyUI to the same version with --force."
	RehearseAgain Cure = "A pinned library is probably no longer available. Run a rehearsal on this machine before class."

	UseTested   Cure = "To use the tested version, run `comfyume-agent comfyui rollback --tested`, then rehearse again."
	UseRejected Cure = "To use it anyway, at the risk of slow or failed jobs and weaker privacy, run: `comfyume-agent comfyui update %s --force`"

	SwitchFrontend Cure = "To switch, use Machines > Software or run: `comfyume-agent config set frontend-version %s`"
)
