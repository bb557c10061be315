// Package life is how a node lives: what it started it ends in reverse order (stop.go),
// what health means is done again and again (health.go), and the machine's service manager
// hears how it goes (service.go). It promises that stopping ends in time and names what is
// late, that a check which hangs delays no other, and that a node is only called alive if it
// is. What is started and checked it does not know.
package life
