// Package admin is what a running agent may be asked by the command line: each route of the
// node's site with its handler. What buttons do as well, it asks the dashboard to do. It
// promises that every change is entered under the name of who asked for it.
//
//	api.go      routes; jobs, people, the queue      steer.go      nodes, who leads
//	passes.go   sign-in links and tokens             submits.go    workflows queued at any gateway
//	backups.go     backups, made and brought back       image.go      the table, saved and put back
//	salvage.go  what a history left behind has       importing.go  files of the predecessor
//	page.go     the same for the dashboard
package admin
