// Package screen shows the workshop on a terminal: what the dashboard shows, in the columns of
// a text/tabwriter. It promises that everything in a status.View that matters has its line. It
// refuses to ask anybody: who writes has the view.
//
//	status.go   all in one look      words.go    ages, times, whose view it is
//	nodes.go    machines, disks, log  workers.go  ComfyUIs, packs of custom nodes
//	jobs.go     the queue, pauses     cards.go    sign-in cards
package screen
