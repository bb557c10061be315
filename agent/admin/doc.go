// Package admin is what a running agent may be asked by the command line: each route of the
// node's site with its handler. What buttons do as well, it asks the dashboard to do. It
// promises that every change is entered under the name of who asked for it.
package admin
