// Package validation says of a prompt what a ComfyUI would say, before one has seen it. What a
// ComfyUI accepts is not refused here. Its own classes are checked exactly; those of others can
// have checks of their own, which nobody knows outside, and only what is certain is refused.
//
//	validate.go  a prompt: its outputs, and all that they need
//	node.go      one node: links and values
//	own.go       core classes that check inputs themselves
//	python.go    values and texts as Python has them
//	trespass.go  what leads to other people's files at the ComfyUI that runs it
package validation
