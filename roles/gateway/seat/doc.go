// Package seat is one participant's place in the class: what the instructor says to them,
// who has paused their jobs and why, their hand, and who may look into their ComfyUI. It promises that somebody reads only
// what concerns them, once and wherever they are, and that a page without our script lacks
// nothing: /workshop/ has all of it. It refuses to decide anything: the tables say how
// things stand.
//
//	seat.go   what concerns somebody now
//	hand.go   their hand, and the page for people
//	look.go   who may look into their ComfyUI, and who did
//	page.go   the files that are part of the ComfyUI page
//
// page/ holds those files: class.js is what the stock frontend loads, as it loads the scripts
// of custom nodes; each part of what it shows is a module beside it.
package seat
