// Package comfyui starts ComfyUI processes of this machine and looks after them.
// It promises that a process is started again when it ends, however it ends, each
// on its own and with a growing pause; that it is reached from this machine only,
// and there by the agent and itself where each has its own user; that what it
// printed last can be read; and that what stops it from starting (a missing
// Python, package or system library, a taken port) is named in a sentence. It
// refuses to know jobs.
//
//	process.go     keeps one running
//	once.go        runs it once
//	room.go        its command and working folder
//	workspaces.go  the folders, arguments and Landlock rules of private workspaces
//	inprocess.go   a substitute that runs inside the agent, supervised in the same way
//	arguments.go   the workshop's default arguments
//	paths.go       folders of models, and what is in them
//	cause.go       why it ended, from its last lines
//	gpucheck.go    the computation that proves the GPU, with gpucheck.py
//	gpuerrors.go   causes and fixes of its failures
//	ring.go        what it printed last
//	neighbours.go  those of one machine kept apart, with neighbours.py
//	sys_linux.go   processor time that it used
//	sys_other.go   not known elsewhere
//
//	cannot start --+
//	               v
//	booting -> importing nodes -> ready -> (ended) -> starting again -> booting
//	   ^                            |                        |
//	   +---- Restart, Start --------+---- Stop --> stopped   +--> crash loop
package comfyui
