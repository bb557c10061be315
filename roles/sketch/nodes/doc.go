// Package nodes is the classes of nodes that sketch has, and what they do to pictures, with
// ComfyUI's results on every machine.
package nodes
