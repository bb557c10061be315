// Package gpus is this machine's ComfyUIs: which there are, that they run, what they cost
// and when the machine goes. It promises that a job is given back before its machine
// leaves, and that nothing is switched off but by the admin's own command. How one job is
// done is in roles/gpu.
package gpus
