// Package inventory is all that a ComfyUI has to offer, as a document that travels and is
// kept: a gateway serves it to pages when no GPU is up. It promises that a machine which
// lies changes nothing that others see.
package inventory
