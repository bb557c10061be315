package cure

// A GPU machine's memory, shared volume and file permissions.
const (
	ModelPermissions Cure = "Make the file and its folders readable by all users: run chmod -R a+rX on the models folder. Waiting jobs will then start automatically."
	StalledVolume    Cure = "In your provider's console, check that the shared volume is running and attached to this machine. Jobs will resume automatically once the volume responds. If it remains unresponsive, reboot the machine."
	UnwritableShare  Cure = "Create a folder named models on the shared volume and let the agent write to it, or export the volume read-write with no_root_squash. Setup will retry automatically."
	OutOfService     Cure = "See Machines > Needs attention for the cause and how to fix it."
	MoreRAM          Cure = "Use fewer frames, a lower resolution or a smaller model. To give the job more memory, run fewer ComfyUI processes on that machine, raise --comfyui-memory or rent a machine with more RAM."
)
