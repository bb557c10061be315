// Package templates is the workflows that a workshop gives everybody: those added from the
// dashboard, and those in the templates folders of its gateways. It promises that what is put into a folder is there for everybody
// a moment later, at every gateway; that pages can open them before any ComfyUI was ever
// there; and that a file which cannot be used disturbs nothing: what was there before stays,
// and the file is named.
//
//	templates.go  the workflows, and what workers lack for them
//	needs.go      the node classes and models that a workflow uses
//	declared.go   the links and checksums that it gives for them
//	notes.go      links to models in a workflow's notes
//	served.go     the copy of a template that is served
//	keys.go       that copy without API keys
//	listing.go    titles and thumbnails
//	live.go       the workflows as they are now
//	stored.go     templates added from the dashboard
//	upload.go     the workflow in an uploaded file
//	arrange.go    order, hiding and the automatic default
//	folder.go     a folder, looked at again and again
//	shared.go     what the folders of all gateways have together
//	inferred.go   classes of nodes as workflows show them
//	workflows/    small ones, for a workshop without a folder of its own
package templates
