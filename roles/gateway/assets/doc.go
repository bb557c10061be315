// Package assets answers with the files of the stock frontend, and of ComfyUI's own
// templates and pages about nodes. It refuses to make any of them.
//
//	assets.go  the files
//	page.go    the frontend's page, with preload hints
package assets
