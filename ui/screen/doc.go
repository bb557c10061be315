// Package screen shows the workshop on a terminal: what the dashboard shows, in the columns of
// a text/tabwriter. It promises that everything in a status.View that matters has its line. It
// refuses to ask anybody: who writes has the view.
package screen
