// Package transfer brings the files of a job to ComfyUI, and what it made to where that is
// kept, with patience for a machine that is away.
package transfer
