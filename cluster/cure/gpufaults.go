package cure

// A GPU that fails its check, or fails during a job.
const (
	GPUCheckFailed Cure = "The GPU is checked again automatically. For details, choose *View log* from the GPU's menu on the Machines page."
	GPUCheckWarns  Cure = "Most workflows are unaffected. Rehearse the templates on this machine before class."
	FastKernels    Cure = "The fast kernels need NVIDIA driver 580 or later, and PyTorch for CUDA 13. Rent a machine whose system image has CUDA 13, or update the driver and reboot. Then replace PyTorch. If the workshop installed ComfyUI, stop the agent, delete STATE-comfyui/software, where STATE is its state folder, and start it again. In your own ComfyUI, install PyTorch's cu130 build or later, and ComfyUI's requirements."
	NaNValues      Cure = "Check the model and its settings. Likely causes are fp8 weights or fast attention on this GPU, a very high CFG, or a corrupt model."
	EvenSize       Cure = "Use an even width and height, and check the size after any crop or resize node."
	GPUError       Cure = "The usual causes are a node pack, a model that this GPU type doesn't support, or a very large video. If different workflows fail on the same GPU, replace that machine. For the traceback, choose *View log* from the GPU's menu on the Machines page."

	DynamicVRAMOff      Cure = "Turning off dynamic VRAM should stop this, but large models may run more slowly. Each GPU will restart ComfyUI after its current job. This adds the argument --disable-dynamic-vram. To turn it off: `comfyume-agent config set dynamic-vram off`"
	CompilerOff         Cure = "Turning off ComfyUI's compiler should stop this, but some models may run more slowly. Each GPU will restart ComfyUI after its current job. This adds the argument --disable-comfy-compiler. To turn it off: `comfyume-agent config set dynamic-vram no-compiler`"
	DynamicVRAMAttached Cure = "The workshop doesn't start this ComfyUI, so ask its administrator to turn off dynamic VRAM. If ComfyUI's help lists --disable-dynamic-vram, restart it with that option."
	DynamicVRAMUpdate   Cure = "This version of ComfyUI has no option to turn it off. Update ComfyUI."
)
