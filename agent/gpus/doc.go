// Package gpus is this machine's ComfyUIs: which there are, that they run, what they cost
// and when the machine goes. It promises that a job is given back before its machine
// leaves, and that nothing is switched off but by the admin's own command. How one job is
// done is in roles/gpu.
//
//	start.go       the workers of a node, started
//	fleet.go       its ComfyUIs and their workers
//	commands.go        restart, stop, free, drain; what a ComfyUI printed
//	exposed.go     what workflows can reach on this machine that is not theirs
//	meter.go       what the machine has cost so far
//	watch.go       a rented machine that is idle, or about to be taken away
//	beside.go      further ComfyUIs of a worker: environments, a version on trial
//	library.go     the machine's model files, and its workers
//	archived.go    new folders for a username whose course was archived
package gpus
