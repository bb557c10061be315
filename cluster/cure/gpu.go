package cure

// A GPU machine's memory, shared volume and file permissions.
const (
	ModelPermissions Cure = "Make the file and its folders readable by all users: run chmod -R a+rX on the models folder. Waiting jobs will then start automatically."
	StalledVolume    Cure = "In your provider's console, check that the shared volume is running and attached to this machine. Jobs will resume automatically once the volume responds. If it remains unresponsive, reboot the machine."
	UnwritableShare  Cure = "Create a folder named models on the shared volume and let the agent write to it, or export the volume read-write with no_root_squash. Setup will retry automatically."
	LocalModels      Cure = "Create a folder named models on the shared volume and let the agent write to it, or export the volume read-write with no_root_squash. Then move the downloaded models into that folder and restart the agent. Jobs can run in the meantime."
	StartOrAddGPU    Cure = "Start the machine, or add another with `comfyume-agent node invite --gpu`. If it is permanently gone, remove it: `comfyume-agent node remove %s`"
	OutOfService     Cure = "See Needs attention for the cause and how to fix it."
	MoreRAM          Cure = "Use fewer frames, a lower resolution or a smaller model. To give the job more memory, run fewer ComfyUI processes on that machine, raise --comfyui-memory or rent a machine with more RAM."
)

// Slow GPU drivers, and the secret that lets GPU machines join.
const (
	PersistenceMode     Cure = "Turn on persistence mode on that machine with `sudo nvidia-smi -pm 1`, then check again. If nvidia-smi never responds, reboot the machine."
	ReplaceClientSecret Cure = "In the Tailscale admin console, create an OAuth client with the auth_keys scope and tag:comfyume as its only tag. Set COMFYUME_TS_CLIENT_SECRET to its secret on that machine, then restart the agent."
)
