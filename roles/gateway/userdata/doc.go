// Package userdata is what a person's pages keep: settings and documents, workflows above
// all. It promises that the workshop's templates and what the instructor hands out stand among
// them until somebody replaces or deletes one, for themselves alone, and never in the place of
// something of theirs. It refuses more than the table can hold.
//
//	userdata.go  /userdata, old and new
//	lent.go      templates and handouts among a person's documents
//	settings.go  /settings
package userdata
