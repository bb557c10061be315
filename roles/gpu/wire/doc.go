// Package wire is the events of one ComfyUI on their way: from its socket to the jobs that
// they are about, and from these to pages.
package wire
