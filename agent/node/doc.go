// Package node is this machine's part in the workshop: the network, who is there, how to ask
// the others, and on a core node its copy of the table. It promises that what a machine says
// which only runs jobs concerns nobody's jobs but those that it holds.
//
// Read swarm.go first, which draws how a node's streams reach the others.
//
//	swarm.go      all of it, and who can be asked       network.go   the network, joined and asked
//	core.go       a core node: it holds the table       gpuonly.go     a GPU-only node
//	present.go    who is there, who has gone            leave.go     leaves the workshop for good
//	trust.go      who is behind an address              duplicate.go      one identity on two machines
//	keys.go       the keys of this machine              pages.go     what jobs say, to open pages
//	catalogue.go  forgets workers that have left        forecast.go  GPUs, their price, whose turn it is
//	retention.go    this node's files, swept and read again
//	archived.go   which usernames belonged to archived courses
//	leases.go     waits for the tables before a lease is refused
//	lastcopy.go   which files would be lost with a server
package node
