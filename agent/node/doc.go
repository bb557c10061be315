// Package node is this machine's part in the workshop: the network, who is there, how to ask
// the others, and on a core node its copy of the table. It promises that what a machine says
// which only runs jobs concerns nobody's jobs but those that it holds.
//
// Read swarm.go first, which draws how a node's streams reach the others.
package node
