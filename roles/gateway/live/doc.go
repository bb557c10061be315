// Package live is what pages hear while they are open: how far their jobs are, and how
// they end. It promises that a page which comes late, comes back or is a second device
// hears what it missed, in ComfyUI's order, and that a slow page costs nobody else
// anything. It refuses to decide anything: it tells what the table and workers say.
//
//	hub.go       every open page, also a second device, and the changes of the table that concern them
//	audience.go  one user's pages and what they know
//	relay.go     what a worker says of a running job
//	ending.go    how a job ends, also for a page that was away
//	order.go     events and ends that overtake each other
//	reply.go     events that would overtake the reply to POST /prompt
//	waits.go     what holds a waiting job up, written on its nodes; what the instructor says
//	sockets.go   one page's socket
package live
