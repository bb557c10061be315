// Package events is what a ComfyUI says over its socket, and what it is told there.
package events
