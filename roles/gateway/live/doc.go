// Package live is what pages hear while they are open: how far their jobs are, and how
// they end. It promises that a page which comes late, comes back or is a second device
// hears what it missed, in ComfyUI's order, and that a slow page costs nobody else
// anything. It refuses to decide anything: it tells what the table and workers say.
package live
