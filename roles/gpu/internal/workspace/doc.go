// Package workspace gives every job at an agent-started ComfyUI a private view of the disk.
//
// ComfyUI is started with two fixed paths, and the Host renames other folders into them:
//
//	WORK/live/job    one job's input, output, temp, tmp and models; ComfyUI's working folder
//	WORK/live/home   one user's HOME and writable copy of ComfyUI's folder and node packs
//	WORK-store       the jobs and homes that are not in use; only the agent can enter it
//	WORK-runtime     the hook, and the template from which homes are copied; read-only
//	WORK-saved       models and datasets that users saved here under an earlier release
//
// Swapping folders is not enough, because ComfyUI caches by path and child processes outlive their
// job. A custom node, hook.py, keys the caches by user, and the Host kills ComfyUI's children before
// each swap. While no job runs, an idle workspace and home without anyone's data are in place.
//
// ComfyUI is untrusted: folders that it could write to are only accessed through os.Root.
package workspace
