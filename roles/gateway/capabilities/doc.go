// Package capabilities is what the workshop's ComfyUIs can do, as one ComfyUI says it to a
// page: its nodes, models and scripts. It promises that pages open and edit while no GPU
// is there, that a user's choices hold nobody else's files, and that scripts of custom
// nodes reach a page only when they were allowed. It refuses to trust what one machine
// says over what others do.
package capabilities
